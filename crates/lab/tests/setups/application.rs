//! A server's application. It sends its name to clients, serves a health page or SMTP, and records all other connections.
//!
//! It is a single thread of the test, because starting a process or a thread is slow on the test kernel.

use std::io::{Read, Write};
use std::net::{IpAddr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::os::fd::AsFd;
use std::os::unix::net::UnixStream;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, Receiver, Sender};
use std::thread::{self, JoinHandle};

use lab::Host;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};

use crate::clients::is_client;

const SMTP_PORT: u16 = 25;

/// A connection that did not come from a client.
pub(crate) struct Check {
    pub(crate) source: IpAddr,
    pub(crate) port: u16,
    pub(crate) has_request: bool,
}

/// A running application. Dropping it closes its sockets, as a crash does.
pub(crate) struct Application {
    is_healthy: Arc<AtomicBool>,
    checks: Receiver<Check>,
    stop: UnixStream,
    thread: Option<JoinHandle<()>>,
}

impl Application {
    pub(crate) fn start(host: &Host, addresses: &[SocketAddr]) -> Self {
        let listeners: Result<_, _> = host.on_net(|| addresses.iter().map(TcpListener::bind).collect());
        let (stop, stopped) = UnixStream::pair().expect("a socket pair");
        let (sender, checks) = mpsc::channel();
        let is_healthy = Arc::new(AtomicBool::new(true));
        let mut server = Server {
            name: host.name().to_owned(),
            listeners: listeners.expect("the application's ports"),
            pending: Vec::new(),
            is_healthy: Arc::clone(&is_healthy),
            checks: sender,
            stopped,
        };
        Self { is_healthy, checks, stop, thread: Some(thread::spawn(move || server.run())) }
    }

    /// An unhealthy application fails its clients, and its health page has the status 503.
    pub(crate) fn set_healthy(&self, is_healthy: bool) {
        self.is_healthy.store(is_healthy, Ordering::Relaxed);
    }

    /// Returns the checks since the last call.
    pub(crate) fn take_checks(&self) -> Vec<Check> {
        self.checks.try_iter().collect()
    }
}

impl Drop for Application {
    fn drop(&mut self) {
        // These calls fail only if the thread has panicked, and it has then printed the reason.
        let _ = self.stop.shutdown(Shutdown::Both);
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

struct Server {
    name: String,
    listeners: Vec<TcpListener>,
    /// The checks that have neither sent their last request nor disconnected.
    pending: Vec<(TcpStream, IpAddr)>,
    is_healthy: Arc<AtomicBool>,
    checks: Sender<Check>,
    stopped: UnixStream,
}

impl Server {
    fn run(&mut self) {
        while let Some(index) = self.next_readable() {
            match index.checked_sub(self.listeners.len()) {
                None => self.accept(index),
                Some(index) => self.respond(index),
            }
        }
    }

    /// Waits for a socket, and returns its index in `listeners` followed by `pending`. Returns `None` after a stop.
    fn next_readable(&self) -> Option<usize> {
        let mut sockets = vec![self.stopped.as_fd()];
        sockets.extend(self.listeners.iter().map(AsFd::as_fd));
        sockets.extend(self.pending.iter().map(|(stream, _)| stream.as_fd()));
        let mut polled: Vec<_> = sockets.into_iter().map(|fd| PollFd::new(fd, PollFlags::POLLIN)).collect();
        poll(&mut polled, PollTimeout::NONE).expect("a readable socket");
        polled.iter().position(|fd| fd.any() == Some(true))?.checked_sub(1)
    }

    fn accept(&mut self, index: usize) {
        let (mut stream, peer) = self.listeners[index].accept().expect("a connection");
        if !is_client(peer.ip()) {
            if port_of(&stream) == SMTP_PORT {
                let greeting =
                    if self.is_healthy.load(Ordering::Relaxed) { "220 ready" } else { "421 unavailable" };
                reply(&mut stream, &format!("{greeting}\r\n"));
            }
            self.pending.push((stream, peer.ip()));
        } else if self.is_healthy.load(Ordering::Relaxed) {
            reply(&mut stream, &self.name);
        }
    }

    fn respond(&mut self, index: usize) {
        let (mut stream, source) = self.pending.swap_remove(index);
        let (port, mut request) = (port_of(&stream), [0; 1024]);
        let has_request = stream.read(&mut request).is_ok_and(|length| length > 0);
        if request.starts_with(b"HELO") {
            reply(&mut stream, "250 hello\r\n");
            return self.pending.push((stream, source));
        }

        self.checks.send(Check { source, port, has_request }).expect("the receiver outlives this thread");
        if request.starts_with(b"QUIT") {
            reply(&mut stream, "221 closing\r\n");
        } else if has_request {
            let status = if self.is_healthy.load(Ordering::Relaxed) { "200 OK" } else { "503 Unavailable" };
            reply(&mut stream, &format!("HTTP/1.1 {status}\r\nContent-Length: 0\r\n\r\n"));
        }
    }
}

fn port_of(stream: &TcpStream) -> u16 {
    stream.local_addr().expect("a bound socket").port()
}

fn reply(stream: &mut TcpStream, text: &str) {
    // The client or tcpcheck reports a missing response.
    let _ = stream.write_all(text.as_bytes());
}

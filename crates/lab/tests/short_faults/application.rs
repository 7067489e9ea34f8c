//! A server's application. It sends its name when a client connects and for each request, and serves a health page.
//!
//! It is a single thread of the test, because starting a process or a thread is slow on the test kernel.

use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::net::{Ipv6Addr, Shutdown, TcpListener, TcpStream};
use std::os::unix::net::UnixStream;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};

use lab::Host;
use lvs_core::addr::Prefix;
use lvs_core::sys::poll::{Interest, Poll};

use crate::network::{Network, Service};

/// The poll token of the stop signal. Lower tokens are indexes of listeners, and higher ones belong to connections.
const STOP_TOKEN: u64 = Service::ALL.len() as u64;

/// A running application. Dropping it closes its sockets, as a crash does.
pub(crate) struct Application {
    is_page_healthy: Arc<AtomicBool>,
    stop: UnixStream,
    thread: Option<JoinHandle<()>>,
}

impl Application {
    pub(crate) fn start(host: &Host, network: Network) -> Self {
        let listen =
            |service: Service| TcpListener::bind((Ipv6Addr::UNSPECIFIED, service.port())).expect("a port");
        let (stop, stopped) = UnixStream::pair().expect("a socket pair");
        let is_page_healthy = Arc::new(AtomicBool::new(true));
        let mut server = Server {
            name: host.name().to_owned(),
            clients: Service::ALL.map(|service| network.clients(service)),
            listeners: host.on_net(|| Service::ALL.map(listen)),
            connections: BTreeMap::new(),
            last_token: STOP_TOKEN,
            poll: Poll::new().expect("a poll set"),
            is_page_healthy: Arc::clone(&is_page_healthy),
        };
        Self { is_page_healthy, stop, thread: Some(thread::spawn(move || server.run(&stopped))) }
    }

    /// An unhealthy page has the status 503. Clients are served either way.
    pub(crate) fn set_page_healthy(&self, is_healthy: bool) {
        self.is_page_healthy.store(is_healthy, Ordering::Relaxed);
    }
}

impl Drop for Application {
    fn drop(&mut self) {
        // These calls fail only if the thread has panicked, and it has then printed the reason.
        let _ = self.stop.shutdown(Shutdown::Both);
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

struct Connection {
    stream: TcpStream,
    is_client: bool,
}

struct Server {
    name: String,
    /// The addresses of each listener's clients. All other connections are health checks.
    clients: [Prefix; 2],
    listeners: [TcpListener; 2],
    connections: BTreeMap<u64, Connection>,
    last_token: u64,
    poll: Poll,
    is_page_healthy: Arc<AtomicBool>,
}

impl Server {
    fn run(&mut self, stopped: &UnixStream) {
        self.poll.add(stopped, STOP_TOKEN, Interest::Read).expect("a registration");
        for (token, listener) in (0..).zip(&self.listeners) {
            self.poll.add(listener, token, Interest::Read).expect("a registration");
        }

        let mut events = Vec::new();
        loop {
            self.poll.wait(None, &mut events).expect("a readable socket");
            for event in &events {
                match event.token {
                    ..STOP_TOKEN => self.accept(event.token as usize),
                    STOP_TOKEN => return,
                    token => self.respond(token),
                }
            }
        }
    }

    fn accept(&mut self, index: usize) {
        let (mut stream, peer) = self.listeners[index].accept().expect("a connection");
        let is_client = self.clients[index].contains(peer.ip().to_canonical());
        if is_client && stream.write_all(self.name.as_bytes()).is_err() {
            return;
        }

        self.last_token += 1;
        self.poll.add(&stream, self.last_token, Interest::Read).expect("a registration");
        self.connections.insert(self.last_token, Connection { stream, is_client });
    }

    fn respond(&mut self, token: u64) {
        let Some(mut connection) = self.connections.remove(&token) else { return };
        let has_request = connection.stream.read(&mut [0; 1024]).is_ok_and(|length| length > 0);

        if has_request && connection.is_client {
            // The next read reports a failure.
            let _ = connection.stream.write_all(self.name.as_bytes());
            self.connections.insert(token, connection);
            return;
        }

        if has_request {
            let status =
                if self.is_page_healthy.load(Ordering::Relaxed) { "200 OK" } else { "503 Unavailable" };
            // The director reports a missing response.
            let _ = connection
                .stream
                .write_all(format!("HTTP/1.1 {status}\r\nContent-Length: 0\r\n\r\n").as_bytes());
        }
    }
}

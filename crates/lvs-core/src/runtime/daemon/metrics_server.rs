//! Serves Prometheus metrics over HTTP (`--metrics-listen`).
//!
//! The server never blocks, and it caches the metrics for one second, so slow or frequent scrapes cannot stall the
//! daemon.

use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::os::fd::{AsFd, BorrowedFd};
use std::time::Duration;

use socket2::{Domain, Socket, Type};

use super::client_connections::{Clients, Framing};
use super::metrics_http;
use crate::sys::clock;
use crate::sys::process::memory;
use crate::time::Time;

/// Low, because each client may hold a copy of the metrics, which can be large.
const MAX_CLIENTS: usize = 4;
const BACKLOG: i32 = 64;
const CACHE_TTL: Duration = Duration::from_secs(1);

/// Parses the value of `--metrics-listen`: `ADDRESS:PORT`, or a port on the loopback address.
///
/// # Errors
/// The text has neither form, or the port is 0.
pub fn address(text: &str) -> Result<SocketAddr, String> {
    let port = text.strip_prefix(':').unwrap_or(text).parse().map(|port| (Ipv4Addr::LOCALHOST, port).into());
    let address: Option<SocketAddr> = port.ok().or_else(|| text.parse().ok());
    address.filter(|a| a.port() != 0).ok_or_else(|| "write a port, ADDRESS:PORT or [IPV6]:PORT".to_owned())
}

/// A non-blocking HTTP server for `/metrics`.
pub struct MetricsServer {
    clients: Clients<TcpListener>,
    /// The client numbers and request heads that wait for the metrics.
    waiting: Vec<(u64, Vec<u8>)>,
    /// The cached metrics and the time when they were rendered.
    last: Option<(Time, String)>,
}

impl MetricsServer {
    /// Listens at `address`, which need not be configured on this host yet.
    ///
    /// # Errors
    /// The address is in use, or binding it is not permitted.
    pub fn listen(address: SocketAddr) -> io::Result<Self> {
        let socket = Socket::new(Domain::for_address(address), Type::STREAM, None)?;
        socket.set_reuse_address(true)?;
        match address {
            SocketAddr::V4(_) => socket.set_freebind_v4(true)?,
            SocketAddr::V6(_) => socket.set_freebind_v6(true)?,
        }
        socket.bind(&address.into())?;
        socket.listen(BACKLOG)?;
        // `metrics_http::head` enforces the size limit.
        let framing = Framing { complete: metrics_http::head, max_request_bytes: usize::MAX };
        Ok(Self {
            clients: Clients::new(socket.into(), MAX_CLIENTS, framing)?,
            waiting: Vec::new(),
            last: None,
        })
    }

    /// Serves all ready connections. Calls `metrics` if a request is pending and the cache has expired.
    pub fn serve(&mut self, now: Time, metrics: impl FnOnce() -> String) {
        if self.needs_text(now) {
            self.answer(now, metrics());
        }
    }

    /// Serves all ready connections. Returns true if a request waits for [`Self::answer`].
    pub(super) fn needs_text(&mut self, now: Time) -> bool {
        self.waiting.extend(self.clients.requests().map(|(number, head, _)| (number, head)));
        self.tick(now);
        if let Some((rendered, text)) = self.last.take_if(|_| !self.waiting.is_empty()) {
            self.answer(rendered, text);
        }
        !self.waiting.is_empty()
    }

    /// Responds to all waiting requests with `text`, and caches it.
    pub(super) fn answer(&mut self, rendered: Time, text: String) {
        for (number, head) in self.waiting.drain(..) {
            self.clients.answer(number, metrics_http::answer(&head, &text, clock::unix()).into_bytes());
        }
        self.last = Some((rendered, text));
    }

    /// Returns the time at which the cached metrics expire.
    pub fn deadline(&self) -> Option<Time> {
        self.last.as_ref().map(|(rendered, _)| *rendered + CACHE_TTL)
    }

    /// Frees the cached metrics if they have expired.
    pub fn tick(&mut self, now: Time) {
        if self.deadline().is_some_and(|due| due <= now) {
            self.last = None;
            memory::trim();
        }
    }
}

/// Readable when [`MetricsServer::serve`] has something to do.
impl AsFd for MetricsServer {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.clients.as_fd()
    }
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};
    use std::net::TcpStream;
    use std::thread;

    use super::*;
    use crate::sys::poll::{Interest, Poll};

    #[test]
    fn bare_port_means_loopback() {
        let at = |text: &str| address(text).map(|a| a.to_string());
        assert_eq!(at("9112").as_deref(), Ok("127.0.0.1:9112"));
        assert_eq!(at(":9112").as_deref(), Ok("127.0.0.1:9112"));
        assert_eq!(at("0.0.0.0:9112").as_deref(), Ok("0.0.0.0:9112"));
        assert_eq!(at("[::1]:9112").as_deref(), Ok("[::1]:9112"));
        for wrong in ["", "0", "70000", "::1", "10.0.0.1", "10.0.0.1:0", "x:9112"] {
            assert!(at(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn idle_clients_do_not_block_and_metrics_are_cached() {
        let mut server = MetricsServer::listen("127.0.0.1:0".parse().unwrap()).unwrap();
        let address = server.clients.listener().local_addr().unwrap();
        let connect = move || TcpStream::connect(address).unwrap();
        let idle: Vec<TcpStream> = (0..2 * MAX_CLIENTS).map(|_| connect()).collect();
        let scrape = thread::spawn(move || {
            let fetch = || {
                let (mut client, mut response) = (connect(), String::new());
                client.write_all(b"GET /metrics HTTP/1.1\r\n").unwrap();
                client.write_all(b"Host: x\r\n\r\n").unwrap();
                client.read_to_string(&mut response).unwrap();
                response.lines().last().unwrap_or_default().to_owned()
            };
            [fetch(), fetch()]
        });
        let (mut poll, mut rendered) = (Poll::new().unwrap(), 0);
        poll.add(&server, 0, Interest::Read).unwrap();
        while !scrape.is_finished() {
            poll.wait(Some(clock::now() + Duration::from_millis(20)), &mut Vec::new()).unwrap();
            server.serve(Time::ZERO, || {
                rendered += 1;
                format!("made {rendered}\n")
            });
        }
        assert_eq!(scrape.join().unwrap(), ["made 1", "made 1"]);
        drop(idle);
    }
}

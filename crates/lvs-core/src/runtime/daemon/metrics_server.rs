//! Serves Prometheus metrics over HTTP (`--metrics-listen`).
//!
//! The server never blocks, and it caches the metrics for one second, so slow or frequent scrapes cannot stall the
//! daemon.

use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::os::fd::{AsFd, BorrowedFd};
use std::time::{Duration, UNIX_EPOCH};

use httparse::{EMPTY_HEADER, Header, Request, Status};
use httpdate::fmt_http_date;
use socket2::{Domain, Socket, Type};

use super::client_connections::{Clients, Framing};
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
pub(crate) struct MetricsServer {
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
    pub(crate) fn listen(address: SocketAddr) -> io::Result<Self> {
        let socket = Socket::new(Domain::for_address(address), Type::STREAM, None)?;
        socket.set_reuse_address(true)?;
        match address {
            SocketAddr::V4(_) => socket.set_freebind_v4(true)?,
            SocketAddr::V6(_) => socket.set_freebind_v6(true)?,
        }
        socket.bind(&address.into())?;
        socket.listen(BACKLOG)?;
        // `head` enforces the size limit.
        let framing = Framing { complete: head, max_request_bytes: usize::MAX };
        Ok(Self {
            clients: Clients::new(socket.into(), MAX_CLIENTS, framing)?,
            waiting: Vec::new(),
            last: None,
        })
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
            self.clients.answer(number, answer(&head, &text, clock::unix()).into_bytes());
        }
        self.last = Some((rendered, text));
    }

    /// Returns the time at which the cached metrics expire.
    pub(crate) fn deadline(&self) -> Option<Time> {
        self.last.as_ref().map(|(rendered, _)| *rendered + CACHE_TTL)
    }

    /// Frees the cached metrics if they have expired.
    pub(crate) fn tick(&mut self, now: Time) {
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

/// The size limit for an HTTP request line and headers. It leaves room for the cookies and tokens that a proxy adds.
const MAX_HEAD_BYTES: usize = 32 << 10;
const PATH: &str = "/metrics";
const BAD_REQUEST: &str = "400 Bad Request";

/// Returns the length of the request head once it is complete, invalid or too long.
fn head(sent: &[u8]) -> Option<usize> {
    match Request::new(&mut header_slots(sent)).parse(sent) {
        Ok(Status::Complete(length)) => Some(length),
        Ok(Status::Partial) if sent.len() <= MAX_HEAD_BYTES => None,
        _ => Some(sent.len()),
    }
}

/// Returns room for as many headers as `head` has lines.
fn header_slots(head: &[u8]) -> Vec<Header<'_>> {
    vec![EMPTY_HEADER; head.iter().filter(|byte| **byte == b'\n').count()]
}

/// Builds the response to a request. `text` holds the metrics, and `now` is the Unix time.
fn answer(head: &[u8], text: &str, now: Duration) -> String {
    let mut headers = header_slots(head);
    let mut request = Request::new(&mut headers);
    let verdict = match request.parse(head) {
        _ if head.len() > MAX_HEAD_BYTES => Err((
            "431 Request Header Fields Too Large",
            "",
            "the head of the request is longer than 32 KiB\n",
        )),
        Ok(Status::Complete(_)) => validate(&request),
        Err(httparse::Error::Version) => Err(("505 HTTP Version Not Supported", "", "only HTTP/1\n")),
        Err(httparse::Error::HeaderName | httparse::Error::HeaderValue) => {
            Err((BAD_REQUEST, "", "a line of the head is not NAME: VALUE\n"))
        }
        _ => Err((BAD_REQUEST, "", "not HTTP/1\n")),
    };
    let (status, more, body) = match verdict {
        Ok(()) => ("200 OK", "", text),
        Err(error) => error,
    };
    let (length, date) = (body.len(), fmt_http_date(UNIX_EPOCH + now));
    let body = if request.method == Some("HEAD") { "" } else { body };
    format!(
        "HTTP/1.1 {status}\r\nDate: {date}\r\nContent-Type: text/plain; version=0.0.4; charset=utf-8\r\n\
         Content-Length: {length}\r\n{more}Connection: close\r\n\r\n{body}"
    )
}

/// The status, additional header lines and body of an error response.
type ErrorResponse = (&'static str, &'static str, &'static str);

/// Checks that the request is a valid GET or HEAD of the metrics path.
fn validate(request: &Request<'_, '_>) -> Result<(), ErrorResponse> {
    let hosts = request.headers.iter().filter(|header| header.name.eq_ignore_ascii_case("host")).count();
    let is_http_1_0 = request.version == Some(0);
    if hosts > 1 || (hosts == 0 && !is_http_1_0) {
        return Err((BAD_REQUEST, "", "one Host is needed\n"));
    }
    match request.method {
        Some("GET" | "HEAD") if request.path.map(path) == Some(PATH) => Ok(()),
        Some("GET" | "HEAD") => Err(("404 Not Found", "", "the metrics are at /metrics\n")),
        _ => Err(("405 Method Not Allowed", "Allow: GET, HEAD\r\n", "only GET\n")),
    }
}

/// Returns the path of a request target in origin form (`/metrics?name=up`) or absolute form (`http://host/metrics`).
fn path(target: &str) -> &str {
    let absolute = target.split_once("://").filter(|(scheme, _)| scheme.eq_ignore_ascii_case("http"));
    let path = absolute.map_or(target, |(_, rest)| rest.find('/').map_or("/", |at| &rest[at..]));
    path.split('?').next().unwrap_or_default()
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
            if server.needs_text(Time::ZERO) {
                rendered += 1;
                server.answer(Time::ZERO, format!("made {rendered}\n"));
            }
        }
        assert_eq!(scrape.join().unwrap(), ["made 1", "made 1"]);
        drop(idle);
    }

    /// Returns the response to a request head, which lacks its final empty line.
    fn respond(head: &str) -> String {
        answer(format!("{head}\r\n\r\n").as_bytes(), "up 1\n", Duration::from_secs(784_111_777))
    }

    fn status_line(head: &str) -> String {
        respond(head).lines().next().unwrap_or_default().to_owned()
    }

    #[test]
    fn status_matches_request() {
        for good in [
            "GET /metrics HTTP/1.1\r\nHost: x",
            "GET /metrics?name=up HTTP/1.0",
            &format!("GET /metrics HTTP/1.0{}", "\r\nX: 1".repeat(1000)),
            "\r\nHEAD http://10.0.0.1:9112/metrics HTTP/1.1\r\nhost:",
            "GET HTTP://x/metrics?a HTTP/1.1\nHost: x\nCookie: a:b",
        ] {
            assert_eq!(status_line(good), "HTTP/1.1 200 OK", "{good}");
        }
        for other in ["/", "http://x", "/metrics/", "x://y/metrics"] {
            assert_eq!(status_line(&format!("GET {other} HTTP/1.0")), "HTTP/1.1 404 Not Found", "{other}");
        }
        for other in ["GET /metrics HTTP/2.0", "GET /metrics SPDY/3"] {
            assert_eq!(status_line(other), "HTTP/1.1 505 HTTP Version Not Supported", "{other}");
        }
        let long = format!("GET /metrics HTTP/1.1\r\nHost: x\r\nX: {}", "x".repeat(MAX_HEAD_BYTES));
        assert_eq!(status_line(&long), "HTTP/1.1 431 Request Header Fields Too Large");
        for wrong in [
            "",
            "status",
            "GET /metrics",
            "GET  /metrics HTTP/1.1\r\nHost: x",
            "GET /metrics HTTP/1.1",
            "GET /metrics HTTP/1.1\r\nHost: x\r\nHost: y",
            "GET /metrics HTTP/1.1\r\nHost : x",
            "GET /metrics HTTP/1.1\r\nHost: x\r\n folded: y",
            "G(T /metrics HTTP/1.0",
        ] {
            assert_eq!(status_line(wrong), "HTTP/1.1 400 Bad Request", "{wrong}");
        }
    }

    #[test]
    fn head_response_equals_get_without_body() {
        let head = "HTTP/1.1 200 OK\r\nDate: Sun, 06 Nov 1994 08:49:37 GMT\r\n\
                    Content-Type: text/plain; version=0.0.4; charset=utf-8\r\nContent-Length: 5\r\nConnection: close\r\n\r\n";
        assert_eq!(respond("GET /metrics HTTP/1.0"), format!("{head}up 1\n"));
        assert_eq!(respond("HEAD /metrics HTTP/1.0"), head);
        let rejected = respond("POST /metrics HTTP/1.0");
        assert!(
            rejected.starts_with("HTTP/1.1 405 ") && rejected.contains("\r\nAllow: GET, HEAD\r\n"),
            "{rejected}"
        );
    }

    #[test]
    fn head_ends_at_empty_line_error_or_size_limit() {
        assert_eq!(head(b"GET / HTTP/1.1\r\n"), None);
        assert_eq!(head(b"\r\n\r\n"), None);
        assert_eq!(head(b"\r\nGET / HTTP/1.0\r\n\r\nmore"), Some(20));
        assert_eq!(head(b"GET / HTTP/1.0\n\nmore"), Some(16));
        assert_eq!(head(b"GET /\n"), Some(6));
        assert_eq!(head(&vec![b'x'; MAX_HEAD_BYTES + 1]), Some(MAX_HEAD_BYTES + 1));
    }
}

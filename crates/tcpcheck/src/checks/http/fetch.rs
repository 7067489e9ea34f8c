//! Fetches the pages of an HTTP_GET or SSL_GET in sequence, each over a new connection.

use std::io::{self, ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::ops::RangeInclusive;
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use lvs_core::sys::clock;
use lvs_core::sys::poll::{Interest, Poll, readable};
use lvs_core::sys::socket::tcp::{self, Connecting, Dial};
use lvs_core::sys::tls::{Negotiated, Stream};

use super::regex::Accepted;
use super::regex_thread::Search;
use super::tls::Tls;
use super::{HttpCheck, Response, WINDOW_BYTES};
use crate::checks::outcome::{Outcome, Progress, Reason};
use crate::checks::read_available::read_available;

/// One attempt of an HTTP_GET or SSL_GET.
pub(crate) struct Fetch {
    http: Arc<HttpCheck>,
    /// The index of the page that is being fetched.
    page: usize,
    connection: Connection,
    /// The running regex search. The connection is not read meanwhile.
    search: Option<Search>,
    /// The result of the latest search.
    accepted: Accepted,
    /// The events that the engine waits for on the connection.
    interest: Interest,
    /// The number of request bytes written so far.
    sent: usize,
    response: Response,
}

impl Fetch {
    /// Starts connecting for the first page. The socket becomes writable when the connection is established or refused.
    pub(crate) fn begin(http: &Arc<HttpCheck>) -> io::Result<Self> {
        Self::of_page(http, 0)
    }

    fn of_page(http: &Arc<HttpCheck>, page: usize) -> io::Result<Self> {
        let server_name = http.pages[page].server_name.as_deref();
        Ok(Self {
            http: Arc::clone(http),
            page,
            connection: Connection::begin(&http.dial, http.tls.as_ref(), server_name)?,
            search: None,
            accepted: Ok(None),
            interest: Interest::Write,
            sent: 0,
            response: Response::new(http.pages[page].digest.is_some()),
        })
    }

    /// Makes a new attempt read all of its first page and compute the digests, although it has none to compare.
    pub(crate) fn with_digests(self) -> Self {
        Self { response: Response::new(true), ..self }
    }

    pub(crate) fn ready(&mut self, elapsed: Duration) -> Progress {
        // A closed descriptor keeps causing events while a child process that is starting has a copy of it.
        if self.search.as_ref().is_some_and(|search| !readable(search)) {
            return Progress::Wait;
        }
        match self.step() {
            Ok(Step::More) => {
                let interest = self.connection.interest(self.is_request_sent());
                let same = std::mem::replace(&mut self.interest, interest) == interest;
                if same { Progress::Wait } else { Progress::Watch(interest) }
            }
            Ok(Step::NextPage) => Progress::WatchNew(Interest::Write),
            Ok(Step::Switch) => Progress::Switch,
            Ok(Step::Passed) if self.http.rejects_expired && self.has_expired_certificate() => {
                Progress::Done(Outcome::Fail(Reason::ExpiredCertificate))
            }
            Ok(Step::Passed) => Progress::Done(Outcome::pass(elapsed)),
            Ok(Step::Failed(why)) => {
                self.connection.close();
                Progress::Done(Outcome::Fail(why))
            }
            Err(e) => Progress::Done(Outcome::from_error(&e)),
        }
    }

    fn has_expired_certificate(&self) -> bool {
        let now = SystemTime::UNIX_EPOCH + clock::unix();
        self.connection.certificate_validity().is_some_and(|period| *period.end() < now)
    }

    /// Handles [`Progress::Switch`]: watches a new search instead of the connection, or the connection again.
    pub(crate) fn switch(&self, poll: &Poll, token: u64) -> io::Result<()> {
        let Some(search) = &self.search else { return poll.add(&self.connection, token, self.interest) };
        poll.remove(&self.connection)?;
        poll.add(search, token, Interest::Read)
    }

    /// Returns the connection of the current page.
    pub(crate) fn connection(&self) -> &Connection {
        &self.connection
    }

    /// Returns why the attempt fails if its timeout expires now.
    pub(crate) fn timeout_reason(&self) -> Reason {
        if self.search.is_some() {
            Reason::Answer(self.slow_regex())
        } else if self.connection.connected_from().is_some() {
            Reason::SlowPage
        } else {
            Reason::TimedOut
        }
    }

    fn slow_regex(&self) -> String {
        let path = self.http.pages[self.page].masked_path();
        format!(
            "{path}: the regex takes longer than connect_timeout on this page; anchor it with ^ or avoid look-around"
        )
    }

    /// Returns the number of request bytes written so far.
    pub(crate) fn sent(&self) -> usize {
        self.sent
    }

    /// Returns the response, as far as it has arrived.
    pub(crate) fn response(&self) -> &Response {
        &self.response
    }

    fn step(&mut self) -> io::Result<Step> {
        if let Some(search) = self.search.take() {
            self.accepted = search.result();
            return self.finish_window(Step::Switch);
        }

        let http = Arc::clone(&self.http);
        let page = &http.pages[self.page];
        let mut bytes = Vec::new();
        let ended = if self.is_request_sent() {
            match read_available(&mut self.connection, &mut bytes, WINDOW_BYTES) {
                Err(_) if !self.response.head.is_empty() => true,
                ended => ended?,
            }
        } else {
            let Err(e) = self.send_request(&page.request) else { return Ok(Step::More) };
            // Some servers respond and close without reading the request. Their response still counts.
            if read_available(&mut self.connection, &mut bytes, WINDOW_BYTES).is_err() || bytes.is_empty() {
                return Err(e);
            }
            true
        };

        if let Err(why) = self.response.push(&bytes, ended) {
            return Ok(Step::Failed(Reason::Answer(format!("{}: {why}", page.masked_path()))));
        }
        if !self.response.is_complete() && self.response.body.len() < WINDOW_BYTES {
            return Ok(Step::More);
        }

        if let (Some(pattern), Ok(None)) = (&page.pattern, &self.accepted) {
            if pattern.overdue.any() {
                return Ok(Step::Failed(Reason::Answer(self.slow_regex())));
            }
            self.search = Search::begin(pattern, self.response.clone()).ok();
            if self.search.is_some() {
                return Ok(Step::Switch);
            }
            // If no thread can be started, searching here is better than failing a healthy server.
            self.accepted = pattern.accepts(&self.response);
        }
        self.finish_window(Step::More)
    }

    /// Validates the page, or returns `read_on` if the rest of the body matters. An endless stream can therefore pass.
    fn finish_window(&mut self, read_on: Step) -> io::Result<Step> {
        let page = &self.http.pages[self.page];
        let is_undecided = page.pattern.is_some() && self.accepted == Ok(None);
        if !self.response.is_complete() && (is_undecided || self.response.digests().is_some()) {
            self.response.slide_window();
            return Ok(read_on);
        }
        if let Err(why) = page.validate(&self.response, &self.accepted) {
            return Ok(Step::Failed(why.into()));
        }
        self.connection.close();
        if self.page + 1 == self.http.pages.len() {
            return Ok(Step::Passed);
        }
        *self = Self::of_page(&self.http, self.page + 1)?;
        Ok(Step::NextPage)
    }

    fn send_request(&mut self, request: &[u8]) -> io::Result<()> {
        while let Some(rest) = request.get(self.sent..).filter(|r| !r.is_empty()) {
            match self.connection.write(rest) {
                Ok(n) => self.sent += n,
                Err(e) if e.kind() == ErrorKind::WouldBlock => break,
                Err(e) => return Err(e),
            }
        }
        Ok(())
    }

    fn is_request_sent(&self) -> bool {
        self.sent >= self.http.pages[self.page].request.len()
    }
}

enum Step {
    More,
    Switch,
    NextPage,
    Passed,
    Failed(Reason),
}

impl AsFd for Fetch {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.connection.as_fd()
    }
}

/// A connection that may still be in progress. A failure to connect shows at the first write.
pub(crate) enum Connection {
    /// A plain connection for HTTP_GET.
    Plain(TcpStream),
    /// A TLS connection for SSL_GET. The first write starts the handshake.
    Tls(Stream),
}

impl Connection {
    /// Starts connecting, with `name` as the TLS server name (SNI). Fails on an immediate socket error or if TLS is unavailable.
    pub(crate) fn begin(dial: &Dial, tls: Option<&Tls>, name: Option<&str>) -> io::Result<Self> {
        let (tcp::ConnectProgress::Done(c) | tcp::ConnectProgress::Pending(c)) = Connecting::start(dial)?;
        let stream = c.into_stream();
        Ok(match tls {
            None => Self::Plain(stream),
            Some(tls) => Self::Tls(tls.begin(stream, name)?),
        })
    }

    /// Writes as many bytes as possible. Fails with `WouldBlock` if none can be written.
    pub(crate) fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            Self::Plain(stream) => stream.write(bytes),
            Self::Tls(stream) => stream.write(bytes),
        }
    }

    /// Returns the socket readiness to wait for.
    pub(crate) fn interest(&self, is_request_sent: bool) -> Interest {
        match self {
            Self::Plain(_) if is_request_sent => Interest::Read,
            Self::Plain(_) => Interest::Write,
            Self::Tls(stream) => stream.interest(),
        }
    }

    /// Returns the local address once the connection is established.
    pub(crate) fn connected_from(&self) -> Option<SocketAddr> {
        let stream = match self {
            Self::Plain(stream) => stream,
            Self::Tls(stream) => stream.tcp(),
        };
        stream.peer_addr().and_then(|_| stream.local_addr()).ok()
    }

    /// Returns the negotiated TLS parameters once the handshake is complete.
    pub(crate) fn negotiated(&self) -> Option<Negotiated> {
        match self {
            Self::Plain(_) => None,
            Self::Tls(stream) => stream.negotiated(),
        }
    }

    /// Returns the period in which the server's certificate is valid, if that is known.
    pub(crate) fn certificate_validity(&self) -> Option<RangeInclusive<SystemTime>> {
        match self {
            Self::Plain(_) => None,
            Self::Tls(stream) => stream.certificate_validity(),
        }
    }

    /// Sends close_notify: servers log a TLS connection that ends without it.
    pub(crate) fn close(&mut self) {
        if let Self::Tls(stream) = self {
            stream.close();
        }
    }
}

impl Read for Connection {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match self {
            Self::Plain(stream) => stream.read(buffer),
            Self::Tls(stream) => stream.read(buffer),
        }
    }
}

impl AsFd for Connection {
    fn as_fd(&self) -> BorrowedFd<'_> {
        match self {
            Self::Plain(stream) => stream.as_fd(),
            Self::Tls(stream) => stream.as_fd(),
        }
    }
}

//! Fetches the pages of an HTTP_GET or SSL_GET in sequence, each over a new connection.

use std::io::{self, ErrorKind};
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::Arc;
use std::time::Duration;

use lvs_core::sys::poll::Interest;

use super::regex_thread::Search;
use super::{HttpCheck, HttpError, MAX_RESPONSE_BYTES, Response};
use crate::checks::http::connection::Connection;
use crate::checks::outcome::{Outcome, Progress, Reason};
use crate::checks::read_available::read_available;

/// One attempt of an HTTP_GET or SSL_GET.
pub(crate) struct Fetch {
    http: Arc<HttpCheck>,
    /// The index of the page that is being fetched.
    page: usize,
    phase: Phase,
    /// The events that the engine waits for on the connection.
    interest: Interest,
    /// The number of request bytes written so far.
    sent: usize,
    response: Vec<u8>,
}

/// What an attempt waits for.
enum Phase {
    Transfer(Connection),
    Search(Search),
}

impl Fetch {
    /// Starts connecting for the first page. The socket becomes writable when the connection is established or refused.
    pub(crate) fn begin(http: &Arc<HttpCheck>) -> io::Result<Self> {
        let connection = connect(http, 0)?;
        let (http, interest) = (Arc::clone(http), Interest::Write);
        Ok(Self {
            http,
            page: 0,
            phase: Phase::Transfer(connection),
            interest,
            sent: 0,
            response: Vec::new(),
        })
    }

    pub(crate) fn ready(&mut self, elapsed: Duration) -> Progress {
        match self.step() {
            Ok(Step::More) => {
                let interest =
                    self.connection().map_or(Interest::Read, |c| c.interest(self.is_request_sent()));
                let same = std::mem::replace(&mut self.interest, interest) == interest;
                if same { Progress::Wait } else { Progress::Watch(interest) }
            }
            Ok(Step::NextPage) => {
                self.interest = Interest::Write;
                Progress::WatchNew(Interest::Write)
            }
            Ok(Step::Searching) => Progress::WatchNew(Interest::Read),
            Ok(Step::Passed) => Progress::Done(Outcome::pass(elapsed)),
            Ok(Step::Failed(why)) => {
                self.close();
                Progress::Done(Outcome::Fail(Reason::Answer(why)))
            }
            Err(e) => Progress::Done(Outcome::from_error(&e)),
        }
    }

    /// Returns the connection of the current page, or `None` while the regex search of its response is running.
    pub(crate) fn connection(&self) -> Option<&Connection> {
        match &self.phase {
            Phase::Transfer(connection) => Some(connection),
            Phase::Search(_) => None,
        }
    }

    /// Returns why the attempt fails if its timeout expires now.
    pub(crate) fn timeout_reason(&self) -> Reason {
        match self.phase {
            Phase::Transfer(_) => Reason::TimedOut,
            Phase::Search(_) => Reason::Answer(self.slow_regex()),
        }
    }

    fn slow_regex(&self) -> String {
        let path = &self.http.pages[self.page].path;
        format!(
            "{path}: the regex takes longer than connect_timeout on this page; anchor it with ^ or avoid look-around"
        )
    }

    /// Returns the number of request bytes written so far.
    pub(crate) fn sent(&self) -> usize {
        self.sent
    }

    /// Returns the response bytes received so far.
    pub(crate) fn response(&self) -> &[u8] {
        &self.response
    }

    fn step(&mut self) -> io::Result<Step> {
        let http = Arc::clone(&self.http);
        let page = &http.pages[self.page];
        if let Phase::Search(search) = &self.phase {
            return self.conclude(search.result());
        }
        let ended = if self.is_request_sent() {
            self.read()?
        } else {
            let Err(e) = self.send_request(&page.request) else { return Ok(Step::More) };
            // Some servers respond and close without reading the request. Their response still counts.
            if self.read().is_err() || self.response.is_empty() {
                return Err(e);
            }
            true
        };
        match Response::read(&self.response, ended) {
            Err(why) => Ok(Step::Failed(format!("{}: {why}", page.path))),
            Ok(None) => Ok(Step::More),
            Ok(Some(response)) => {
                if let Some(pattern) = &page.pattern {
                    if pattern.overdue.any() {
                        return Ok(Step::Failed(self.slow_regex()));
                    }
                    // If no thread can be started, searching here is better than failing a healthy server.
                    if let Ok(search) =
                        Search::begin(&http, self.page, self.response.clone(), &pattern.overdue)
                    {
                        self.close();
                        self.phase = Phase::Search(search);
                        return Ok(Step::Searching);
                    }
                }
                self.conclude(page.validate(&response))
            }
        }
    }

    fn conclude(&mut self, validation: Result<(), HttpError>) -> io::Result<Step> {
        match validation {
            Ok(()) => self.next_page(),
            Err(why) => Ok(Step::Failed(why.to_string())),
        }
    }

    fn close(&mut self) {
        if let Phase::Transfer(connection) = &mut self.phase {
            connection.close();
        }
    }

    fn send_request(&mut self, request: &[u8]) -> io::Result<()> {
        let Phase::Transfer(connection) = &mut self.phase else { return Ok(()) };
        while let Some(rest) = request.get(self.sent..).filter(|r| !r.is_empty()) {
            match connection.write(rest) {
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

    /// Reads the available bytes. Returns true if the server has closed or reset the connection.
    fn read(&mut self) -> io::Result<bool> {
        let Phase::Transfer(connection) = &mut self.phase else { return Ok(true) };
        read_available(connection, &mut self.response, MAX_RESPONSE_BYTES)
    }

    fn next_page(&mut self) -> io::Result<Step> {
        self.close();
        self.page += 1;
        if self.page == self.http.pages.len() {
            return Ok(Step::Passed);
        }
        self.phase = Phase::Transfer(connect(&self.http, self.page)?);
        self.sent = 0;
        self.response.clear();
        Ok(Step::NextPage)
    }
}

enum Step {
    More,
    Searching,
    NextPage,
    Passed,
    Failed(String),
}

fn connect(http: &HttpCheck, page: usize) -> io::Result<Connection> {
    Connection::begin(&http.dial, http.tls.as_ref(), http.pages[page].server_name.as_deref())
}

impl AsFd for Fetch {
    fn as_fd(&self) -> BorrowedFd<'_> {
        match &self.phase {
            Phase::Transfer(connection) => connection.as_fd(),
            Phase::Search(search) => search.as_fd(),
        }
    }
}

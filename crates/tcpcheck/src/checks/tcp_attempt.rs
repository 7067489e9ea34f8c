//! TCP_CHECK, and the common interface of all attempts that own a TCP connection.

use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::Arc;
use std::time::Duration;

use lvs_core::sys::poll::{Event, Interest};
use lvs_core::sys::socket::tcp::{self, Connecting, Dial};

use crate::checks::http::{HttpCheck, fetch};
use crate::checks::outcome::{Outcome, Progress, Reason};
use crate::checks::smtp::{SmtpCheck, SmtpSession};

/// A check attempt in progress. Dropping it closes its socket.
pub(crate) enum Attempt {
    /// A TCP_CHECK that is connecting.
    Tcp(Connecting),
    /// An HTTP_GET or SSL_GET.
    HttpCheck(Box<fetch::Fetch>),
    /// An SMTP_CHECK.
    SmtpSession(Box<SmtpSession>),
}

/// The result of starting a TCP connection.
pub(crate) enum Started {
    /// The attempt finished immediately.
    Done(Outcome),
    /// The socket becomes writable when the connection is established or refused.
    Pending(Attempt),
}

impl Attempt {
    /// Starts a TCP_CHECK. Fails if the kernel reports an error immediately, such as a missing route or a closed port.
    pub(crate) fn connect(dial: &Dial) -> io::Result<Started> {
        Ok(match Connecting::start_with_delayed_ack(dial)? {
            tcp::ConnectProgress::Done(_) => Started::Done(Outcome::pass(Duration::ZERO)),
            tcp::ConnectProgress::Pending(c) => Started::Pending(Self::Tcp(c)),
        })
    }

    /// Starts an HTTP check. The socket becomes writable when the connection is established or refused.
    pub(crate) fn fetch(http: &Arc<HttpCheck>) -> io::Result<Self> {
        Ok(Self::HttpCheck(Box::new(fetch::Fetch::begin(http)?)))
    }

    /// Starts an SMTP check.
    pub(crate) fn smtp_session(smtp: &Arc<SmtpCheck>) -> io::Result<Self> {
        Ok(Self::SmtpSession(Box::new(SmtpSession::begin(smtp)?)))
    }

    /// Returns the socket readiness that a new attempt waits for.
    pub(crate) fn interest(&self) -> Interest {
        match self {
            Self::Tcp(_) | Self::HttpCheck(_) => Interest::Write,
            // A refused connection also makes the socket readable.
            Self::SmtpSession(_) => Interest::Read,
        }
    }

    /// Returns the outcome of an attempt whose timeout has expired.
    pub(crate) fn timed_out(&self, timeout: Duration) -> Outcome {
        match self {
            Self::Tcp(_) => Outcome::Fail(Reason::TimedOut),
            Self::HttpCheck(fetch) => Outcome::Fail(fetch.timeout_reason()),
            Self::SmtpSession(session) if session.is_connected() => Outcome::Fail(Reason::SlowReply(timeout)),
            Self::SmtpSession(_) => Outcome::Fail(Reason::Silent(timeout)),
        }
    }

    /// Handles a socket event. `elapsed` is the time since the attempt started.
    pub(crate) fn ready(&mut self, event: Event, elapsed: Duration) -> Progress {
        match self {
            // A socket that is writable and not closed is connected. This saves reading SO_ERROR.
            Self::Tcp(_) if !event.closed => Progress::Done(Outcome::pass(elapsed)),
            Self::Tcp(c) => Progress::Done(match c.outcome() {
                Ok(()) => Outcome::pass(elapsed),
                Err(e) => Outcome::from_error(&e),
            }),
            Self::HttpCheck(fetch) => fetch.ready(elapsed),
            Self::SmtpSession(session) => session.ready(elapsed),
        }
    }
}

impl AsFd for Attempt {
    fn as_fd(&self) -> BorrowedFd<'_> {
        match self {
            Self::Tcp(c) => c.as_fd(),
            Self::HttpCheck(fetch) => fetch.as_fd(),
            Self::SmtpSession(session) => session.as_fd(),
        }
    }
}

//! SMTP_CHECK: waits for the greeting, then sends HELO and QUIT and validates each reply.

use std::io::{self, Write};
use std::net::TcpStream;
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::Arc;
use std::time::Duration;

use lvs_core::runtime::config::host_name;
use lvs_core::sys::socket::tcp::{self, Connecting, Dial};

use crate::checks::outcome::{Outcome, Progress, Reason};
use crate::checks::read_available::read_available;

/// The maximum size of a reply. RFC 5321 section 4.5.3.1.5 allows 512 bytes per line.
const MAX_REPLY_BYTES: usize = 16 * 1024;
const QUIT: &str = "QUIT\r\n";

/// The parameters of an SMTP_CHECK.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct SmtpCheck {
    /// The mail server.
    pub dial: Dial,
    /// The name to send with HELO. The default is the host name, if that is fully qualified.
    pub helo: Option<String>,
    /// True if each reply gets the whole timeout, as in keepalived. Otherwise, the timeout limits the attempt.
    pub has_timeout_per_reply: bool,
}

/// Why an SMTP_CHECK fails although the connection was established.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SmtpError {
    /// The server sent this line, which is not an SMTP reply.
    #[error("no answer of a mail server: {0}")]
    NotSmtp(String),
    /// A reply exceeds the size limit.
    #[error("an answer without an end")]
    TooLong,
    /// A reply has an unexpected code. Holds a prefix that names the SMTP step, the reply code and the reply text.
    #[error("{0} {1} {2}")]
    UnexpectedCode(&'static str, u16, String),
    /// The server closed the connection before the named step.
    #[error("the connection ended before {0}")]
    Closed(&'static str),
}

/// One attempt of an SMTP_CHECK.
pub(crate) struct SmtpSession {
    smtp: Arc<SmtpCheck>,
    stream: TcpStream,
    awaits: Awaited,
    received: Vec<u8>,
}

/// The reply that the session expects next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Awaited {
    Greeting,
    Helo,
    Quit,
}

impl SmtpSession {
    /// Starts connecting. The socket becomes readable when the server sends its greeting or refuses the connection.
    pub(crate) fn begin(smtp: &Arc<SmtpCheck>) -> io::Result<Self> {
        let (tcp::ConnectProgress::Done(c) | tcp::ConnectProgress::Pending(c)) =
            Connecting::start(&smtp.dial)?;
        let (smtp, stream) = (Arc::clone(smtp), c.into_stream());
        Ok(Self { smtp, stream, awaits: Awaited::Greeting, received: Vec::new() })
    }

    /// Returns true once the TCP handshake is complete.
    pub(crate) fn is_connected(&self) -> bool {
        self.stream.peer_addr().is_ok()
    }

    /// Handles readable data. `elapsed` is the time since the attempt started.
    pub(crate) fn ready(&mut self, elapsed: Duration) -> Progress {
        let before = self.awaits;
        match self.advance() {
            Ok(None) if self.awaits != before && self.smtp.has_timeout_per_reply => Progress::RestartTimeout,
            Ok(None) => Progress::Wait,
            Ok(Some(Ok(()))) => Progress::Done(Outcome::pass(elapsed)),
            Ok(Some(Err(why))) => Progress::Done(Outcome::Fail(Reason::Answer(why.to_string()))),
            Err(e) => Progress::Done(Outcome::from_error(&e)),
        }
    }

    /// Processes the received replies and sends the next command. Returns the result once the session is over.
    fn advance(&mut self) -> io::Result<Option<Result<(), SmtpError>>> {
        let mut has_ended = read_available(&self.stream, &mut self.received, MAX_REPLY_BYTES)?;
        loop {
            let reply = match Reply::read(&self.received) {
                Ok(Some(reply)) => reply,
                Ok(None) if has_ended => return Ok(Some(Err(self.awaits.ended()))),
                Ok(None) => return Ok(None),
                Err(why) => return Ok(Some(Err(why))),
            };
            if let Err(why) = self.awaits.validate(&reply) {
                // Even a server that refuses its service waits for this (RFC 5321 section 3.1). Nothing that it does
                // afterwards changes the result.
                let _ = self.stream.write_all(QUIT.as_bytes());
                return Ok(Some(Err(why)));
            }
            let length = reply.length;
            self.received.drain(..length);
            let (command, next) = match self.awaits {
                Awaited::Greeting => {
                    let name = self.smtp.helo.clone().unwrap_or_else(|| default_helo(host_name()));
                    (format!("HELO {name}\r\n"), Awaited::Helo)
                }
                Awaited::Helo => (QUIT.to_owned(), Awaited::Quit),
                Awaited::Quit => return Ok(Some(Ok(()))),
            };
            self.awaits = next;
            // These few bytes always fit into the send buffer. If the write fails, the server may already have sent all its
            // replies and closed.
            has_ended |= self.stream.write_all(command.as_bytes()).is_err();
        }
    }
}

/// Returns the host name if it is fully qualified, as a server may demand (RFC 5321 section 2.3.5). Otherwise, returns the name
/// that servers know from keepalived.
fn default_helo(host: String) -> String {
    if host.contains('.') && !host.starts_with("localhost") {
        host
    } else {
        "smtpchecker.keepalived.org".to_owned()
    }
}

impl Awaited {
    fn validate(self, reply: &Reply<'_>) -> Result<(), SmtpError> {
        let (what, code) = match self {
            Self::Greeting => ("greeting", 220),
            Self::Helo => ("HELO answered with", 250),
            // Simple mail filters answer every command with 250.
            Self::Quit => return Ok(()),
        };
        if reply.code == code {
            Ok(())
        } else {
            Err(SmtpError::UnexpectedCode(what, reply.code, reply.text()))
        }
    }

    fn ended(self) -> SmtpError {
        SmtpError::Closed(match self {
            Self::Greeting => "a greeting",
            Self::Helo => "HELO was answered",
            Self::Quit => "QUIT was answered",
        })
    }
}

/// An SMTP reply (RFC 5321 section 4.2).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reply<'a> {
    /// The three-digit reply code.
    pub code: u16,
    /// The text of the reply's last line.
    text: &'a [u8],
    /// The length of the whole reply in bytes.
    pub length: usize,
}

impl<'a> Reply<'a> {
    /// Parses the reply at the start of `bytes`. Returns `None` until its last line is complete.
    ///
    /// # Errors
    /// Fails if the bytes are not an SMTP reply or exceed the size limit.
    pub fn read(bytes: &'a [u8]) -> Result<Option<Self>, SmtpError> {
        let mut length = 0;
        for line in bytes.split_inclusive(|b| *b == b'\n') {
            length += line.len();
            let Some(text) = line.strip_suffix(b"\n") else { break };
            let text = text.strip_suffix(b"\r").unwrap_or(text);
            let code = text.first_chunk::<3>().filter(|c| c.iter().all(u8::is_ascii_digit));
            let not_smtp = || SmtpError::NotSmtp(printable(text));
            let code = code.ok_or_else(not_smtp)?.iter().fold(0, |n, d| n * 10 + u16::from(d - b'0'));
            match text.get(3) {
                Some(b'-') => {}
                None | Some(b' ') => {
                    return Ok(Some(Self { code, text: text.get(4..).unwrap_or_default(), length }));
                }
                Some(_) => return Err(not_smtp()),
            }
        }
        if bytes.len() < MAX_REPLY_BYTES { Ok(None) } else { Err(SmtpError::TooLong) }
    }

    /// Returns the text of the last line, sanitized for logging.
    fn text(&self) -> String {
        printable(self.text)
    }
}

/// Returns the first 80 bytes of server output, with unprintable ones replaced by `?`.
fn printable(text: &[u8]) -> String {
    let shown = text.iter().take(80).map(|b| if (b' '..=b'~').contains(b) { char::from(*b) } else { '?' });
    shown.collect()
}

impl AsFd for SmtpSession {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.stream.as_fd()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn multiline_reply_may_arrive_in_pieces() {
        let bytes = b"220-mail.example\r\n220 ready\r\n250 next";
        let whole = Reply::read(bytes).unwrap().unwrap();
        assert_eq!((whole.code, whole.length, whole.text()), (220, 29, "ready".to_owned()));
        assert!((0..29).all(|n| Reply::read(&bytes[..n]) == Ok(None)));
        assert_eq!(
            Reply::read(b"250\n").unwrap().unwrap().code,
            250,
            "without a text, and with a bare line feed"
        );
    }

    #[test]
    fn default_helo_is_fully_qualified() {
        assert_eq!(default_helo("lb1.example.com".to_owned()), "lb1.example.com");
        for host in ["lb1", "", "localhost.localdomain"] {
            assert_eq!(default_helo(host.to_owned()), "smtpchecker.keepalived.org");
        }
    }

    #[test]
    fn only_quit_may_get_any_reply() {
        let reply = Reply::read(b"502 what?\r\n").unwrap().unwrap();
        let steps = [Awaited::Greeting, Awaited::Helo, Awaited::Quit];
        assert_eq!(steps.map(|step| step.validate(&reply).is_ok()), [false, false, true]);
    }

    #[test]
    fn invalid_reply_is_sanitized() {
        for (bytes, shown) in [("SSH-2.0\x1b[2J\r\n", "SSH-2.0?[2J"), ("2200\n", "2200"), ("\n", "")] {
            let why = Reply::read(bytes.as_bytes()).unwrap_err().to_string();
            assert_eq!(why, format!("no answer of a mail server: {shown}"));
        }
        assert!(Reply::read(&[b'2'; MAX_REPLY_BYTES]).is_err());
        assert!(Reply::read(&b"220-\n".repeat(MAX_REPLY_BYTES / 5 + 1)).is_err());
    }
}

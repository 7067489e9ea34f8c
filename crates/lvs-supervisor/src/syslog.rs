//! Forwards the standard error of this process and its children to syslog.

use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::os::unix::net::UnixDatagram;
use std::thread::{Builder, JoinHandle};

use nix::fcntl::OFlag;
use nix::unistd::{dup2_stderr, pipe2};

const SYSLOG_SOCKET: &str = "/dev/log";

/// The thread that forwards log lines to syslog.
pub(super) struct Syslog(JoinHandle<()>);

impl Syslog {
    /// Redirects standard error, including that of later children, to syslog. Without a facility, the output is discarded.
    ///
    /// # Errors
    /// The pipe, socket or thread cannot be created.
    pub(super) fn take_stderr(facility: Option<u8>) -> io::Result<Self> {
        let (read, write) = pipe2(OFlag::O_CLOEXEC)?;
        dup2_stderr(write)?;
        let socket = UnixDatagram::unbound()?;
        let forward = move || {
            for line in BufReader::new(File::from(read)).split(b'\n').map_while(Result::ok) {
                if let Some(facility) = facility {
                    // Errors are ignored, because many containers have no syslog daemon.
                    let _ = socket.send_to(
                        message(&String::from_utf8_lossy(&line), facility).as_bytes(),
                        SYSLOG_SOCKET,
                    );
                }
            }
        };
        Ok(Self(Builder::new().name("syslog".to_owned()).spawn(forward)?))
    }

    /// Waits until all lines have been forwarded. Call this after the children have exited.
    pub(super) fn end(self) {
        let closed = File::options().write(true).open("/dev/null").and_then(|null| Ok(dup2_stderr(null)?));
        if closed.is_ok() {
            // If the thread has panicked, there is nothing left to wait for.
            let _ = self.0.join();
        }
    }
}

/// Formats a log line for syslog: adds the priority and removes the timestamp, because syslog adds its own.
fn message(line: &str, facility: u8) -> String {
    let is_time = |word: &str| {
        word.ends_with('Z') && word.contains('T') && word.starts_with(|c: char| c.is_ascii_digit())
    };
    let text = line.split_once(' ').filter(|(word, _)| is_time(word)).map_or(line, |(_, text)| text);
    let severity = match text.split(": ").nth(1) {
        Some("error") => 3,
        Some("warning") => 4,
        _ => 6,
    };
    format!("<{}>{text}", facility * 8 + severity)
}

#[cfg(test)]
mod tests {
    use super::message;

    #[test]
    fn message_adds_the_priority_and_strips_the_timestamp() {
        let line = "2026-11-22T18:22:13.123Z vrrpd: warning: VI_1: the link is down";
        assert_eq!(message(line, 3), "<28>vrrpd: warning: VI_1: the link is down");
        assert_eq!(
            message("2026-11-22T18:22:13.123Z vrrpd: VI_1: error: none", 17),
            "<142>vrrpd: VI_1: error: none"
        );
        assert_eq!(message("tcpcheck: error: no rights", 3), "<27>tcpcheck: error: no rights");
        assert_eq!(message("", 3), "<30>");
    }
}

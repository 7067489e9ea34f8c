//! The outcome of a check attempt, and the reasons for failure.

use std::fmt;
use std::io::{self, ErrorKind};
use std::time::Duration;

use lvs_core::runtime::scripts::runner::RunResult;
use lvs_core::sys::poll::Interest;
use nix::libc::{
    EADDRINUSE, EADDRNOTAVAIL, EAGAIN, ECONNREFUSED, ECONNRESET, EHOSTUNREACH, EMFILE, ENETUNREACH, ENFILE,
    ENOBUFS, ENOMEM, ENOSYS, ETIMEDOUT,
};

use super::via_vip::Obstacle;

/// The outcome of one check attempt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// The server responded as expected.
    Pass {
        /// The duration of the attempt.
        latency: Duration,
        /// The weight requested by a `misc_dynamic` script or a FILE_CHECK.
        weight: Option<RequestedWeight>,
    },
    /// The server did not respond, or its response was wrong.
    Fail(Reason),
    /// A local problem, such as a lack of file descriptors, prevented the attempt. It does not count as a failure.
    Unknown(Reason),
}

/// A weight that a check requests for its real servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RequestedWeight {
    /// An absolute weight.
    Is(u32),
    /// An offset from the configured weight.
    Added(i64),
}

/// What the engine must do after an attempt has handled a socket event.
pub(crate) enum Progress {
    /// Keep waiting for the same events.
    Wait,
    /// Keep waiting for the same events, and restart the timeout because a protocol step is complete.
    RestartTimeout,
    /// Wait for different events on the same socket.
    Watch(Interest),
    /// Register the attempt's new descriptor for these events, and restart the timeout.
    WatchNew(Interest),
    /// An HTTP check has started or finished a regex search, and waits for another descriptor. The timeout keeps running.
    Switch,
    /// Report this outcome, because the attempt has finished.
    Done(Outcome),
}

impl Outcome {
    /// Returns a pass that does not request a weight.
    pub(crate) fn pass(latency: Duration) -> Self {
        Self::Pass { latency, weight: None }
    }

    /// Classifies the I/O error that ended an attempt.
    pub(crate) fn from_error(e: &io::Error) -> Self {
        match e.raw_os_error() {
            Some(errno) => Self::from_errno(errno),
            None if e.kind() == ErrorKind::Unsupported => Self::Unknown(Reason::Answer(e.to_string())),
            None => Self::Fail(Reason::Answer(e.to_string())),
        }
    }

    /// Classifies the errno of a failed system call.
    ///
    /// A missing route counts as a failure of the server: clients' traffic would fail in the same way.
    pub(crate) fn from_errno(errno: i32) -> Self {
        let reason = Reason::from_errno(errno);
        match errno {
            // ENOSYS: the kernel lacks a feature that the check needs. EADDRINUSE: `bind_port` is taken.
            EMFILE | ENFILE | ENOMEM | ENOBUFS | EAGAIN | ENOSYS | EADDRINUSE => Self::Unknown(reason),
            _ => Self::Fail(reason),
        }
    }
}

/// Why an attempt failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Reason {
    /// The host sent a TCP reset: it is up, but nothing listens on the port.
    Refused,
    /// The host sent ICMP port unreachable: it is up, but nothing listens on the UDP port.
    PortUnreachable,
    /// The attempt did not finish before its timeout.
    TimedOut,
    /// A request got no response within this time.
    Silent(Duration),
    /// An HTTP check connected, but did not finish before its timeout.
    SlowPage,
    /// An SMTP check connected, but got no reply within this time.
    SlowReply(Duration),
    /// An attempt has waited for this long, which `--suspect-after` finds suspicious. It may still pass.
    Overdue(Duration),
    /// The host does not answer ARP, or a router reports it as unreachable. For a missing route, see `NoRoute`.
    Unreachable,
    /// A host on the LAN has not answered a direct ARP request or neighbor solicitation.
    NoArpReply,
    /// A probe of the VIP cannot be sent.
    NoFrames(Obstacle),
    /// The page is fine, but the server's certificate has expired.
    ExpiredCertificate,
    /// This host or a router has no route to the server.
    NoRoute,
    /// The connection was reset.
    Reset,
    /// The check's source address or port is not available on this host.
    Source,
    /// Any other system error, by errno.
    Errno(i32),
    /// The server was down when the daemon started, or has not passed a check yet.
    Unknown,
    /// The page at this path has a status that is not accepted.
    HttpStatus(Box<str>, u16),
    /// A failure described in text, such as a wrong digest.
    Answer(String),
    /// A MISC_CHECK command failed.
    Command(Box<FailedCommand>),
}

/// How a MISC_CHECK command failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct FailedCommand {
    pub program: String,
    pub end: RunResult,
    /// The last line of its standard error.
    pub stderr: Option<String>,
}

impl Reason {
    /// Returns true if a MISC_CHECK command could not be started.
    pub(crate) fn is_not_started(&self) -> bool {
        matches!(self, Self::Command(failed) if matches!(failed.end, RunResult::NotStarted(_)))
    }

    /// Returns true if a health page responded with 503, by which a running application asks for a pause.
    pub(crate) fn is_http_503(&self) -> bool {
        matches!(self, Self::HttpStatus(_, 503))
    }

    /// Returns true if the server has responded, but not as expected.
    pub(crate) fn is_response(&self) -> bool {
        matches!(self, Self::HttpStatus(..) | Self::Answer(_) | Self::ExpiredCertificate)
    }

    /// Describes for how long this failure does not count.
    pub(crate) fn excuse(&self) -> &'static str {
        match self {
            _ if self.is_not_started() => "counted as passed until it starts",
            Self::Command(_) => "counted as passed until it succeeds for a server of this service",
            Self::ExpiredCertificate => "counted as passed while no server of this service has a valid one",
            _ => "counted as passed until the host has answered once",
        }
    }

    /// Describes the reason for a client of the control socket. Only a privileged one sees a command's standard error,
    /// which may contain secrets.
    pub(crate) fn for_client(&self, is_privileged: bool) -> String {
        match self {
            Self::Command(failed) if !is_privileged => {
                Self::Command(Box::new(FailedCommand { stderr: None, ..(**failed).clone() })).to_string()
            }
            _ => self.to_string(),
        }
    }

    /// Returns true if the attempt ran out of time, with or without a connection.
    pub(crate) fn is_timeout(&self) -> bool {
        matches!(self, Self::TimedOut | Self::Silent(_) | Self::SlowPage | Self::SlowReply(_))
    }

    /// Maps an errno to a failure reason.
    pub(crate) fn from_errno(errno: i32) -> Self {
        match errno {
            ECONNREFUSED => Self::Refused,
            ETIMEDOUT => Self::TimedOut,
            EHOSTUNREACH => Self::Unreachable,
            ENETUNREACH => Self::NoRoute,
            ECONNRESET => Self::Reset,
            EADDRNOTAVAIL => Self::Source,
            other => Self::Errno(other),
        }
    }

    /// Returns the stable identifier of the reason for JSON output.
    pub(crate) fn code(&self) -> &'static str {
        match self {
            Self::Refused | Self::PortUnreachable => "refused",
            Self::TimedOut | Self::Silent(_) | Self::SlowPage | Self::SlowReply(_) | Self::Overdue(_) => {
                "timeout"
            }
            Self::Unreachable | Self::NoRoute | Self::NoArpReply | Self::NoFrames(_) => "unreachable",
            Self::Reset => "reset",
            Self::Source => "source",
            Self::Errno(_) => "error",
            Self::Unknown => "unknown",
            Self::HttpStatus(..) | Self::Answer(_) | Self::Command(_) | Self::ExpiredCertificate => "answer",
        }
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Refused => f.write_str("connection refused"),
            Self::PortUnreachable => f.write_str("ICMP port unreachable"),
            Self::TimedOut | Self::SlowPage => f.write_str("timed out"),
            Self::Silent(time) | Self::SlowReply(time) => {
                write!(f, "no answer within {} s", time.as_secs_f64())
            }
            Self::Overdue(time) => write!(f, "a check has waited for {:.2} s", time.as_secs_f64()),
            Self::Unreachable => f.write_str("host unreachable"),
            Self::NoRoute => {
                f.write_str("network unreachable: this host, or a router on the way, has no route")
            }
            Self::NoArpReply => f.write_str("host unreachable: no reply to ARP or neighbor discovery"),
            Self::NoFrames(why) => write!(f, "the VIP cannot be probed: {why}"),
            Self::ExpiredCertificate => f.write_str("the certificate has expired"),
            Self::Reset => f.write_str("connection reset"),
            Self::Source => {
                f.write_str("the check's source address is not on this host, or has no free port")
            }
            Self::Errno(n) => write!(f, "{}", io::Error::from_raw_os_error(*n)),
            Self::Unknown => f.write_str("not yet known to be alive"),
            Self::HttpStatus(path, status) => write!(f, "{path}: HTTP status {status}"),
            Self::Answer(text) => f.write_str(text),
            Self::Command(failed) => {
                let stderr = failed.stderr.as_ref().map(|line| format!(": {line}")).unwrap_or_default();
                write!(f, "the command failed: {} ({}{stderr})", failed.end, failed.program)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checks::http::HttpError;

    #[test]
    fn status_503_is_recognized_in_the_error_of_an_http_check() {
        let reason = |code| Reason::from(HttpError::Status("/503".to_owned(), code));
        assert_eq!([503, 500].map(|code| reason(code).is_http_503()), [true, false]);
    }

    #[test]
    fn unreachable_network_differs_from_unreachable_host() {
        let [network, host] = [ENETUNREACH, EHOSTUNREACH].map(Reason::from_errno);
        assert_eq!(
            network.to_string(),
            "network unreachable: this host, or a router on the way, has no route"
        );
        assert_eq!(host.to_string(), "host unreachable");
        assert_eq!([network.code(), host.code()], ["unreachable"; 2]);
    }
}

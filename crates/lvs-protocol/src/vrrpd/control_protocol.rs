//! The protocol of the control socket: one line of JSON for the command, and one for the response.
//!
//! The socket is in the daemon's [run directory](super::run_dir), where only root can create it. Any user may query
//! the status.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use lvs_core::runtime::daemon::control_socket::{self, Request};
use serde::{Deserialize, Serialize};

use crate::DAEMON_TOO_OLD;
use crate::config_source::how_to_start;
use crate::daemon_units::unit::Daemon;

/// The default name of the daemon and its control socket.
pub const NAME: &str = "vrrpd";
/// The beginning of the response to an unknown command.
const NOT_UNDERSTOOD: &str = "not understood";

/// A command that a client sends to the daemon. An instance name of `None` selects all instances.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Command {
    /// Return the daemon's status.
    Status,
    /// Give up the VIPs and stay out of the election.
    Release(Option<String>),
    /// Like [`Command::Release`], but limit the copy of the connections.
    TimedRelease {
        /// The instance to release.
        instance: Option<String>,
        /// The VIPs move when the copy has taken this long.
        copy_timeout: Duration,
    },
    /// Rejoin the election after a release.
    Resume(Option<String>),
    /// Send gratuitous ARP for the VIPs.
    Garp(Option<String>),
    /// Reload the configuration.
    Reload,
    /// Reload the configuration and the options file.
    ReloadAll,
    /// Return the daemon's [`Invocation`](crate::options_file::Invocation) as JSON.
    Invocation,
}

/// The daemon's response to a [`Command`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Response {
    /// The response to [`Command::Status`].
    Status(Box<super::Report>),
    /// The command succeeded, with a message for the user.
    Done(String),
    /// The command failed, with the reason.
    Refused(String),
}

impl Response {
    /// Encodes the response as one line of JSON.
    pub fn line(&self) -> Vec<u8> {
        // Serializing plain values cannot fail.
        let mut line = serde_json::to_vec(self).unwrap_or_default();
        line.push(b'\n');
        line
    }

    /// Encodes the result of a reload as one line of JSON. The function's type matches lvs-core's reload callback.
    pub fn of(result: &Result<String, String>) -> Vec<u8> {
        match result.clone() {
            Ok(text) => Self::Done(text),
            Err(text) => Self::Refused(text),
        }
        .line()
    }
}

/// The reason why the daemon rejects a request without executing it.
#[derive(Debug, thiserror::Error)]
pub enum RequestError {
    /// The line is not a valid command.
    #[error("{NOT_UNDERSTOOD}: {0}")]
    Malformed(serde_json::Error),
    /// An unprivileged client sent a command that changes something.
    #[error("only root and the daemon's own user may run this command")]
    Denied,
}

/// Parses a request and checks the client's permission.
///
/// # Errors
/// The request is malformed or not permitted.
pub fn parse(request: &Request) -> Result<Command, RequestError> {
    let command = serde_json::from_str(&request.line).map_err(RequestError::Malformed)?;
    if command != Command::Status && !request.trusted {
        return Err(RequestError::Denied);
    }
    Ok(command)
}

/// Why a command has got no response.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// Nothing listens at the socket.
    #[error("no vrrpd runs here: nothing listens at {0}\nhelp: {hint}", hint = how_to_start(Daemon::Vrrpd))]
    NotRunning(PathBuf),
    /// The daemon may still execute the command later.
    #[error("vrrpd does not answer")]
    TimedOut,
    /// The connection was closed without a response.
    #[error("the daemon exited before it responded")]
    Exited,
    /// Any other failure of the socket.
    #[error("cannot query vrrpd at {0}: {1}")]
    Io(PathBuf, io::Error),
    /// The daemon has not been restarted since an upgrade, and does not know the command.
    #[error("{DAEMON_TOO_OLD}")]
    Unsupported,
    /// The response is malformed.
    #[error("invalid response from vrrpd")]
    Invalid(#[from] serde_json::Error),
}

fn timeout(command: &Command) -> Duration {
    Duration::from_secs(match command {
        Command::Status => 2,
        // Reading the configuration times out after a minute, and an earlier reload may still be running.
        Command::Reload | Command::ReloadAll => 150,
        _ => 10,
    })
}

/// Sends a command to the daemon that listens at `path`, and waits for the response.
///
/// # Errors
/// No daemon is running, it does not respond in time, or it does not know the command.
pub fn send(path: &Path, command: &Command) -> Result<Response, ClientError> {
    let line = serde_json::to_string(command)?;
    match control_socket::request(path, &line, timeout(command)) {
        Ok(response) if response.is_empty() => Err(ClientError::Exited),
        Ok(response) => match serde_json::from_str(&response)? {
            Response::Refused(why) if why.starts_with(NOT_UNDERSTOOD) => Err(ClientError::Unsupported),
            response => Ok(response),
        },
        Err(e) => Err(match e.kind() {
            io::ErrorKind::ConnectionRefused | io::ErrorKind::NotFound => {
                ClientError::NotRunning(path.into())
            }
            io::ErrorKind::TimedOut => ClientError::TimedOut,
            _ => ClientError::Io(path.into(), e),
        }),
    }
}

#[cfg(test)]
mod tests {
    use lvs_core::runtime::daemon::control_socket::LineServer;

    use super::*;

    #[test]
    fn only_status_is_open_to_untrusted_clients() {
        let parse = |line: &str, trusted| parse(&Request { client: 0, line: line.to_owned(), trusted });
        assert_eq!(parse("\"status\"", false).unwrap(), Command::Status);
        let garp = "{\"garp\":\"VI_1\"}";
        assert_eq!(parse(garp, true).unwrap(), Command::Garp(Some("VI_1".to_owned())));
        assert!(parse(garp, false).unwrap_err().to_string().contains("only root"));
        assert!(parse("status", true).unwrap_err().to_string().contains("not understood"));
    }

    #[test]
    fn missing_and_unresponsive_daemons_are_distinguished() {
        let temp = tempfile::tempdir().unwrap();
        let path = temp.path().join("control");
        let error = || send(&path, &Command::Status).unwrap_err().to_string();
        assert!(error().contains("no vrrpd runs"), "{}", error());
        let server = LineServer::listen(&path, 0o600, 1).unwrap();
        assert_eq!(error(), "vrrpd does not answer");
        drop(server);
    }
}

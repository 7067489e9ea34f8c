//! Sends requests to `tcpcheck watch`, and defines the form of its responses.

use std::io::{self, ErrorKind};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::time::Duration;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::table::ServiceKey;
use lvs_core::runtime::daemon::control_socket;
use lvs_core::runtime::ownership::service_owner;
use lvs_core::sys::process::permission_hint::permission_hint;
use serde::de::DeserializeOwned;

use super::{AddressDrain, Drained, Request, RequestError, RollState, Status, UnprovenService, rule_line};
use crate::DAEMON_TOO_OLD;
use crate::config_source::how_to_start;
use crate::daemon_units::unit::Daemon;
use crate::shared_drains::Confirmations;

const SUCCESS: &str = "ok\n";
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(5);
/// The daemon abandons a configuration read after a minute, and an earlier reload may still be in progress.
const RELOAD_TIMEOUT: Duration = Duration::from_secs(150);

/// Why a request has failed.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// Nothing listens at the socket.
    #[error("no tcpcheck daemon listens at {0}\nhelp: {hint}", hint = how_to_start(Daemon::Tcpcheck))]
    NotRunning(PathBuf),
    /// The daemon may still execute the request later.
    #[error("{0}: the daemon does not answer within {seconds} s: it is stopped or hangs", seconds = .1.as_secs_f64())]
    TimedOut(PathBuf, Duration),
    /// The permissions of the socket or its directory exclude this user.
    #[error("{0}: this user may not access the daemon's control socket: {hint}", hint = permission_hint())]
    Inaccessible(PathBuf),
    /// The connection was closed without a response.
    #[error("{0}: the daemon exited before it responded")]
    Exited(PathBuf),
    /// Any other failure of the socket, or a malformed response.
    #[error("{0}: {1}")]
    Io(PathBuf, io::Error),
    /// The daemon has not been restarted since an upgrade, and does not know the request.
    #[error("{DAEMON_TOO_OLD}")]
    Unsupported,
    /// The daemon responded with this error message.
    #[error("{0}")]
    Rejected(String),
}

/// A client of one daemon. Each request uses a new connection.
#[derive(Clone, Debug)]
pub struct Client {
    /// The daemon's control socket.
    pub socket: PathBuf,
    /// How long to wait for a response, except to a reload.
    pub timeout: Duration,
}

impl Client {
    /// Returns a client of the daemon at `socket`, or else of the first daemon in this network namespace.
    ///
    /// # Errors
    /// The network namespace cannot be identified.
    pub fn new(socket: Option<&Path>) -> io::Result<Self> {
        let socket = match socket {
            Some(path) => path.to_owned(),
            None => service_owner::watch_file(1, ".sock")?,
        };
        Ok(Self { socket, timeout: DEFAULT_TIMEOUT })
    }

    /// Returns a client for each daemon that shares the IPVS table of this network namespace.
    pub fn all(timeout: Duration) -> impl Iterator<Item = Self> {
        service_owner::sockets().map(move |socket| Self { socket, timeout })
    }

    /// Returns the JSON response of the first daemon in this network namespace, or `None` if none runs.
    ///
    /// # Errors
    /// That daemon does not respond, or rejects the request.
    pub fn ask_first<T: DeserializeOwned>(
        request: &Request,
        timeout: Duration,
    ) -> Result<Option<T>, ClientError> {
        for daemon in Self::all(timeout) {
            match daemon.read_json(request) {
                Err(ClientError::NotRunning(_)) => {}
                result => return result.map(Some),
            }
        }
        Ok(None)
    }

    /// Sends a request and returns the body of the response.
    ///
    /// # Errors
    /// The daemon does not respond, or rejects the request.
    pub fn send(&self, request: &Request) -> Result<String, ClientError> {
        let timeout = match request {
            Request::Reload | Request::ReloadAll | Request::ForcedReload | Request::ForcedReloadAll => {
                RELOAD_TIMEOUT
            }
            _ => self.timeout,
        };
        let response = control_socket::request(&self.socket, &request.to_string(), timeout);
        self.decode(request, &response.map_err(|e| self.error(e, timeout))?)
    }

    /// Reloads the daemon, and returns its report. `force` lets the rules file drop unsaved edits.
    ///
    /// # Errors
    /// The daemon does not respond, or refuses the reload.
    pub fn reload(&self, force: bool) -> Result<String, ClientError> {
        self.send(if force { &Request::ForcedReload } else { &Request::Reload })
    }

    /// Like [`Self::reload`], and also applies the options file.
    ///
    /// # Errors
    /// The daemon does not respond, or refuses the reload.
    pub fn reload_all(&self, force: bool) -> Result<String, ClientError> {
        self.send(if force { &Request::ForcedReloadAll } else { &Request::ReloadAll })
    }

    /// Begins a roll, or the evacuation of `servers`. The daemon closes the returned connection only when it stops.
    ///
    /// # Errors
    /// The daemon does not respond, or another such command is running.
    pub fn attend(&self, servers: &[Drained]) -> Result<UnixStream, ClientError> {
        let request = Request::Attend(servers.to_vec());
        let exchange = control_socket::request_and_stay(&self.socket, &request.to_string(), self.timeout);
        let (response, connection) = exchange.map_err(|e| self.error(e, self.timeout))?;
        self.decode(&request, &response).map(|_| connection)
    }

    /// Returns true if `--reset-after` is in effect.
    ///
    /// # Errors
    /// The daemon does not respond.
    pub fn resets_connections(&self) -> Result<bool, ClientError> {
        self.read_json(&Request::Resets)
    }

    fn decode(&self, request: &Request, response: &str) -> Result<String, ClientError> {
        if !response.contains('\n') {
            return Err(ClientError::Exited(self.socket.clone()));
        }
        decode_response(request, response)
    }

    fn error(&self, e: io::Error, timeout: Duration) -> ClientError {
        let path = self.socket.clone();
        match e.kind() {
            ErrorKind::NotFound | ErrorKind::ConnectionRefused => ClientError::NotRunning(path),
            ErrorKind::TimedOut => ClientError::TimedOut(path, timeout),
            ErrorKind::PermissionDenied => ClientError::Inaccessible(path),
            _ => ClientError::Io(path, e),
        }
    }

    /// Returns the daemon's status.
    ///
    /// # Errors
    /// The daemon does not respond.
    pub fn status(&self) -> Result<Status, ClientError> {
        self.read_json(&Request::Status)
    }

    /// Returns the status with connection counts.
    ///
    /// # Errors
    /// The daemon does not respond.
    pub fn status_with_connections(&self) -> Result<Status, ClientError> {
        self.read_json(&Request::StatusWithConnections)
    }

    /// Returns what a roll needs to know about a real server.
    ///
    /// # Errors
    /// The daemon does not respond, does not know the server, or does not allow a roll.
    pub fn roll_state(&self, server: Drained) -> Result<RollState, ClientError> {
        self.read_json(&Request::RollState(server))
    }

    /// Returns how the address of a server is drained.
    ///
    /// # Errors
    /// The daemon does not respond.
    pub fn address_drain(&self, server: Drained) -> Result<AddressDrain, ClientError> {
        self.read_json(&Request::AddressDrain(server))
    }

    /// Returns the services in which no server has passed the checks that a reload has changed.
    ///
    /// # Errors
    /// The daemon does not respond.
    pub fn unproven_services(&self) -> Result<Vec<UnprovenService>, ClientError> {
        self.read_json(&Request::Unproven)
    }

    /// Returns what the other directors have confirmed, or `None` if the daemon does not share its drains.
    ///
    /// # Errors
    /// The daemon does not respond.
    pub fn confirmations(&self) -> Result<Option<Confirmations>, ClientError> {
        self.read_json(&Request::Confirmations)
    }

    fn read_json<T: DeserializeOwned>(&self, request: &Request) -> Result<T, ClientError> {
        serde_json::from_str(&self.send(request)?).map_err(|e| ClientError::Io(self.socket.clone(), e.into()))
    }

    /// Returns the IPVS table entries of a real server, including those that are missing because it is down.
    ///
    /// # Errors
    /// The daemon does not respond.
    pub fn entries(&self, server: Drained) -> Result<Vec<(ServiceKey, Endpoint)>, ClientError> {
        let mut entries = Vec::new();
        for line in self.send(&Request::Entries(server))?.lines() {
            if let Some(Op::DelServer(key, endpoint)) = rule_line(line) {
                entries.push((key, endpoint));
            }
        }
        Ok(entries)
    }
}

/// Encodes the daemon's response from a body or an error message.
pub fn encode_response(result: Result<String, impl std::fmt::Display>) -> String {
    match result {
        Ok(body) => format!("{SUCCESS}{body}"),
        Err(why) => format!("{why}\n"),
    }
}

fn decode_response(request: &Request, response: &str) -> Result<String, ClientError> {
    if let Some(body) = response.strip_prefix(SUCCESS) {
        return Ok(body.to_owned());
    }
    // The whole message must match, because the error of a reload may quote any text from the configuration.
    let message = response.trim_end();
    if message == RequestError::UnknownCommand(request.to_string()).to_string() {
        return Err(ClientError::Unsupported);
    }
    Err(ClientError::Rejected(message.to_owned()))
}

//! The virtual servers of a plan, with the health of their real servers.
//!
//! A plan requests them only from a daemon of its own version.

use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

use crate::paths::{Mark, Method, Transport};

/// The response of `tcpcheck watch` to [`Request::Services`](crate::tcpcheck::Request::Services).
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct RunningServices {
    /// The virtual servers, in configuration order.
    pub services: Vec<Service>,
    /// The drains, in the format of `--drain-file`.
    pub drains: String,
    /// Those of the drains that belong to a roll, which outlast a reload of that file.
    pub drains_of_rolls: String,
}

/// A virtual server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Service {
    /// The [`ServiceName`](crate::tcpcheck::ServiceName).
    pub name: String,
    /// The VIPs with their ports. A group may have several.
    pub addresses: Vec<SocketAddr>,
    /// True if it has a firewall mark, and so may serve any address.
    pub has_mark: bool,
    /// True if its protocol is TCP.
    pub is_tcp: bool,
    /// Its protocol.
    pub protocol: Transport,
    /// Its firewall marks.
    pub marks: Vec<Mark>,
    /// The name of its scheduler.
    pub scheduler: String,
    /// True if its scheduler refuses the clients of a server whose weight has dropped to 0.
    pub lacks_fallback: bool,
    /// Its sorry server.
    pub sorry_server: Option<(SocketAddr, Method)>,
    /// The real servers, in configuration order.
    pub servers: Vec<Server>,
}

/// A real server within one virtual server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Server {
    /// The configured address and port.
    pub address: SocketAddr,
    /// The configured weight.
    pub weight: u32,
    /// True if it is reached by direct routing, and so must have the VIP.
    pub is_direct: bool,
    /// Its forwarding method.
    pub method: Method,
    /// True if it is drained.
    pub is_drained: bool,
    /// True if it is down, but stays in the table. Only a running server can be kept.
    pub is_kept: bool,
    /// True if one of its running checks has timed out lately.
    pub has_timeouts: bool,
    /// True if it is down, and went down lately.
    pub has_just_failed: bool,
    /// Its established connections. Only the running servers of a plan with changes have this count.
    pub connections: u32,
    /// True if its evacuation has finished. Only the servers that have the count above report this.
    pub is_evacuated: bool,
    /// The combined result of its checks.
    pub health: Health,
    /// Its checks, ordered by digest.
    pub checks: Vec<Check>,
}

impl Server {
    /// Returns true if the server gets clients while it is up.
    pub fn is_wanted(&self) -> bool {
        self.weight > 0 && !self.is_drained
    }

    /// Returns true if both servers have checks with the same parameters.
    pub fn has_same_checks(&self, other: &Self) -> bool {
        self.checks.iter().map(|check| check.digest).eq(other.checks.iter().map(|check| check.digest))
    }
}

/// A health check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Check {
    /// A description of the check, such as `connect to 10.0.0.1:80`.
    pub what: String,
    /// A hash of all its parameters, which differs between releases.
    pub digest: u64,
    /// True if it tests only that the server accepts a TCP connection.
    pub only_connects: bool,
    /// Its result.
    pub health: Health,
}

/// The result of one check, or of all checks of a server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Health {
    /// It passes.
    Passes,
    /// It gets no response in time, with this error.
    TimesOut(String),
    /// It fails with any other error.
    Fails(String),
    /// It was not run, for this reason.
    Untested(String),
}

impl Health {
    /// Returns the error of a failure or a timeout.
    pub fn error(&self) -> Option<&str> {
        match self {
            Self::TimesOut(error) | Self::Fails(error) => Some(error),
            Self::Passes | Self::Untested(_) => None,
        }
    }
}

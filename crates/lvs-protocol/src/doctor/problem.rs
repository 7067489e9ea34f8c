//! One finding of a diagnosis or comparison.

use std::fmt;
use std::net::{IpAddr, SocketAddr};

use lvs_core::addr::Endpoint;
use serde::{Deserialize, Serialize};

use super::Code;

/// The severity of a problem. The variants are ordered worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    /// Clients fail now.
    Critical,
    /// Redundancy or capacity is reduced, or clients will fail later.
    Warning,
    /// The check could not run.
    Unknown,
    /// A planned state, such as a drain, or a suspicion that no observation confirms.
    Note,
    /// Harmless by itself; reported only if it explains another problem.
    Hint,
}

/// A problem, a note, or a check that could not run.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Problem {
    /// The kind of problem.
    pub code: Code,
    /// How serious it is.
    pub severity: Severity,
    /// What it is about.
    pub subject: Subject,
    /// What was observed.
    pub cause: String,
    /// What it means for clients.
    pub effect: String,
    /// The command or edit that repairs it.
    pub fix: String,
    /// The code of the problem that explains this one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub symptom_of: Option<Code>,
    /// The affected services, if the subject is a real server.
    #[serde(skip)]
    pub scope: Scope,
}

/// Which of a real server's services its problem affects.
#[derive(Clone, Debug, Default)]
pub enum Scope {
    /// Every service.
    #[default]
    All,
    /// Those on this VIP.
    Vip(IpAddr),
    /// The one with this name.
    Service(String),
}

/// What a problem is about. In JSON it is a string.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Subject {
    /// A VIP or a host.
    Address(IpAddr),
    /// A TCP service or a real server.
    Endpoint(SocketAddr),
    /// Anything else, such as an instance, a daemon or a line of the configuration.
    Name(String),
}

impl Subject {
    /// Parses the text of `subject` as an address or endpoint, or else keeps it as a name.
    pub fn of(subject: impl fmt::Display) -> Self {
        let text = subject.to_string();
        match (text.parse(), text.parse()) {
            (Ok(addr), _) => Self::Address(addr),
            (_, Ok(endpoint)) => Self::Endpoint(endpoint),
            _ => Self::Name(text),
        }
    }

    /// Returns true if this is the real server `server`, whose port is 0 in a service for all ports or for a firewall mark.
    pub fn is_server(&self, server: Endpoint) -> bool {
        match self {
            Self::Address(addr) => *addr == server.addr,
            Self::Endpoint(at) => at.ip() == server.addr && [0, at.port()].contains(&server.port),
            Self::Name(_) => false,
        }
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

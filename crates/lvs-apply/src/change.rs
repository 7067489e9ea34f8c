//! One difference between what runs and what is planned, with its text.

use std::fmt;
use std::net::{IpAddr, SocketAddr};

use lvs_core::text::pluralize;
use lvs_protocol::paths::Method;
use lvs_protocol::plan::Difference;
use serde::ser::{Serialize, SerializeStruct, Serializer};

/// One difference. `verdicts::coverage` decides how each kind is tested.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Change {
    AddedVip(IpAddr),
    RemovedVip(IpAddr),
    AddedService {
        service: String,
        servers: usize,
    },
    RemovedService {
        service: String,
        servers: usize,
    },
    /// A group has other addresses or marks, and has lost those in `removed`.
    Addresses {
        service: String,
        removed: Vec<String>,
    },
    AddedServer {
        service: String,
        server: SocketAddr,
    },
    RemovedServer {
        service: String,
        server: SocketAddr,
    },
    Server {
        service: String,
        server: SocketAddr,
        details: Vec<ServerChange>,
    },
    /// An unsaved edit that the rules file undoes.
    DroppedEdit(String),
    /// A difference that a daemon's plan has found.
    Setting(Difference),
}

/// One difference in a server that stays.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum ServerChange {
    Weight {
        old: u32,
        new: u32,
    },
    Method {
        old: Method,
        new: Method,
    },
    Drained,
    Resumed,
    /// Both lists are empty if the checks differ only in settings that their descriptions omit.
    Checks {
        removed: Vec<String>,
        added: Vec<String>,
    },
}

#[derive(Clone, Copy, serde::Serialize)]
#[serde(rename_all = "lowercase")]
enum Kind {
    Added,
    Removed,
    Changed,
}

impl Change {
    fn describe(&self) -> (Kind, String) {
        match self {
            Self::AddedVip(vip) => (Kind::Added, format!("VIP {vip}")),
            Self::RemovedVip(vip) => (Kind::Removed, format!("VIP {vip}")),
            Self::AddedService { service, servers } => (Kind::Added, describe_service(service, *servers)),
            Self::RemovedService { service, servers } => (Kind::Removed, describe_service(service, *servers)),
            Self::Addresses { service, .. } => (Kind::Changed, format!("addresses of {service}")),
            Self::AddedServer { service, server } => (Kind::Added, format!("server {server} of {service}")),
            Self::RemovedServer { service, server } => {
                (Kind::Removed, format!("server {server} of {service}"))
            }
            Self::Server { service, server, details } => {
                let details: Vec<_> = details.iter().map(ToString::to_string).collect();
                (Kind::Changed, format!("server {server} of {service}: {}", details.join("; ")))
            }
            Self::DroppedEdit(rule) => (Kind::Removed, format!("unsaved edit {rule}")),
            Self::Setting(difference) => describe_difference(difference),
        }
    }
}

fn describe_service(name: &str, servers: usize) -> String {
    format!("service {name} with {}", pluralize(servers, "real server"))
}

fn describe_difference(difference: &Difference) -> (Kind, String) {
    let text = match difference {
        Difference::AddedSync => return (Kind::Added, "connection sync".to_owned()),
        Difference::RemovedSync => return (Kind::Removed, "connection sync".to_owned()),
        Difference::AddedInstance(name) => return (Kind::Added, format!("instance {name}")),
        Difference::RemovedInstance(name) => return (Kind::Removed, format!("instance {name}")),
        Difference::Named { subject, setting, old, new } => format!("{subject}: {setting} {old} to {new}"),
        Difference::Option { name, old, new, services: Some(count @ 2..) } => {
            format!("{name} {old} to {new}, for all {count} services")
        }
        Difference::Option { name, old, new, .. } => format!("{name} {old} to {new}"),
        Difference::Other(subject) => format!("other settings of {subject}"),
        Difference::MovedVip { vip, from, to } => format!("VIP {vip}: instance {from} to {to}"),
        Difference::LosesMaster { instance, .. } => {
            format!("instance {instance}: the advertisements that it accepts")
        }
        Difference::TakesSource { instance, .. } => format!("instance {instance}: its source address"),
    };
    (Kind::Changed, text)
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (kind, text) = self.describe();
        let sign = match kind {
            Kind::Added => '+',
            Kind::Removed => '-',
            Kind::Changed => '~',
        };
        write!(f, "{sign} {text}")
    }
}

impl Serialize for Change {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let (kind, text) = self.describe();
        let mut object = serializer.serialize_struct("Change", 2)?;
        object.serialize_field("kind", &kind)?;
        object.serialize_field("text", &text)?;
        object.end()
    }
}

impl fmt::Display for ServerChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Weight { old, new } => write!(f, "weight {old} to {new}"),
            Self::Method { old, new } => write!(f, "forwarding method {old} to {new}"),
            Self::Drained => f.write_str("drained"),
            Self::Resumed => f.write_str("resumed"),
            Self::Checks { removed, added } => match (removed.as_slice(), added.as_slice()) {
                ([], []) => f.write_str("settings of its checks"),
                (_, []) => write!(f, "removed check: {}", removed.join(", ")),
                ([], _) => write!(f, "added check: {}", added.join(", ")),
                _ => write!(f, "changed check: {}", added.join(", ")),
            },
        }
    }
}

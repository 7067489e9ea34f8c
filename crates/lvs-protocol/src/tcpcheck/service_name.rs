//! The names of virtual servers in statuses, logs and metrics.

use std::fmt;

use lvs_core::addr::Family;
use lvs_core::conf::model::{Target, VirtualServer};
use lvs_core::ipvs::table::{Protocol, ServiceKey};

/// The unique name of a virtual server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ServiceName<'a> {
    /// One IPVS service: `192.168.15.111:443`, `192.168.15.111:53/udp`, `fwmark 7` or `fwmark 7 IPv6`.
    Single(ServiceKey),
    /// A `virtual_server_group`: `group web` or `group dns/udp`.
    Group(&'a str, Protocol),
}

impl<'a> ServiceName<'a> {
    /// Returns the name of a configured virtual server.
    pub fn of(vs: &'a VirtualServer) -> Self {
        match &*vs.target {
            Target::Addr(vip) => Self::Single(ServiceKey::Addr { protocol: *vs.protocol, vip: *vip }),
            Target::Mark(mark) => Self::Single(ServiceKey::Mark { mark: *mark, family: vs.family }),
            Target::Group(group) => Self::Group(group, *vs.protocol),
        }
    }

    /// Returns the IPVS service that has this name, or `None` for a group.
    pub fn parse_key(name: &str) -> Option<ServiceKey> {
        if let Some(mark) = name.strip_prefix("fwmark ") {
            let (mark, family) =
                mark.strip_suffix(" IPv6").map_or((mark, Family::Inet), |mark| (mark, Family::Inet6));
            return Some(ServiceKey::Mark { mark: mark.parse().ok()?, family });
        }
        let (vip, protocol) = match name.split_once('/') {
            None => (name, Protocol::Tcp),
            Some((vip, "udp")) => (vip, Protocol::Udp),
            Some((vip, "sctp")) => (vip, Protocol::Sctp),
            Some(_) => return None,
        };
        Some(ServiceKey::Addr { protocol, vip: vip.parse().ok()? })
    }
}

impl fmt::Display for ServiceName<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let suffix = |protocol| match protocol {
            Protocol::Tcp => String::new(),
            other => format!("/{other}").to_lowercase(),
        };
        match *self {
            Self::Single(ServiceKey::Addr { protocol, vip }) => write!(f, "{vip}{}", suffix(protocol)),
            Self::Single(ServiceKey::Mark { mark, family: Family::Inet }) => write!(f, "fwmark {mark}"),
            Self::Single(ServiceKey::Mark { mark, family: Family::Inet6 }) => write!(f, "fwmark {mark} IPv6"),
            Self::Group(group, protocol) => write!(f, "group {group}{}", suffix(protocol)),
        }
    }
}

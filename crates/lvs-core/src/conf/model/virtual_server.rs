//! `virtual_server`, `virtual_server_group` and `real_server`.

use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use super::{Check, Command};
use crate::addr::{Endpoint, Family};
use crate::conf::At;
use crate::ipvs::scheduler::{Hashing, Scheduler};
use crate::ipvs::table::{Forward, Protocol, ServiceFlags};

/// The traffic that a virtual server matches.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Target {
    /// An address and port; port 0 is every port.
    Addr(Endpoint),
    /// A firewall mark.
    Mark(u32),
    /// A `virtual_server_group`, by name; it exists in [`super::Config::server_groups`].
    Group(String),
}

/// Formats the target as `192.168.15.111:443`, `fwmark 7` or `group web`.
impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Addr(endpoint) => endpoint.fmt(f),
            Self::Mark(mark) => write!(f, "fwmark {mark}"),
            Self::Group(name) => write!(f, "group {name}"),
        }
    }
}

/// A line of a `virtual_server_group`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum GroupEntry {
    /// `A[-B] [PORT]`: an inclusive address range. For a single address, `first` equals `last`. Port 0 means every
    /// port.
    Range {
        /// The first address.
        first: IpAddr,
        /// The last address.
        last: IpAddr,
        /// The port.
        port: u16,
    },
    /// `fwmark N [inet|inet6]`: a firewall mark.
    Mark {
        /// The mark.
        mark: u32,
        /// The configured address family, or `None` to use that of the real servers.
        family: Option<Family>,
    },
}

impl GroupEntry {
    /// Returns the number of IPVS services that this entry creates.
    pub(crate) fn services(&self) -> usize {
        let count = match *self {
            Self::Range { first: IpAddr::V4(a), last: IpAddr::V4(b), .. } => {
                u128::from(u32::from(b).abs_diff(u32::from(a)))
            }
            Self::Range { first: IpAddr::V6(a), last: IpAddr::V6(b), .. } => u128::from(b).abs_diff(a.into()),
            _ => 0,
        };
        usize::try_from(count).map_or(usize::MAX, |n| n.saturating_add(1))
    }

    /// Returns every address of a range. The iterator is empty for a mark and for a range that mixes address families.
    pub fn addresses(&self) -> Box<dyn Iterator<Item = IpAddr>> {
        match *self {
            Self::Range { first: IpAddr::V4(a), last: IpAddr::V4(b), .. } => {
                Box::new((u32::from(a)..=u32::from(b)).map(|n| IpAddr::V4(n.into())))
            }
            Self::Range { first: IpAddr::V6(a), last: IpAddr::V6(b), .. } => {
                Box::new((u128::from(a)..=u128::from(b)).map(|n| IpAddr::V6(n.into())))
            }
            _ => Box::new(std::iter::empty()),
        }
    }
}

/// A `virtual_server_group` block: addresses and marks that share real servers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServerGroup {
    /// The name of the group.
    pub name: At<String>,
    /// The group's address ranges and marks.
    pub entries: Vec<At<GroupEntry>>,
}

/// A `sorry_server`: the fallback server that is used while the quorum is lost.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sorry {
    /// The server's address and port. The port defaults to the virtual server's, and always equals it with DR or TUN.
    pub endpoint: At<Endpoint>,
    /// `sorry_server_lvs_method`: the forwarding method (default: the virtual server's).
    pub forward: At<Forward>,
    /// `sorry_server_inhibit`: weight 0 instead of removal while it is not needed.
    pub inhibit: At<bool>,
}

/// A `virtual_server` block: a load-balanced service and its real servers.
#[derive(Clone, Debug, PartialEq)]
pub struct VirtualServer {
    /// The address, firewall mark or group that the service matches.
    pub target: At<Target>,
    /// The address family of the service, taken from its address or the first address of its group. Without an address
    /// it is [`Self::mark_family`].
    pub family: Family,
    /// The address family for firewall marks that specify none: `ip_family`, or else that of the real servers.
    pub mark_family: Family,
    /// `protocol` (default UDP, as in keepalived). Unused for a firewall mark.
    pub protocol: At<Protocol>,
    /// `delay_loop`: the default interval between health checks (default 60 s).
    pub delay_loop: At<Duration>,
    /// `lb_algo`: the kernel's name of the scheduler (default `wlc`).
    pub scheduler: At<String>,
    /// `ops` and the schedulers' flags.
    pub flags: At<ServiceFlags>,
    /// `lb_kind`: the default forwarding method of the real servers (default NAT).
    pub forward: At<Forward>,
    /// `persistence_timeout` in seconds, or `None` if persistence is off.
    pub persistence: Option<At<u32>>,
    /// `persistence_granularity`: for IPv4 the netmask in host byte order, for IPv6 the prefix length.
    pub granularity: At<u32>,
    /// `persistence_engine`, such as `sip`.
    pub engine: Option<At<String>>,
    /// `sorry_server`: the fallback server that is used while the quorum is lost.
    pub sorry: Option<Sorry>,
    /// `alpha`: real servers count as down until their first successful health check.
    pub alpha: At<bool>,
    /// `omega`: also run `notify_down` and `quorum_down` at a shutdown that clears the table.
    pub omega: At<bool>,
    /// `quorum`: the minimum total weight of healthy real servers (default 1). Capped at the total configured weight.
    pub quorum: At<u32>,
    /// `hysteresis`: the margin around `quorum` for gaining and losing it (default 0).
    pub hysteresis: At<u32>,
    /// `quorum_up`: run when the quorum is gained.
    pub quorum_up: Option<Command>,
    /// `quorum_down`: run when the quorum is lost.
    pub quorum_down: Option<Command>,
    /// `smtp_alert`. [`super::Mail::alerts_on_quorum`] resolves the default for `None`.
    pub mail: Option<At<bool>>,
    /// `ha_suspend`: suspend health checks while the VIP is not on this host.
    pub ha_suspend: At<bool>,
    /// `virtualhost`: the default `Host` header of HTTP checks.
    pub virtualhost: Option<At<String>>,
    /// The real servers, in configuration order.
    pub real_servers: Vec<RealServer>,
}

impl VirtualServer {
    /// Frees the checks of all real servers, which are most of a large configuration.
    pub fn drop_checks(&mut self) {
        self.real_servers.iter_mut().for_each(|server| server.checks = Vec::new());
    }
}

/// A `real_server` block: one backend of a virtual server.
#[derive(Clone, Debug, PartialEq)]
pub struct RealServer {
    /// The address and port in the IPVS table. The port is the virtual server's if none is configured, and always with
    /// DR or TUN, which do not translate ports. It is 0 if the virtual server's port is 0.
    pub endpoint: At<Endpoint>,
    /// The configured port, or else the virtual server's. Health checks connect to it by default.
    pub written_port: u16,
    /// `weight`, 0 to 2147483647 (default 1).
    pub weight: At<u32>,
    /// `lvs_method`: the forwarding method (default: the virtual server's `lb_kind`).
    pub forward: At<Forward>,
    /// `uthreshold`: the connection count above which the server gets no new connections, or 0 for no limit.
    pub upper: At<u32>,
    /// `lthreshold`: the connection count below which the server gets new connections again.
    pub lower: At<u32>,
    /// `inhibit_on_failure`: set a failed server's weight to 0 instead of removing it (default: the virtual server's).
    pub inhibit_on_failure: At<bool>,
    /// `alpha`: the server counts as down until its first successful check (default: the virtual server's).
    pub alpha: At<bool>,
    /// `notify_up`: run when the server comes up. Boxed to save memory, since few servers have one.
    pub notify_up: Option<Box<Command>>,
    /// `notify_down`: run when the server goes down.
    pub notify_down: Option<Box<Command>>,
    /// `smtp_alert`. [`super::Mail::alerts_on_server`] resolves the default for `None`.
    pub mail: Option<At<bool>>,
    /// The health checks, all of which must pass. A server without any always stays in the IPVS table.
    pub checks: Vec<Check>,
}

/// The identity of a virtual server, independent of the contents of its group. A firewall mark has no protocol.
pub type ServiceId = (Target, Option<Protocol>, Family);

impl VirtualServer {
    /// Returns the key that identifies this virtual server within a configuration and across reloads.
    pub fn id(&self) -> ServiceId {
        let protocol = (!matches!(*self.target, Target::Mark(_))).then_some(*self.protocol);
        (self.target.value.clone(), protocol, self.family)
    }

    /// Returns true if the scheduler uses consistent hashing, which depends on the order of the real servers and on
    /// their last weights.
    pub fn is_consistent(&self) -> bool {
        Scheduler::named(&self.scheduler).is_some_and(|s| s.hashing == Some(Hashing::Consistent))
    }

    /// Returns the quorum commands, followed by the notify commands of the real servers.
    pub fn notifiers(&self) -> impl Iterator<Item = &Command> {
        let own = [&self.quorum_up, &self.quorum_down].into_iter().flatten();
        let servers = self.real_servers.iter().flat_map(|s| [&s.notify_up, &s.notify_down]);
        own.chain(servers.flatten().map(AsRef::as_ref))
    }
}

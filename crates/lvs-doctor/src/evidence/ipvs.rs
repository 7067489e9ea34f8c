//! What is known about IPVS: its table, its settings and its connections.

use std::collections::BTreeSet;
use std::net::IpAddr;

use lvs_core::addr::{Endpoint, Family};
use lvs_core::ipvs::Stats;
use lvs_core::ipvs::table::{Protocol, ServiceKey};
use lvs_protocol::doctor::Code;
use lvs_protocol::findings::Setting;
use lvs_protocol::tcpcheck::ServiceName;
use serde::Deserialize;

use super::Observed;
use crate::observe::connections::Entry;
use crate::observe::hash_order::HashOrder;

/// A completed connection is evidence for this many seconds.
pub(crate) const MAX_SUCCESS_AGE: u64 = 10;
/// The kernel's fixed timeout, in seconds.
const TIME_WAIT_TIMEOUT: u64 = 120;

#[derive(Debug, Default)]
pub(crate) struct Ipvs {
    /// True if IPVS is needed, but is neither in the kernel nor among the modules that this host can load.
    pub is_missing: bool,
    pub table: Observed<Table>,
    pub hash_order: Observed<HashOrder>,
    pub settings: Observed<Vec<Setting<Code>>>,
    /// True if `tcpcheck watch --reset-after` turns the sysctls that move clients on whenever they are needed.
    pub has_reset_after: bool,
    /// True if `net.ipv4.vs.conntrack` is on.
    pub keeps_conntrack: bool,
    /// Samples of the connection table, from before and after the probes.
    pub earlier_connections: Observed<Vec<Entry>>,
    pub connections: Observed<Vec<Entry>>,
}

impl Ipvs {
    pub(crate) fn services(&self) -> &[TableService] {
        self.table.get().map_or(&[], |table| &table.services)
    }

    pub(crate) fn timeouts(&self) -> Timeouts {
        self.table.get().map(|table| table.timeouts).unwrap_or_default()
    }

    /// Returns the seconds since the last packet of a TCP connection that is past its handshake.
    pub(crate) fn success_age(&self, entry: &Entry) -> Option<u64> {
        let timeout = match entry.state.as_str() {
            "ESTABLISHED" => self.timeouts().tcp,
            "FIN_WAIT" => self.timeouts().tcp_fin,
            "TIME_WAIT" => TIME_WAIT_TIMEOUT,
            _ => return None,
        };
        timeout.checked_sub(entry.expires)
    }

    /// Returns true if an entry proves that a client is served. A client that gives up its handshake also leaves TIME_WAIT.
    pub(crate) fn is_recent_success(&self, entry: &Entry) -> bool {
        entry.state != "TIME_WAIT" && self.success_age(entry).is_some_and(|age| age <= MAX_SUCCESS_AGE)
    }

    /// Returns the destinations that had half-open connections before the probes, and no recent complete one.
    pub(crate) fn stalled_destinations(&self) -> Vec<Endpoint> {
        let (mut half_open, mut served) = (BTreeSet::new(), BTreeSet::new());
        for entry in self.earlier_connections.items() {
            if entry.state == "SYN_RECV" {
                half_open.insert(entry.vip);
            } else if self.is_recent_success(entry) {
                served.insert(entry.vip);
            }
        }
        half_open.difference(&served).copied().collect()
    }

    pub(crate) fn setting(&self, name: &Code) -> Option<i64> {
        Some(self.settings.items().iter().find(|setting| setting.name == *name)?.value.into())
    }
}

/// The JSON output of `ipvsctl list`.
#[derive(Debug, Default, Deserialize)]
pub(crate) struct Table {
    pub daemons: Vec<serde::de::IgnoredAny>,
    pub services: Vec<TableService>,
    pub timeouts: Timeouts,
}

/// The timeouts of connections, in seconds.
#[derive(Clone, Copy, Debug, Default, Deserialize)]
pub(crate) struct Timeouts {
    pub tcp: u64,
    pub tcp_fin: u64,
    pub udp: u64,
}

#[derive(Debug, Deserialize)]
pub(crate) struct TableService {
    pub protocol: Option<String>,
    pub address: Option<IpAddr>,
    pub port: Option<u16>,
    pub mark: Option<u32>,
    pub family: Option<String>,
    #[serde(default)]
    pub scheduler: String,
    /// For `sh` and `mh`, the first is the fallback flag and the second is the port flag.
    #[serde(default)]
    pub scheduler_flags: [bool; 3],
    pub persistence: Option<serde::de::IgnoredAny>,
    pub servers: Vec<TableServer>,
    #[serde(default)]
    pub stats: Stats,
}

impl TableService {
    pub(crate) fn name(&self) -> String {
        let family = if self.is_ipv6() { Family::Inet6 } else { Family::Inet };
        let key = match self.endpoint() {
            Some(vip) => ServiceKey::Addr { protocol: self.protocol(), vip },
            None => ServiceKey::Mark { mark: self.mark.unwrap_or(0), family },
        };
        ServiceName::Single(key).to_string()
    }

    pub(crate) fn endpoint(&self) -> Option<Endpoint> {
        Some(Endpoint::new(self.address?, self.port?))
    }

    pub(crate) fn is_ipv6(&self) -> bool {
        self.family.as_deref() == Some("inet6")
    }

    /// A firewall mark counts as TCP.
    pub(crate) fn protocol(&self) -> Protocol {
        match self.protocol.as_deref() {
            Some("udp") => Protocol::Udp,
            Some("sctp") => Protocol::Sctp,
            _ => Protocol::Tcp,
        }
    }

    /// Returns the real server of a connection, if it is still in the table.
    pub(crate) fn server_of(&self, entry: &Entry) -> Option<&TableServer> {
        self.servers.iter().find(|server| server.has(entry))
    }

    pub(crate) fn covers(&self, entry: &Entry) -> bool {
        self.address == Some(entry.vip.addr)
            && self.protocol.as_ref() == Some(&entry.protocol)
            && self.port.is_some_and(|port| port == 0 || port == entry.vip.port)
    }
}

#[derive(Debug, Deserialize)]
pub(crate) struct TableServer {
    pub address: IpAddr,
    pub port: u16,
    pub forward: String,
    pub weight: u32,
    pub upper_threshold: u64,
    pub active_connections: u64,
    pub inactive_connections: u64,
    #[serde(default)]
    pub stats: Stats,
}

impl TableServer {
    pub(crate) fn is_nat(&self) -> bool {
        self.forward == "masq"
    }

    pub(crate) fn has(&self, entry: &Entry) -> bool {
        self.address == entry.server.addr
            && (!self.is_nat() || self.port == 0 || self.port == entry.server.port)
    }

    pub(crate) fn connections(&self) -> u64 {
        self.active_connections + self.inactive_connections
    }

    pub(crate) fn endpoint(&self) -> Endpoint {
        Endpoint::new(self.address, self.port)
    }
}

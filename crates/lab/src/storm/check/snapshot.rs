//! The observed state of one director.

use std::collections::BTreeSet;
use std::fmt;
use std::net::IpAddr;

use lvs_core::addr::{Mac, Prefix};
use lvs_core::ipvs::plan::DaemonRole;
use lvs_core::ipvs::table::Table;
use serde::Deserialize;

use crate::storm::plan::{Director, Instance, Settings};

#[derive(Clone, Debug)]
pub(crate) struct Snapshot {
    pub(crate) director: Director,
    /// From `vrrpd status`. `None` if vrrpd did not answer.
    pub(crate) instances: Option<Vec<InstanceStatus>>,
    /// From `vrrpd status`, with a running table.
    pub(crate) other_directors: Vec<DirectorStatus>,
    /// The lines of `ipvsctl -Sn`, with a running table.
    pub(crate) running_table: BTreeSet<String>,
    /// From `tcpcheck status`. `None` if tcpcheck did not answer.
    pub(crate) services: Option<Vec<ServiceStatus>>,
    /// All addresses, each with the name of its interface.
    pub(crate) addresses: Vec<(String, Prefix)>,
    /// The name and MAC address of each macvlan interface.
    pub(crate) vmacs: Vec<(String, Mac)>,
    /// The destinations of the IPv4 routes that have a gateway.
    pub(crate) routes: Vec<Prefix>,
    /// The policy rules of both families, without the kernel's default rules.
    pub(crate) rules: Vec<Rule>,
    pub(crate) table: Table,
    pub(crate) sync_daemons: Vec<DaemonRole>,
    pub(crate) in_sync_multicast_group: bool,
    /// The sysctl `net.ipv4.vs.conn_reuse_mode`. `None` without IPVS.
    pub(crate) conn_reuse_mode: Option<i32>,
}

#[derive(Clone, Debug, Deserialize)]
pub(crate) struct InstanceStatus {
    pub(crate) name: String,
    pub(crate) state: String,
    /// Seconds since the last state change.
    pub(crate) age: f64,
    pub(crate) priority: u8,
    /// Addresses that vrrpd failed to set.
    pub(crate) unset: Vec<String>,
    pub(crate) peers: Vec<PeerStatus>,
}

#[derive(Clone, Debug, Deserialize)]
pub(crate) struct PeerStatus {
    /// Seconds since the peer's last advertisement.
    pub(crate) age: f64,
}

#[derive(Clone, Debug, Deserialize)]
pub(crate) struct DirectorStatus {
    pub(crate) address: IpAddr,
    pub(crate) state: String,
    pub(crate) differences: Vec<String>,
}

#[derive(Clone, Debug, Deserialize)]
pub(crate) struct ServiceStatus {
    pub(crate) name: String,
    pub(crate) servers: Vec<ServerStatus>,
    pub(crate) quorum: bool,
    pub(crate) sorry: bool,
}

#[derive(Clone, Debug, Deserialize)]
pub(crate) struct ServerStatus {
    pub(crate) address: String,
    pub(crate) up: bool,
    pub(crate) drained: bool,
    pub(crate) weight: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Rule {
    pub(crate) priority: u32,
    pub(crate) source: Option<Prefix>,
}

impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.source {
            Some(source) => write!(f, "rule {} from {source}", self.priority),
            None => write!(f, "rule {}", self.priority),
        }
    }
}

impl Snapshot {
    /// Returns the snapshot of a host on which nothing runs and nothing is configured.
    pub(crate) fn empty(director: Director) -> Self {
        Self {
            director,
            instances: None,
            other_directors: Vec::new(),
            running_table: BTreeSet::new(),
            services: None,
            addresses: Vec::new(),
            vmacs: Vec::new(),
            routes: Vec::new(),
            rules: Vec::new(),
            table: Table::default(),
            sync_daemons: Vec::new(),
            in_sync_multicast_group: false,
            conn_reuse_mode: None,
        }
    }

    pub(super) fn routes_and_rules(&self) -> Vec<String> {
        let routes = self.routes.iter().map(|route| format!("route {route}"));
        routes.chain(self.rules.iter().map(Rule::to_string)).collect()
    }

    pub(super) fn instance(&self, settings: &Settings, instance: Instance) -> Option<&InstanceStatus> {
        let name = settings.instance_name(instance);
        self.instances.iter().flatten().find(|status| status.name == name)
    }

    /// keepalived has no status socket, so it counts as master if it has the VIP.
    pub(super) fn is_master(&self, settings: &Settings, instance: Instance) -> bool {
        if settings.runs_keepalived(self.director) {
            return !self.placements(instance.vip()).is_empty();
        }
        self.instance(settings, instance).is_some_and(|status| status.state == "MASTER")
    }

    /// Returns the interface and prefix length of each copy of a VIP, except the one that a real server has on `lo`.
    pub(super) fn placements(&self, vip: IpAddr) -> Vec<(&str, u8)> {
        let copies =
            self.addresses.iter().filter(|(interface, prefix)| prefix.addr == vip && interface != "lo");
        copies.map(|(interface, prefix)| (interface.as_str(), prefix.len)).collect()
    }
}

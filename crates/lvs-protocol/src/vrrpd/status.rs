//! The JSON of `vrrpd status`.

use std::collections::BTreeMap;
use std::net::IpAddr;

use lvs_core::runtime::loaded_config::LoadedConfig;
use lvs_core::runtime::notify::NotifyStatus;
use serde::{Deserialize, Serialize};

use super::{ConnectionSync, HandoverStatus, OtherDirector, Tracker, TrackerKind};
use crate::safeguards::Safeguard;
use crate::shared_drains::DrainPeer;

string_enum! {
    /// The state of a VRRP instance or a sync group.
    State {
        /// The router has not started (Initialize in the RFC).
        Init = "INIT",
        /// The router monitors the master's advertisements and takes over if they stop.
        Backup = "BACKUP",
        /// The router holds the VIPs and sends advertisements (Active in RFC 9568).
        Master = "MASTER",
        /// A tracked object has failed, so the router takes no part in elections.
        Fault = "FAULT",
        /// The router has sent priority 0 and keeps the VIPs until a successor advertises.
        Leaving = "LEAVING",
        /// The router is in maintenance mode (`vrrpd release`) and takes no part in elections.
        Released = "RELEASED",
        /// The router has shut down.
        Stopped = "STOP",
        /// The members of a group are in different states.
        Mixed = "MIXED",
    }
}

/// The status of a running vrrpd, as printed by `vrrpd status --json`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Report {
    /// The program's version.
    pub version: String,
    /// The daemon's process ID.
    pub pid: u32,
    /// The time of the report, in Unix seconds.
    pub at: f64,
    /// True if the whole host is in maintenance, so that instances added later start released.
    pub host_released: bool,
    /// The configuration file, if the daemon has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub config: Option<LoadedConfig>,
    /// The checksum of the applied options, if they come from the options file. Only trusted clients get it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub options_checksum: Option<String>,
    /// The checksum of the options that a reload has found to need a restart. Only trusted clients get it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restart_checksum: Option<String>,
    /// The virtual routers, in the configuration's order.
    pub instances: Vec<Router>,
    /// With `--vip`, the state of each safeguard.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub safeguards: Vec<Safeguard>,
    /// The latest VIPs that reloads have removed from the configuration, and not added again.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub removed_vips: Vec<IpAddr>,
    /// The sync groups.
    pub groups: Vec<Group>,
    /// The state of connection sync; absent without `lvs_sync_daemon`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub connection_sync: Option<ConnectionSync>,
    /// The state of the connection handover; absent without load-balanced services.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub handover: Option<HandoverStatus>,
    /// The other directors, compared with this one; absent without `tcpcheck watch --rules`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub directors: Option<Vec<OtherDirector>>,
    /// The drains of the other live directors; absent without shared drains.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shared_drains: Option<Vec<DrainPeer>>,
    /// The notify scripts that have failed.
    #[serde(flatten)]
    pub notify: NotifyStatus,
}

impl Report {
    /// Describes how another director differs, such as `the drains (10.0.0.1 is drained only on 10.0.0.101)`.
    pub fn describe_differences(&self, director: &OtherDirector) -> String {
        let parts = director.describe_differences();
        let peer = self.shared_drains.iter().flatten().find(|peer| peer.address == director.address);
        let details = peer.map(DrainPeer::describe_differences).unwrap_or_default();
        if details.is_empty() { parts } else { format!("{parts} ({})", details.join("; ")) }
    }
}

/// The status of one VRRP instance.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Router {
    /// The instance's name.
    pub name: String,
    /// The VRRP state.
    pub state: State,
    /// The time of the last state change, in Unix seconds.
    pub since: f64,
    /// Seconds since the last state change.
    pub age: f64,
    /// The effective priority.
    pub priority: u8,
    /// The configured priority.
    pub base_priority: u8,
    /// How the effective priority is computed, with any faults: `137 = 100 + 7 (script chk) + 30 (interface e1)`.
    pub why: String,
    /// The kinds of the current faults.
    pub faults: Vec<TrackerKind>,
    /// The tracked interfaces, scripts, files and processes.
    pub tracked: Vec<Tracker>,
    /// The interface on which the instance runs.
    pub interface: String,
    /// The virtual router ID.
    pub vrid: u8,
    /// The version of the protocol, 2 or 3.
    pub protocol: u8,
    /// Seconds between advertisements.
    pub interval: f64,
    /// Seconds from becoming master to the second burst of gratuitous ARP.
    pub garp_delay: f64,
    /// The source address of the instance's advertisements.
    pub source: Option<IpAddr>,
    /// The address of the current master, if it is known.
    pub master: Option<IpAddr>,
    /// True while a backup is about to take over from a master with a lower priority.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub preempting: bool,
    /// The name of the instance's sync group.
    pub group: Option<String>,
    /// The VIPs, such as `192.168.15.111/32`.
    pub vips: Vec<String>,
    /// The VIPs with their interfaces and state.
    pub addresses: Vec<Address>,
    /// The VIPs that could not be set, with the reasons. They are retried every second.
    pub unset: Vec<String>,
    /// Routes and rules that could not be set, and why.
    pub unset_routes: Vec<String>,
    /// Address conflicts: other hosts that answer for the VIPs while this instance is master.
    pub rivals: Vec<AddressConflict>,
    /// A network problem other than an address conflict, such as a firewall that drops advertisements.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trouble: Option<String>,
    /// True if this backup receives the master's advertisements only as direct copies, and none by multicast.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub multicast_missing: bool,
    /// The state of `auth_hmac`, if it is configured.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub auth_hmac: Option<Signing>,
    /// The routers from which advertisements were accepted.
    pub peers: Vec<Peer>,
    /// The counters of packets and events.
    pub counters: Counters,
    /// The number of rejected packets by reason, including reasons with a count of 0.
    pub rejected: BTreeMap<String, u64>,
    /// The most recent state changes, oldest first.
    pub transitions: Vec<Transition>,
}

impl Router {
    /// Returns the counters that stay at zero in a healthy cluster. Other VRIDs on the same network are normal.
    pub fn error_counters(&self) -> impl Iterator<Item = (&str, u64)> {
        let rejected = self.rejected.iter().map(|(reason, count)| (reason.as_str(), *count));
        let others = [("other_vips", self.counters.other_vips), ("send_errors", self.counters.send_errors)];
        rejected.filter(|(reason, _)| *reason != "vrid").chain(others)
    }

    /// Returns the trackers that are down, cause a fault, or make this host the last choice.
    pub fn failed_trackers(&self) -> impl Iterator<Item = &Tracker> {
        self.tracked.iter().filter(|tracker| tracker.has_failed())
    }
}

/// The state of `auth_hmac`. It names keys only by their IDs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Signing {
    /// `enforce`, `permissive` or `receive-only`.
    pub mode: String,
    /// The ID of the key that signs.
    pub active_key: u8,
    /// The IDs of all accepted keys.
    pub key_ids: Vec<u8>,
    /// The number of accepted advertisements that `enforce` would have rejected as unsigned.
    pub unsigned_accepted: u64,
}

/// The status of one VIP.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Address {
    /// The address with its prefix length, such as `192.168.15.111/32`.
    pub address: String,
    /// The interface on which the VIP is configured.
    pub interface: String,
    /// The address label, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub label: Option<String>,
    /// True if advertisements list the VIP; false for `virtual_ipaddress_excluded`.
    pub advertised: bool,
    /// True if this host currently holds the VIP.
    pub set: bool,
}

/// An address conflict: another host answers for a VIP of a master.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AddressConflict {
    /// The VIP in conflict.
    pub address: IpAddr,
    /// The MAC address that the other host answers with.
    pub mac: String,
    /// An IP address of the other host, if one is known.
    pub host: Option<IpAddr>,
    /// The likely cause of the conflict and how to fix it.
    pub advice: String,
    /// The code of that cause: `silent`, `firewall`, `rejected`, `other_vrid`, `other_group` or `one_way`.
    pub cause: String,
}

/// A router from which advertisements were accepted.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Peer {
    /// The peer's source address.
    pub address: IpAddr,
    /// The priority in the peer's last advertisement.
    pub priority: u8,
    /// Seconds since the peer's last advertisement.
    pub age: f64,
    /// The number of advertisements accepted from the peer.
    pub adverts: u64,
    /// If the peer computes the VRRP checksum differently, the configuration change that would make ours match.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub checksum: Option<String>,
}

/// A state change of an instance.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Transition {
    /// The time of the change, in Unix seconds.
    pub at: f64,
    /// Seconds since the change.
    pub age: f64,
    /// The previous state.
    pub from: State,
    /// The new state.
    pub to: State,
    /// Why the state has changed.
    pub cause: String,
}

/// The status of a sync group.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Group {
    /// The group's name.
    pub name: String,
    /// The state of all members, or MIXED if they differ.
    pub state: State,
    /// The names of the member instances.
    pub members: Vec<String>,
}

/// The packet and event counters of one instance.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counters {
    /// Advertisements sent, including those with priority 0.
    pub sent: u64,
    /// Advertisements that could not be sent.
    pub send_errors: u64,
    /// Advertisements received and accepted.
    pub received: u64,
    /// Accepted advertisements with priority 0.
    pub received_zero: u64,
    /// Accepted advertisements whose address list differs from ours.
    pub other_vips: u64,
    /// Gratuitous ARP and neighbour advertisements sent.
    pub garps: u64,
    /// Transitions to the master state.
    pub became_master: u64,
    /// Addresses, routes and rules restored after someone else removed them.
    pub restored: u64,
    /// Transitions out of the master state.
    pub released_master: u64,
    /// Advertisements sent with priority 0.
    pub sent_zero: u64,
}

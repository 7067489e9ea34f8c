//! The data model of `vrrpd status --json`. Its serialized names are stable.

use std::collections::BTreeMap;
use std::net::IpAddr;

use lvs_core::conf::findings::report::pluralize;
use lvs_core::runtime::loaded_config::LoadedConfig;
use lvs_core::runtime::notify::NotifyStatus;
use lvs_core::time::Time;
use serde::{Deserialize, Serialize};

use crate::instance::Instance;
use crate::instance::stats::Counters;
use crate::report::handover::HandoverStatus;
use crate::report::{ConnectionSync, status_builder};
use crate::split_brain::ConflictState;
use crate::track::script_rules::Runs;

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
    #[serde(default)]
    pub host_released: bool,
    /// The configuration file, if the daemon has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub config: Option<LoadedConfig>,
    /// The virtual routers, in the configuration's order.
    pub instances: Vec<Router>,
    /// The sync groups.
    pub groups: Vec<Group>,
    /// The state of connection sync; absent without `lvs_sync_daemon`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub connection_sync: Option<ConnectionSync>,
    /// The state of the connection handover; absent without load-balanced services.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub handover: Option<HandoverStatus>,
    /// The notify scripts that have failed.
    #[serde(flatten)]
    pub notify: NotifyStatus,
}

/// The status of one VRRP instance.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Router {
    /// The instance's name.
    pub name: String,
    /// The VRRP state: INIT, BACKUP, MASTER, FAULT, LEAVING, RELEASED or STOP.
    pub state: String,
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
    pub faults: Vec<String>,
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
    #[serde(default)]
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
    #[serde(default)]
    pub addresses: Vec<Address>,
    /// The VIPs that could not be set, with the reasons. They are retried every second.
    #[serde(default)]
    pub unset: Vec<String>,
    /// Routes and rules that could not be set, and why.
    #[serde(default)]
    pub unset_routes: Vec<String>,
    /// Address conflicts: other hosts that answer for the VIPs while this instance is master.
    #[serde(default)]
    pub rivals: Vec<AddressConflict>,
    /// A network problem other than an address conflict, such as a firewall that drops advertisements.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trouble: Option<String>,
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

/// The status of one tracked interface, script, file or process.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Tracker {
    /// The kind of tracker, such as `interface`, `script`, `file`, `process` or `checks`.
    pub kind: String,
    /// The name of the tracked object.
    pub name: String,
    /// The tracker's state: `up`, `down`, `unknown`, `off`, or the number in a tracked file.
    #[serde(rename = "standing")]
    pub state: String,
    /// The effect on the instance: `none`, `fault`, `pending`, a signed weight, or `last` for the last choice.
    pub effect: String,
    /// The result of the last run, for a script.
    pub last_result: Option<String>,
    /// The exit status of that run; absent if the script did not exit by itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exit_status: Option<i32>,
    /// True if that run could not be started, or the script was rejected.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub not_started: bool,
    /// True if the tracker makes this host the last choice instead of causing a fault, because it has never passed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub never_passed: bool,
    /// The last time that a script went down; absent if it never has.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_failure: Option<ScriptFailure>,
}

/// The run that made a script count as failed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ScriptFailure {
    /// The seconds since that run.
    pub age: f64,
    /// Its result in words.
    pub result: String,
    /// Its exit status; absent if the script did not exit by itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exit_status: Option<i32>,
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
    #[serde(default)]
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
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Transition {
    /// The time of the change, in Unix seconds.
    pub at: f64,
    /// Seconds since the change.
    pub age: f64,
    /// The previous state.
    pub from: String,
    /// The new state.
    pub to: String,
    /// Why the state has changed.
    pub cause: String,
}

/// The status of a sync group.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Group {
    /// The group's name.
    pub name: String,
    /// The state of all members, or MIXED if they differ.
    pub state: String,
    /// The names of the member instances.
    pub members: Vec<String>,
}

/// The current time on the monotonic clock and on the wall clock.
#[derive(Clone, Copy, Debug)]
pub struct Moment {
    /// The monotonic clock.
    pub now: Time,
    /// The wall clock, in Unix seconds.
    pub unix: f64,
}

impl Moment {
    pub(super) fn age(self, then: Time) -> f64 {
        round(self.now.since(then).as_secs_f64())
    }

    pub(super) fn unix_at(self, then: Time) -> f64 {
        round(self.unix - self.now.since(then).as_secs_f64())
    }
}

/// Rounds to microseconds, which keeps the JSON short.
pub(super) fn round(seconds: f64) -> f64 {
    (seconds * 1e6).round() / 1e6
}

impl Report {
    /// Builds the status of these instances. `runs` describes a tracked script.
    pub fn new<'a>(
        instances: impl Iterator<Item = (&'a Instance, Option<&'a ConflictState>)>,
        runs: impl Fn(&str) -> Option<Runs>,
        moment: Moment,
    ) -> Self {
        let instances: Vec<Router> =
            instances.map(|(i, state)| status_builder::router(i, state, &runs, moment)).collect();
        Self {
            version: env!("CARGO_PKG_VERSION").to_owned(),
            pid: std::process::id(),
            at: round(moment.unix),
            host_released: false,
            config: None,
            groups: status_builder::groups(&instances),
            instances,
            connection_sync: None,
            handover: None,
            notify: NotifyStatus::default(),
        }
    }
}

/// Summarizes instance states for `systemctl status`: `2 instances: 1 BACKUP, 1 MASTER`.
pub fn summary<'a>(states: impl Iterator<Item = &'a str>) -> String {
    let mut counts = BTreeMap::new();
    for state in states {
        *counts.entry(state).or_insert(0_usize) += 1;
    }
    let total: usize = counts.values().sum();
    let parts: Vec<String> = counts.iter().map(|(state, n)| format!("{n} {state}")).collect();
    format!("{}: {}", pluralize(total, "instance"), parts.join(", "))
}

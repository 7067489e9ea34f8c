//! The parts of `vrrpd status --json` that the diagnosis reads. Fields that an older daemon lacks have defaults.

use std::collections::BTreeMap;
use std::net::IpAddr;

use serde::Deserialize;

use super::Daemon;

#[derive(Clone, Debug, Deserialize)]
pub(crate) struct VrrpStatus {
    pub instances: Vec<Instance>,
    pub connection_sync: Option<ConnectionSync>,
    pub handover: Option<Handover>,
    #[serde(flatten)]
    pub daemon: Daemon,
}

#[derive(Clone, Debug, Deserialize)]
pub(crate) struct ConnectionSync {
    pub state: String,
    pub interface: String,
    pub detail: String,
}

/// Whether a planned failover would keep the open connections.
#[derive(Clone, Debug, Deserialize)]
pub(crate) struct Handover {
    pub state: String,
    pub cause: Option<String>,
    pub detail: String,
    pub interface: Option<String>,
    pub group: Option<IpAddr>,
    pub port: Option<u16>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Instance {
    pub name: String,
    pub state: String,
    pub age: f64,
    pub interval: f64,
    pub interface: String,
    pub priority: u8,
    pub vrid: u8,
    pub protocol: u8,
    pub source: Option<IpAddr>,
    pub master: Option<IpAddr>,
    pub faults: Vec<String>,
    pub tracked: Vec<Tracker>,
    pub addresses: Vec<Vip>,
    pub unset: Vec<String>,
    pub unset_routes: Vec<String>,
    #[serde(rename = "rivals")]
    pub conflicts: Vec<Conflict>,
    pub trouble: Option<String>,
    pub peers: Vec<Peer>,
    pub counters: BTreeMap<String, u64>,
    pub rejected: BTreeMap<String, u64>,
    pub transitions: Vec<Transition>,
}

impl Instance {
    /// Returns the counters that stay at zero in a healthy cluster. Other VRIDs on the same network are normal.
    pub(crate) fn error_counters(&self) -> impl Iterator<Item = (&str, u64)> {
        let rejected = self.rejected.iter().filter(|(reason, _)| *reason != "vrid");
        let others =
            self.counters.iter().filter(|(name, _)| ["send_errors", "other_vips"].contains(&name.as_str()));
        rejected.chain(others).map(|(name, count)| (name.as_str(), *count))
    }

    pub(crate) fn failed_trackers(&self) -> impl Iterator<Item = &Tracker> {
        self.tracked.iter().filter(|tracker| tracker.has_failed())
    }

    pub(crate) fn has_fault(&self, kind: &str) -> bool {
        self.faults.iter().any(|fault| fault == kind)
    }
}

#[derive(Clone, Debug, Deserialize)]
pub(crate) struct Tracker {
    pub kind: String,
    pub name: String,
    pub standing: String,
    pub effect: String,
    pub last_result: Option<String>,
    pub exit_status: Option<i32>,
    #[serde(default)]
    pub not_started: bool,
    #[serde(default)]
    pub never_passed: bool,
    pub last_failure: Option<ScriptFailure>,
}

impl Tracker {
    fn has_failed(&self) -> bool {
        self.standing == "down" || self.effect == "fault" || self.effect == "last"
    }

    pub(crate) fn watches_service(&self) -> bool {
        self.kind == "script" || self.kind == "process"
    }
}

#[derive(Clone, Debug, Deserialize)]
pub(crate) struct ScriptFailure {
    pub age: f64,
    pub result: String,
}

#[derive(Clone, Debug, Deserialize)]
pub(crate) struct Peer {
    pub address: Option<IpAddr>,
    pub priority: u8,
    pub adverts: u64,
}

#[derive(Clone, Debug, Deserialize)]
pub(crate) struct Vip {
    pub address: String,
    pub interface: String,
}

#[derive(Clone, Debug, Deserialize)]
pub(crate) struct Conflict {
    pub address: IpAddr,
    pub mac: String,
    pub host: Option<String>,
    pub advice: String,
    #[serde(default)]
    pub cause: String,
}

#[derive(Clone, Debug, Deserialize)]
pub(crate) struct Transition {
    pub age: f64,
    #[serde(default)]
    pub from: String,
    pub to: String,
    pub cause: String,
}

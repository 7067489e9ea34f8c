//! The tracked objects in the JSON of `vrrpd status`.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The status of one tracked interface, script, file or process.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Tracker {
    /// The kind of tracker.
    pub kind: TrackerKind,
    /// The name of the tracked object.
    pub name: String,
    /// The tracker's state.
    #[serde(rename = "standing")]
    pub state: TrackerState,
    /// The effect on the instance.
    pub effect: TrackerEffect,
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

impl Tracker {
    pub(super) fn has_failed(&self) -> bool {
        self.state == TrackerState::Down || matches!(self.effect, TrackerEffect::Fault | TrackerEffect::Last)
    }

    /// Returns true for a script or a process, which usually stand for the service behind the VIP.
    pub fn watches_service(&self) -> bool {
        matches!(self.kind, TrackerKind::Script | TrackerKind::Process)
    }
}

/// The run that made a script count as failed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ScriptFailure {
    /// The seconds since that run.
    pub age: f64,
    /// Its result in words.
    pub result: String,
    /// Its exit status; absent if the script did not exit by itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exit_status: Option<i32>,
}

string_enum! {
    /// The kind of a tracked object. `--record` files store its [bit](Self::bit), so add new kinds at the end.
    TrackerKind {
        /// The instance's own interface.
        Link = "link",
        /// `track_interface`, or the interface of an address, a route or a rule.
        Interface = "interface",
        /// `track_script`.
        Script = "script",
        /// `track_file`.
        File = "file",
        /// `track_process`.
        Process = "process",
        /// The source address of the advertisements is missing (`track_src_ip`, or the interface has no address).
        Source = "source",
        /// A unicast instance has no peer (`unicast_fault_no_peer`).
        Peer = "peer",
        /// Another member of the sync group has a fault, or is the last choice.
        Group = "group",
        /// The health checks of the real servers behind the instance's VIPs (`--follow-checks`).
        Checks = "checks",
        /// `track_bfd`.
        Bfd = "bfd",
        /// The instance's own VIPs, tracked once the kernel has rejected one of them.
        Addresses = "addresses",
    }
}

impl TrackerKind {
    /// Returns this kind's bit in a set of faults.
    pub fn bit(self) -> u32 {
        1 << (self as u32)
    }
}

/// The state of a tracked object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum TrackerState {
    /// The object has no result yet.
    Unknown,
    /// The object is disabled.
    Off,
    /// The object works.
    Up,
    /// The object has failed.
    Down,
    /// The number in a tracked file, or a state of a later release.
    #[serde(untagged)]
    Value(String),
}

/// The effect of a tracked object on its instance.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum TrackerEffect {
    /// The object has no effect.
    None,
    /// The instance waits for the first result.
    Pending,
    /// The instance is in FAULT.
    Fault,
    /// This host is the last choice for master.
    Last,
    /// A signed change of the priority, such as `+7`, or an effect of a later release.
    #[serde(untagged)]
    Weight(String),
}

impl fmt::Display for TrackerState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

impl fmt::Display for TrackerEffect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

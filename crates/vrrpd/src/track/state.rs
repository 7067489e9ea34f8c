//! The kinds of tracked objects and their states.

use serde::Serialize;

/// The kind of a tracked object. Each kind has one bit in `Tracked::faults`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    /// The instance's own interface.
    Link,
    /// `track_interface`, or the interface of an address, a route or a rule.
    Interface,
    /// `track_script`.
    Script,
    /// `track_file`.
    File,
    /// `track_process`.
    Process,
    /// The source address of the advertisements is missing (`track_src_ip`, or the interface has no address).
    Source,
    /// A unicast instance has no peer (`unicast_fault_no_peer`).
    Peer,
    /// Another member of the sync group has a fault, or is the last choice.
    Group,
    /// The health checks of the real servers behind the instance's VIPs (`--follow-checks`).
    Checks,
    /// `track_bfd`.
    Bfd,
    /// The instance's own VIPs, tracked once the kernel has rejected one of them.
    Addresses,
}

impl Kind {
    /// All kinds, in the order of their bits.
    pub const ALL: [Self; 11] = [
        Self::Link,
        Self::Interface,
        Self::Script,
        Self::File,
        Self::Process,
        Self::Source,
        Self::Peer,
        Self::Group,
        Self::Checks,
        Self::Bfd,
        Self::Addresses,
    ];

    /// Returns this kind's bit in `Tracked::faults`.
    pub fn bit(self) -> u32 {
        1 << (self as u32)
    }

    /// Returns the name used in logs, status and metrics.
    pub fn name(self) -> &'static str {
        match self {
            Self::Link => "link",
            Self::Interface => "interface",
            Self::Script => "script",
            Self::File => "file",
            Self::Process => "process",
            Self::Source => "source",
            Self::Peer => "peer",
            Self::Group => "group",
            Self::Checks => "checks",
            Self::Bfd => "bfd",
            Self::Addresses => "addresses",
        }
    }
}

/// The state of a tracked object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum TrackState {
    /// There is no result yet.
    Unknown,
    /// There is no result yet, and the object counts as failed until there is one (`init_fail`).
    Presumed,
    /// The object cannot be observed and is ignored, such as a rejected script or a BFD session without BIRD.
    Off,
    /// The object is healthy.
    Up,
    /// The object has failed.
    Down,
    /// A script has failed, but may do so on every host: it is provisional and has never passed, or it no longer starts.
    Doubtful,
    /// The number in a tracked file.
    Value(i64),
}

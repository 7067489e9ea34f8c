//! What instances track: scripts, files, processes and BFD sessions.

use std::net::IpAddr;
use std::time::Duration;

use super::script_command::Command;
use crate::conf::At;

/// The effect of a tracked item on the priority. With a `value` of 0, a failure causes FAULT.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Weight {
    /// The adjustment, -253 to 253 (files: -254 to 254). A negative value applies while the item is down, and a
    /// positive value while it is up.
    pub value: i32,
    /// `reverse`: negates the priority adjustment. With a `value` of 0, FAULT is caused by success, not by failure.
    pub reverse: bool,
}

/// A line of a `track_*` block: the name of a tracked item and its weight.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reference {
    /// The name of the interface, script, file, process or BFD session.
    pub name: At<String>,
    /// The effective weight: the one on this line, or else the one in the item's own block.
    pub weight: At<Weight>,
    /// True if the `keepalived` command must not let this line cause a fault before it has passed once, because the original
    /// ignores it.
    pub is_provisional: bool,
}

/// A `vrrp_script` block: a periodic command whose result instances can track.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Script {
    /// The name by which other blocks refer to this one.
    pub name: At<String>,
    /// The command to run. Exit status 0 is success.
    pub command: Command,
    /// Time between two starts (default 1 s).
    pub interval: At<Duration>,
    /// The time after which the script is killed and counts as failed (default: `interval`).
    pub timeout: At<Duration>,
    /// The effect on the priority (default 0: a failure causes FAULT).
    pub weight: At<Weight>,
    /// Consecutive successes before the script counts as up (default 1).
    pub rise: At<u32>,
    /// Consecutive failures before the script counts as down (default 1).
    pub fall: At<u32>,
    /// `init_fail`: the script counts as failed until it first succeeds.
    pub init_fail: At<bool>,
}

/// A `track_file` block: the number in a file, multiplied by the weight, is added to the priority.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct TrackFile {
    /// The name by which other blocks refer to this one.
    pub name: At<String>,
    /// The path of the file.
    pub path: At<String>,
    /// The multiplier for the file's value (default 1). With 0, any nonzero value causes FAULT.
    pub weight: At<Weight>,
    /// `init_file [VALUE] [overwrite]`: the value to create the file with at startup, and whether to overwrite an
    /// existing file.
    pub init: Option<At<(i64, bool)>>,
}

/// A `bfd_instance` block: a BFD session that BIRD maintains and whose state can be tracked.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct BfdSession {
    /// The name by which other blocks refer to this one.
    pub name: At<String>,
    /// `neighbor_ip`: the address of the BFD neighbor.
    pub neighbour: At<IpAddr>,
    /// The effect on the priority (default 0: a failure causes FAULT).
    pub weight: At<Weight>,
}

/// A line of `interface_up_down_delays`: how long a link state change must last before it takes effect.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LinkDelay {
    /// The interface.
    pub interface: At<String>,
    /// The delay before the link counts as down.
    pub down: At<Duration>,
    /// The delay before the link counts as up (default: `down`).
    pub up: At<Duration>,
}

/// A `vrrp_track_process` block: tracks whether enough processes with a given name are running.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TrackProcess {
    /// The name by which other blocks refer to this one.
    pub name: At<String>,
    /// The program's name, then the arguments to compare if any.
    pub process: At<Vec<String>>,
    /// `param_match`: `initial` or `partial`. `None` compares all arguments exactly.
    pub param_match: Option<At<String>>,
    /// The effect on the priority (default 0: a failure causes FAULT).
    pub weight: At<Weight>,
    /// The minimum number of running processes (default 1).
    pub quorum: At<u32>,
    /// The maximum number of running processes, if limited.
    pub quorum_max: Option<At<u32>>,
    /// The delay before a new process is counted.
    pub fork_delay: At<Duration>,
    /// The delay before the exit of a process is counted.
    pub terminate_delay: At<Duration>,
    /// Compare the whole command line, not only the program's name.
    pub full_command: At<bool>,
}

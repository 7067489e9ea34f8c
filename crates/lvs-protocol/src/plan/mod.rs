//! The JSON of both daemons' `check --plan`, which compares the files with what runs. lvs-apply reads it.

mod difference;
mod known_findings;
mod services;
mod settings;

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

pub use difference::{Difference, Setting};
pub use known_findings::KnownFindings;
use serde::{Deserialize, Serialize};
pub use services::{Check, Health, RunningServices, Server, Service};
pub use settings::{AdvertRules, Section, Settings, digest, digest_of_fields};

use crate::tcpcheck::UnusedCheck;

/// What a daemon runs, and what it would run with the files as they are now. `T` is a [`Service`] or a [`Vip`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Plan<T> {
    /// True if the daemon has reported what it runs.
    pub is_running: bool,
    /// What the daemon runs.
    pub running: Vec<T>,
    /// What the files configure.
    pub planned: Vec<T>,
    /// True if the files differ from those that the daemon runs with, perhaps in other settings than these lists show.
    pub has_changed: bool,
    /// Why a reload cannot apply the files.
    pub obstacle: Option<Obstacle>,
    /// The unsaved edits of the running table that the files undo, as rule lines.
    pub dropped_edits: Vec<String>,
    /// The warnings about the files.
    pub warnings: Vec<String>,
    /// The codes of the warnings that the running configuration does not have.
    pub new_warnings: BTreeSet<String>,
    /// What differs apart from the two lists.
    pub differences: Vec<Difference>,
    /// The instances whose trackers or interfaces are not known to be unchanged.
    pub changed_trackers: BTreeSet<String>,
    /// The errors with which a reload would fail, although the files can be read.
    pub rejections: Vec<String>,
    /// The reasons why the daemon could not run a new script.
    pub unusable_scripts: BTreeSet<String>,
    /// The `--check` options that would select no service, unless the running daemon has them unused too.
    pub new_unused_checks: Vec<UnusedCheck>,
    /// The unsaved edits of the running table that a reload keeps. The plan for a copy of the rules drops them too.
    pub unsaved_edits: Option<UnsavedEdits>,
    /// How long after a reload a mistake may take to show.
    pub settling_time: Duration,
}

/// A reason why a daemon must be started or restarted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Obstacle {
    /// A sentence such as `tcpcheck is not running`.
    pub reason: String,
    /// The command that starts or restarts the daemon. Without a unit, this is an instruction in words.
    pub command: String,
}

/// The edits of the running table that its file lacks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnsavedEdits {
    /// The rules file.
    pub file: String,
    /// The edits, as rule lines.
    pub rules: Vec<String>,
}

impl<T> Default for Plan<T> {
    fn default() -> Self {
        Self {
            is_running: false,
            running: Vec::new(),
            planned: Vec::new(),
            has_changed: false,
            obstacle: None,
            dropped_edits: Vec::new(),
            warnings: Vec::new(),
            new_warnings: BTreeSet::new(),
            differences: Vec::new(),
            changed_trackers: BTreeSet::new(),
            rejections: Vec::new(),
            unusable_scripts: BTreeSet::new(),
            new_unused_checks: Vec::new(),
            unsaved_edits: None,
            settling_time: Duration::ZERO,
        }
    }
}

/// An address that a VRRP instance moves.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vip {
    /// The address, without its prefix length.
    pub address: IpAddr,
    /// The interface that gets the address, or the one below its VMAC.
    pub interface: String,
    /// The instance's virtual router ID.
    pub vrid: u8,
    /// The instance's master, if that is another host and this one knows it.
    pub master: Option<IpAddr>,
    /// The instance's name.
    pub instance: String,
}

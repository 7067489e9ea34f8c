//! The home of new keywords.
//!
//! The other structs of the model have only public fields, so adding one would break programs that build them. The
//! structs here are `#[non_exhaustive]` and can grow.

use std::collections::{BTreeMap, BTreeSet};

use super::Reference;
use crate::conf::{At, Place};

/// The settings that [`Config`](super::Config) has no field for. Its own fields are those of `global_defs` and the top
/// level.
#[derive(Clone, Debug, Default, PartialEq)]
#[non_exhaustive]
pub struct Settings {
    /// The top-level `instance`: the name that distinguishes several keepalived processes on one host.
    pub instance: Option<At<String>>,
    /// `use_pid_dir`.
    pub use_pid_dir: At<bool>,
    /// `data_use_instance`.
    pub data_use_instance: At<bool>,
    /// `state_file_location`.
    pub state_file_location: Option<At<String>>,
    /// `stats_file_location`.
    pub stats_file_location: Option<At<String>>,
    /// `json_file_location`.
    pub json_file_location: Option<At<String>>,
    /// `umask`.
    pub umask: Option<At<u32>>,
    /// The settings of each `vrrp_instance`, by name.
    pub vrrp_instances: BTreeMap<String, InstanceSettings>,
    /// The locations of the provisional `track_*` lines.
    pub(crate) provisional_trackers: BTreeSet<Place>,
}

impl Settings {
    /// Returns true if keepalived ignores this `track_*` line, so that it must not cause a fault before it has passed once.
    pub fn is_provisional(&self, tracker: &Reference) -> bool {
        self.provisional_trackers.contains(&tracker.name.place)
    }
}

/// The settings of a `vrrp_instance` that [`Instance`](super::Instance) has no field for.
#[derive(Clone, Debug, Default, PartialEq)]
#[non_exhaustive]
pub struct InstanceSettings {
    /// `vrf`.
    pub vrf: Option<At<String>>,
}

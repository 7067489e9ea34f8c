//! The keywords that are stored in [`Settings`]. Add new keywords here.

use super::field_binding::Value::*;
use super::field_binding::{Row, Rows, field};
use crate::conf::model::{InstanceSettings, Settings};

/// Keywords outside all blocks.
#[rustfmt::skip]
pub(crate) const TOP_LEVEL: Rows<Settings> = &[&[
    Row::ignored("instance", Text(field!(instance), "NAME"), "name of this instance of the program"),
    Row::ignored("use_pid_dir", Flag(field!(use_pid_dir)), "directory of PID files"),
]];

/// Keywords of `global_defs`.
#[rustfmt::skip]
pub(crate) const GLOBAL_DEFS: Rows<Settings> = &[&[
    Row::ignored("data_use_instance", Switch(field!(data_use_instance)), "names of dump files"),
    Row::ignored("state_file_location", Text(field!(state_file_location), "PATH"), "where a dump is written"),
    Row::ignored("stats_file_location", Text(field!(stats_file_location), "PATH"), "where a dump is written"),
    Row::ignored("json_file_location", Text(field!(json_file_location), "PATH"), "where a dump is written"),
]];

/// Keywords of `vrrp_instance`.
#[rustfmt::skip]
pub(crate) const VRRP_INSTANCE: Rows<InstanceSettings> = &[&[
    Row::ignored("vrf", Text(field!(vrf), "IF"), "VRF of a unicast instance without an interface; vrrpd uses the VRF of the VIPs' interface"),
]];

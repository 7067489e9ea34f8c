//! The keywords that are stored in [`Settings`]. Add new keywords here.

use super::field_binding::Value::*;
use super::field_binding::{Row, Rows, field};
use super::{DAEMONS, VRRP};
use crate::conf::model::{InstanceSettings, Settings};

/// Keywords outside all blocks.
#[rustfmt::skip]
pub(crate) const TOP_LEVEL: Rows<Settings> = &[&[
    Row::used(DAEMONS, "instance", Text(field!(instance), "NAME"), "under the name keepalived, the default PID files are /run/keepalived/keepalived_NAME.pid and so on; effective only at the top level"),
    Row::used(DAEMONS, "use_pid_dir", Flag(field!(use_pid_dir)), "under the name keepalived, the default PID files are in /run/keepalived; effective only at the top level"),
]];

/// Keywords of `global_defs`.
#[rustfmt::skip]
pub(crate) const GLOBAL_DEFS: Rows<Settings> = &[&[
    Row::used(DAEMONS, "data_use_instance", Switch(field!(data_use_instance)), "insert net_namespace and instance into the names of the dump files, as in keepalived.NAME.data; default off"),
    Row::used(DAEMONS, "state_file_location", Text(field!(state_file_location), "PATH"), "file for the dump that SIGUSR1 requests, or its directory with a final /; tcpcheck adds _checker to a file's name; default /tmp/"),
    Row::used(DAEMONS, "umask", Mask(field!(umask)), "under the name keepalived, the file creation mask of scripts, FIFOs and init_file, such as 022 or IWGRP | IWOTH; read at startup; default 0177"),
    Row::used(VRRP, "stats_file_location", Text(field!(stats_file_location), "PATH"), "like state_file_location, for keepalived.stats"),
    Row::used(VRRP, "json_file_location", Text(field!(json_file_location), "PATH"), "like state_file_location, for keepalived.json"),
]];

/// Keywords of `vrrp_instance`.
#[rustfmt::skip]
pub(crate) const VRRP_INSTANCE: Rows<InstanceSettings> = &[&[
    Row::ignored("vrf", Text(field!(vrf), "IF"), "VRF of a unicast instance without an interface; vrrpd uses the VRF of the VIPs' interface"),
]];

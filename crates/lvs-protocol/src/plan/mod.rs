//! The JSON of both daemons' `check --plan`, which compares the files with what runs. lvs-apply reads it.

mod services;

use std::net::IpAddr;

use serde::{Deserialize, Serialize};
pub use services::{Check, Health, RunningServices, Server, Service};

use crate::options_file::Obstacle;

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
}

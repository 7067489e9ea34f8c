//! The keywords of top-level blocks.

use super::{Block, TOP};

pub(crate) const INSTANCE: &str = "vrrp_instance";
pub(crate) const SYNC_GROUP: &str = "vrrp_sync_group";
pub(crate) const SCRIPT: &str = "vrrp_script";
pub(crate) const TRACK_FILE: &str = "track_file";
pub(crate) const TRACK_PROCESS: &str = "vrrp_track_process";
pub(crate) const BFD: &str = "bfd_instance";
pub(crate) const TRACK_GROUP: &str = "track_group";
pub(crate) const SERVER: &str = "virtual_server";
pub(crate) const SERVER_GROUP: &str = "virtual_server_group";

/// Returns the keyword table of a top-level block.
pub(crate) fn keywords(name: &str) -> &'static Block {
    TOP.find(name).and_then(|k| k.block).unwrap_or(&TOP)
}

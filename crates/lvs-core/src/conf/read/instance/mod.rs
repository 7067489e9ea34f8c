//! Reads `vrrp_instance`, `vrrp_sync_group` and the items that they track.
//!
//! An instance is read line by line into a [`Draft`]; `finish` derives what depends on several lines.

mod address;
pub(super) mod auth_hmac;
mod block;
mod finish;
mod script;
mod strict;
mod track;
mod value;
pub(crate) mod vmac;

pub(super) use address::MAX_INTERFACE_NAME_BYTES;
pub(super) use block::read;
use block::{Draft, byte};
pub(super) use script::{bfd_session, link_delays, process, script, track_file};
pub(super) use track::sync_group;
pub(crate) use track::{INHERITED_REVERSE, INHERITED_WEIGHT};

#[cfg(test)]
mod tests;

//! `tcpcheck watch --share-drains`: what tcpcheck, vrrpd and their commands exchange about drains.
//!
//! tcpcheck owns the entries and merges them. vrrpd relays them to and from the other directors, and keeps none.

mod entry;
mod link;
mod status;

pub use entry::{DrainEntry, DrainState, InvalidState, MAX_ENTRIES_PER_MESSAGE};
pub use link::{FromTcpcheck, FromVrrpd, Link, Listener, Review};
pub use status::{Confirmation, Confirmations, DrainPeer};

//! Everything that directors exchange besides advertisements.
//!
//! - `handover` moves the connections to the new master in a planned failover.
//! - `resync` keeps the backup's table complete in advance, with `lvs_sync_daemon`, because a crash leaves no time for a handover.
//! - `comparison` reports differences between the directors, and relays tcpcheck's shared drains.
//! - `kernel` has what these need from IPVS. `sync_message` encodes connections for the other kernel, and `control` has the format of
//!   the other messages.
//!
//! Nothing happens if IPVS is not loaded or has no service of ours on the VIPs (`services`). The daemon uses all of this through [`Handover`].

mod comparison;
mod control;
mod coordinator;
mod datagram;
mod handover;
mod implied_sync;
mod kernel;
mod multicast;
mod resync;
mod services;
pub mod sync_message;
mod sync_target;
mod threads;

pub use comparison::DrainMessage;
pub use coordinator::{DisabledFeatures, Handover};
pub use handover::from_keepalived::KeepalivedHandover;
pub use handover::killed_master::settle;
pub use handover::machine::{Departure, HandoverEvent};
pub use implied_sync::ImpliedSync;
pub(crate) use kernel::ipvs_table::IPVS;

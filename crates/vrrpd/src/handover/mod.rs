//! Moves IPVS connection state to the new master, so that no request fails in a planned failover.
//!
//! A director resets connections that it does not know. The directors therefore agree that the backups
//! start the kernel's receiver (`receive`), and the master copies its connections to them while it still serves (`send`).
//! When it has removed the VIPs, it sends the newest ones and a final notice. Until then, the new master drops its own TCP
//! replies from the service ports, relays client packets to the old master, and later replays them into its own IPVS.
//! `machine` makes these decisions for the whole host, and `driver` performs them.
//!
//! Two hosts that are both director and real server also need the backup to stop forwarding (`sync_daemon_roles`), and new
//! connections must not loop between them (`quiesce`).
//!
//! A crash leaves no time for a handover. With `lvs_sync_daemon`, `resync` keeps the backup's table complete in advance.
//!
//! `comparison` uses the format of the control messages to report differences between the directors.
//!
//! Nothing happens if IPVS is not loaded or has no service of ours on the VIPs (`services`). The daemon uses all of this through [`Handover`].

mod comparison;
mod conn_reuse_mode;
mod control;
mod coordinator;
mod driver;
mod from_keepalived;
mod ipvs_table;
mod killed_master;
mod listing;
mod machine;
mod quiesce;
mod receive;
mod record;
mod resync;
mod send;
mod services;
mod sync_daemon_roles;
mod sync_target;
mod sync_threshold;
mod tcp_packet;
mod threads;

pub use coordinator::Handover;
pub use from_keepalived::KeepalivedHandover;
pub(crate) use ipvs_table::IPVS;
pub use killed_master::settle;
pub use machine::{Departure, HandoverEvent};

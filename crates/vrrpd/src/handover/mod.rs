//! Moves IPVS connection state to the new master, so that no request fails in a planned failover.
//!
//! A director resets connections that it does not know. The old master therefore sends its connections as IPVS sync
//! messages (`send`): once shortly after its priority-0 advertisement, and again after removing the VIPs, followed by a
//! final notice. The new master starts the kernel's receiver as soon as it expects to take over (`receive`). Until the
//! state has arrived, it drops its own TCP replies from the service ports, relays client packets to the old master, and
//! later replays them into its own IPVS.
//!
//! Two hosts that are both director and real server also need the backup to stop forwarding (`sync_daemon_roles`), and new
//! connections must not loop between them (`quiesce`).
//!
//! A crash leaves no time for a handover. With `lvs_sync_daemon`, `resync` keeps the backup's table complete in advance.
//!
//! Nothing happens if IPVS is not loaded or has no service of ours on the VIPs (`services`). The daemon uses all of this through [`Handover`].

mod conn_reuse_mode;
mod coordinator;
mod from_keepalived;
mod ipvs_table;
mod killed_master;
mod quiesce;
mod receive;
mod record;
mod resync;
mod send;
mod services;
mod sync_daemon_roles;
mod sync_target;
mod tcp_packet;

pub use coordinator::{Handover, HandoverEvent};
pub use from_keepalived::KeepalivedHandover;
pub(crate) use ipvs_table::IPVS;
pub use killed_master::settle;

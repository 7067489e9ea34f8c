//! Moves IPVS connection state to the new master, so that no request fails in a planned failover.
//!
//! A director resets connections that it does not know. The directors therefore agree that the backups
//! start the kernel's receiver (`receive`), and the master copies its connections to them while it still serves (`send`).
//! When it has removed the VIPs, it sends the newest ones and a final notice. Until then, the new master drops its own TCP
//! replies from the service ports, relays client packets to the old master, and later replays them into its own IPVS.
//! `machine` makes these decisions for the whole host, and `driver` performs them.
//!
//! Between two hosts that are both director and real server, new connections must not loop meanwhile (`quiesce`).

pub(super) mod conn_reuse_mode;
pub(super) mod driver;
pub(super) mod from_keepalived;
pub(super) mod killed_master;
pub(super) mod machine;
pub(super) mod quiesce;
pub(super) mod receive;
pub(super) mod send;
pub(super) mod tcp_packet;

//! Moves IPVS connection state to the new master, so that no request fails in a planned failover.
//!
//! A director resets connections that it does not know. The directors therefore agree that the backups
//! start the kernel's receiver (`receive`), and the master copies its connections to them while it still serves (`send`).
//! When it has removed the VIPs, it sends the newest ones and a final notice. Until then, the new master drops its own TCP
//! replies from the service ports, relays client packets to the old master, and later replays them into its own IPVS.
//! `machine` makes these decisions for the whole host, and `driver` performs them.
//!
//! Between two hosts that are both director and real server, new connections must not loop meanwhile (`quiesce`).
//!
//! # Protocol
//!
//! 1. A master with IPVS services offers its connections every two seconds, and the backups respond.
//! 2. Before the VIPs move, the backups start the receiver, and the master sends its connections and persistence templates.
//!    The copy begins again if a backup returns after five seconds or more.
//! 3. Instances that would have moved together wait for the copy together. The wait ends for all if one of them moves or
//!    fails, or if a tracked object of the master fails. NAT services do not wait once an instance without services, which
//!    may be their gateway, has left the master.
//! 4. If listing the table takes longer than a quarter of a second, the kernel also reports each connection at its next
//!    packet. The master passes on the records of its own services.
//! 5. The old master removes the VIPs 50 ms after the successor has advertised. It then sends a small table again, or waits
//!    three seconds for the kernel's last reports. The final notice follows.
//! 6. Until 0.4 s after that notice, the old master forwards the packets that the new master relays to it, and the new
//!    master drops its replies from the service ports. For firewall marks and FTP, these are the ports that the old master
//!    has seen in use.
//!
//! A new master that receives nothing from the old one responds to clients at once, or after 0.1 s if it preempts.
//!
//! The kernel receives on one interface only. With VIPs on several networks, the backup responds on that interface, and the
//! master sends the connections of all moving instances there too.

pub(super) mod conn_reuse_mode;
pub(super) mod driver;
pub(super) mod from_keepalived;
pub(super) mod killed_master;
pub(super) mod machine;
pub(super) mod quiesce;
pub(super) mod receive;
pub(super) mod send;
pub(super) mod tcp_packet;

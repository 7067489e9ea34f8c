//! Constants of the generic netlink family "IPVS", version 1 (`linux/ip_vs.h`).

use neli::consts::genl::{Cmd, NlAttrType};
use neli::neli_enum;

/// The name of the generic netlink family.
pub(crate) const FAMILY: &str = "IPVS";
/// The version of the generic netlink family.
pub(crate) const VERSION: u8 = 1;

/// Commands. All need CAP_NET_ADMIN in the user namespace of the network namespace, the reads too.
#[neli_enum(serialized_type = "u8")]
pub(crate) enum Command {
    /// Add a service; also the kind of each message of a GET_SERVICE reply.
    NewService = 1,
    /// Replace a service.
    SetService = 2,
    /// Delete a service.
    DelService = 3,
    /// Read one service or dump all.
    GetService = 4,
    /// Add a server; also the kind of each message of a GET_DEST reply.
    NewDest = 5,
    /// Replace a server.
    SetDest = 6,
    /// Delete a server.
    DelDest = 7,
    /// Dump the servers of a service.
    GetDest = 8,
    /// Start a sync daemon.
    NewDaemon = 9,
    /// Stop a sync daemon.
    DelDaemon = 10,
    /// Dump the sync daemons.
    GetDaemon = 11,
    /// Set the timeouts.
    SetConfig = 12,
    /// Read the timeouts.
    GetConfig = 13,
    /// Read version and connection table size.
    GetInfo = 15,
    /// Zero counters.
    Zero = 16,
    /// Delete every service.
    Flush = 17,
}

impl Cmd for Command {}

/// Attributes of a message.
#[neli_enum(serialized_type = "u16")]
pub(crate) enum CommandAttr {
    /// Nested: a service.
    Service = 1,
    /// Nested: a server.
    Dest = 2,
    /// Nested: a sync daemon.
    Daemon = 3,
    /// The timeout of established TCP connections in seconds, u32.
    TimeoutTcp = 4,
    /// The timeout of TCP connections after a FIN in seconds, u32.
    TimeoutTcpFin = 5,
    /// The timeout of UDP flows in seconds, u32.
    TimeoutUdp = 6,
}

impl NlAttrType for CommandAttr {}

/// Attributes of the reply to GET_INFO.
#[neli_enum(serialized_type = "u16")]
pub(crate) enum InfoAttr {
    /// The IPVS version, such as 0x010201 for 1.2.1.
    Version = 1,
    /// Buckets of the connection table.
    ConnTabSize = 2,
}

impl NlAttrType for InfoAttr {}

/// Attributes of a service.
#[neli_enum(serialized_type = "u16")]
pub(crate) enum ServiceAttr {
    /// Address family, u16.
    Af = 1,
    /// IP protocol, u16.
    Protocol = 2,
    /// Address, 16 bytes.
    Addr = 3,
    /// Port in network order.
    Port = 4,
    /// Firewall mark, u32.
    Fwmark = 5,
    /// Scheduler name.
    SchedName = 6,
    /// The service flags and the mask of flags to change, two u32.
    Flags = 7,
    /// Persistence in seconds, u32.
    Timeout = 8,
    /// IPv4 mask in network order, or IPv6 prefix length.
    Netmask = 9,
    /// Nested: 32-bit counters.
    Stats = 10,
    /// Persistence engine.
    PeName = 11,
    /// Nested: 64-bit counters.
    Stats64 = 12,
}

impl NlAttrType for ServiceAttr {}

/// Service flag: persistent.
pub(crate) const F_PERSISTENT: u32 = 1;
/// Service flag: the service is in the kernel's hash table. Only the kernel sets it.
pub(crate) const F_HASHED: u32 = 2;

/// Attributes of a server.
#[neli_enum(serialized_type = "u16")]
pub(crate) enum DestAttr {
    /// Address, 16 bytes.
    Addr = 1,
    /// Port in network order.
    Port = 2,
    /// Forwarding method, u32.
    FwdMethod = 3,
    /// Weight, u32.
    Weight = 4,
    /// Upper threshold, u32.
    UThresh = 5,
    /// Lower threshold, u32.
    LThresh = 6,
    /// Active connections, u32.
    ActiveConns = 7,
    /// Inactive connections, u32.
    InactConns = 8,
    /// Persistent connections, u32.
    PersistConns = 9,
    /// Nested: 32-bit counters.
    Stats = 10,
    /// Address family of the server, u16 (Linux 3.18).
    AddrFamily = 11,
    /// Nested: 64-bit counters (Linux 4.1).
    Stats64 = 12,
    /// Tunnel type, u8 (Linux 5.2).
    TunType = 13,
    /// Tunnel port in network order.
    TunPort = 14,
    /// Tunnel flags, u16 (Linux 5.3).
    TunFlags = 15,
}

impl NlAttrType for DestAttr {}

/// The bits of [`DestAttr::FwdMethod`] that hold the forwarding method.
pub(crate) const FWD_MASK: u32 = 7;

/// Attributes of a sync daemon.
#[neli_enum(serialized_type = "u16")]
pub(crate) enum DaemonAttr {
    /// The daemon's role, u32: 1 for master, 2 for backup.
    State = 1,
    /// Interface name.
    McastIfn = 2,
    /// Sync id, u32.
    SyncId = 3,
    /// Largest datagram, u16.
    SyncMaxlen = 4,
    /// IPv4 group, network order.
    McastGroup = 5,
    /// IPv6 group.
    McastGroup6 = 6,
    /// UDP port in HOST order, unlike every other port here.
    McastPort = 7,
    /// TTL, u8.
    McastTtl = 8,
}

impl NlAttrType for DaemonAttr {}

/// Counter attributes. In STATS, byte totals are u64 and the others u32. In STATS64, all are u64.
pub mod stats {
    /// The total number of connections.
    pub(crate) const CONNS: u16 = 1;
    /// The outgoing byte rate, the last counter. Attributes 1 to 10 match the field order of [`crate::ipvs::Stats`].
    pub(crate) const OUTBPS: u16 = 10;
}

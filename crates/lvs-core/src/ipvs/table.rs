//! The IPVS table: virtual services and their real servers, without counters.

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use crate::addr::{Endpoint, Family};
use crate::ipvs::scheduler;

/// The transport protocols that IPVS balances, in the order of their IP numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Protocol {
    /// TCP, 6.
    Tcp,
    /// UDP, 17.
    Udp,
    /// SCTP, 132.
    Sctp,
}

impl Protocol {
    /// The IP protocol number.
    pub fn number(self) -> u16 {
        match self {
            Self::Tcp => 6,
            Self::Udp => 17,
            Self::Sctp => 132,
        }
    }

    /// The protocol with this IP number, if IPVS knows it.
    pub(crate) fn from_number(number: u16) -> Option<Self> {
        match number {
            6 => Some(Self::Tcp),
            17 => Some(Self::Udp),
            132 => Some(Self::Sctp),
            _ => None,
        }
    }
}

impl fmt::Display for Protocol {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Tcp => "TCP",
            Self::Udp => "UDP",
            Self::Sctp => "SCTP",
        })
    }
}

/// The identity of a virtual service: protocol, address and port, or a firewall mark.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum ServiceKey {
    /// Packets of a protocol to an address and port (port 0: every port; needs persistence).
    Addr {
        /// The transport protocol.
        protocol: Protocol,
        /// Virtual address and port.
        vip: Endpoint,
    },
    /// Packets that the firewall marked.
    Mark {
        /// The mark, 1 to 2^32-1.
        mark: u32,
        /// The family of the packets.
        family: Family,
    },
}

impl ServiceKey {
    /// Creates the key of a TCP service.
    pub fn tcp(addr: impl Into<IpAddr>, port: u16) -> Self {
        Self::Addr { protocol: Protocol::Tcp, vip: Endpoint::new(addr, port) }
    }

    /// The family of the service's packets.
    pub fn family(&self) -> Family {
        match self {
            Self::Addr { vip, .. } => Family::of(vip.addr),
            Self::Mark { family, .. } => *family,
        }
    }

    /// Returns the service's address and port, or `None` for a firewall mark service.
    pub fn vip(&self) -> Option<Endpoint> {
        match self {
            Self::Addr { vip, .. } => Some(*vip),
            Self::Mark { .. } => None,
        }
    }

    /// The service's port; 0 for a firewall mark.
    pub fn port(&self) -> u16 {
        match self {
            Self::Addr { vip, .. } => vip.port,
            Self::Mark { .. } => 0,
        }
    }
}

/// The kernel's service flags (`IP_VS_SVC_F_*`), without PERSISTENT and HASHED, which follow from other fields.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct ServiceFlags(pub u32);

impl ServiceFlags {
    /// One-packet scheduling: each UDP datagram is scheduled separately.
    pub const ONE_PACKET: Self = Self(0x0004);
    /// Scheduler flag 1: sh-fallback, mh-fallback.
    pub const SCHED_1: Self = Self(0x0008);
    /// Scheduler flag 2: sh-port, mh-port.
    pub const SCHED_2: Self = Self(0x0010);
    /// Scheduler flag 3.
    pub const SCHED_3: Self = Self(0x0020);

    /// Whether all bits of `other` are set.
    pub fn has(self, other: Self) -> bool {
        self.0 & other.0 == other.0
    }

    /// Returns the union of both sets of flags.
    #[must_use]
    pub fn with(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    /// Returns these flags with the bits of `other` cleared.
    #[must_use]
    pub fn without(self, other: Self) -> Self {
        Self(self.0 & !other.0)
    }
}

/// The names of all schedulers, see [`crate::ipvs::scheduler`].
pub const SCHEDULERS: [&str; scheduler::ALL.len()] = {
    let (mut names, mut n) = ([""; scheduler::ALL.len()], 0);
    while n < names.len() {
        names[n] = scheduler::ALL[n].name;
        n += 1;
    }
    names
};

/// The names of the persistence engines in Linux.
pub const ENGINES: [&str; 1] = ["sip"];

/// The maximum length in bytes of a scheduler or persistence engine name, without the terminating NUL.
pub(crate) const MAX_NAME_BYTES: usize = 15;

/// The configurable settings of a virtual service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Service {
    /// The scheduler's kernel name: `rr`, `sh`, `wlc`, ...
    pub scheduler: String,
    /// One-packet and scheduler flags.
    pub flags: ServiceFlags,
    /// Persistence in seconds; none without persistence.
    pub persistence: Option<u32>,
    /// Which clients share a persistence template. IPv4: the mask as a number in host order, all ones by
    /// default; IPv6: the prefix length, 128 by default.
    pub netmask: u32,
    /// The persistence engine (`sip`), if any.
    pub engine: Option<String>,
}

impl Service {
    /// Creates a service with the given scheduler and default settings.
    pub fn new(scheduler: &str, family: Family) -> Self {
        Self {
            scheduler: scheduler.to_owned(),
            flags: ServiceFlags::default(),
            persistence: None,
            netmask: Self::default_netmask(family),
            engine: None,
        }
    }

    /// Sets the fallback flag if the scheduler is `sh` or `mh`. Without it they refuse clients that hash to a server
    /// with weight 0.
    pub fn enable_fallback(&mut self) {
        if self.hashing().is_some() {
            self.flags = self.flags.with(ServiceFlags::SCHED_1);
        }
    }

    /// Returns the netmask that gives each client its own persistence template.
    pub(crate) fn default_netmask(family: Family) -> u32 {
        match family {
            Family::Inet => u32::MAX,
            Family::Inet6 => 128,
        }
    }
}

/// Which checksum a GUE or GRE tunnel carries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum TunnelChecksum {
    /// No checksum.
    #[default]
    None,
    /// A checksum over the packet.
    Full,
    /// Remote checksum offload (GUE only).
    Remote,
}

/// The encapsulation used by the tunnel forwarding method (TUN).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Tunnel {
    /// IP in IP.
    #[default]
    Ipip,
    /// Generic UDP encapsulation.
    Gue {
        /// The real server's UDP port.
        port: u16,
        /// The checksum mode of the GUE tunnel.
        checksum: TunnelChecksum,
    },
    /// Generic routing encapsulation.
    Gre {
        /// The checksum mode of the GRE tunnel.
        checksum: TunnelChecksum,
    },
}

impl Tunnel {
    /// Returns the IP protocol of the packets that carry those of the family `inner`, and their UDP port if they have one.
    pub fn outer_header(self, inner: Family) -> (u8, Option<u16>) {
        match self {
            Self::Ipip if inner == Family::Inet => (4, None),
            Self::Ipip => (41, None),
            Self::Gre { .. } => (47, None),
            Self::Gue { port, .. } => (17, Some(port)),
        }
    }
}

/// How packets reach a real server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Forward {
    /// NAT (`-m`).
    Masq,
    /// Local delivery. The kernel reports this method for the director's own addresses.
    Local,
    /// Through a tunnel (`-i`).
    Tunnel(Tunnel),
    /// Direct routing by MAC address (`-g`).
    Route,
    /// Forwarding without a real server. Only the kernel sets this method.
    Bypass,
}

impl Forward {
    /// Returns true if this method can reach `server` from a service of the given family. Mixed families need a tunnel.
    pub fn reaches(self, service: Family, server: IpAddr) -> bool {
        service == Family::of(server) || matches!(self, Self::Tunnel(_))
    }
}

/// The configurable settings of a real server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Server {
    /// The forwarding method.
    pub forward: Forward,
    /// The server's share of new connections. With 0 it gets none, but existing connections continue.
    pub weight: u32,
    /// The connection count above which the server gets no new connections; 0 means no limit.
    pub upper: u32,
    /// The connection count below which the server gets new connections again; 0 means three quarters of `upper`.
    pub lower: u32,
}

impl Server {
    /// Creates a server without connection thresholds.
    pub fn new(forward: Forward, weight: u32) -> Self {
        Self { forward, weight, upper: 0, lower: 0 }
    }
}

/// A virtual service with its real servers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServiceEntry {
    /// The scheduler and other settings of the service.
    pub service: Service,
    /// The real servers by address and port.
    pub servers: BTreeMap<Endpoint, Server>,
}

impl ServiceEntry {
    /// Creates an entry without real servers.
    pub fn new(service: Service) -> Self {
        Self { service, servers: BTreeMap::new() }
    }
}

/// A complete IPVS table without counters, either desired or read from the kernel.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Table {
    /// The services by key.
    pub services: BTreeMap<ServiceKey, ServiceEntry>,
}

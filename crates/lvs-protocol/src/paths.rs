//! The JSON of `rs-prep probe-paths`, by which lvs-apply tests paths that are not in the IPVS table yet.

use std::fmt;
use std::net::{IpAddr, SocketAddr};

use lvs_core::ipvs::table::{Forward, Protocol, Tunnel};
use serde::{Deserialize, Serialize};

use crate::findings::Finding;

/// The command's standard input.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct PathQuery {
    /// The paths to probe.
    pub paths: Vec<Path>,
    /// The firewall marks whose rules to look up.
    pub marks: Vec<Mark>,
    /// The VRRP masters that this host knows. They may answer ARP for a VIP although they are real servers too.
    pub masters: Vec<IpAddr>,
    /// The VIPs that this host would hold after the change, although it may not have them yet.
    pub own_vips: Vec<IpAddr>,
}

/// The command's output, in the order of the query.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct PathReport {
    /// The result for each path.
    pub paths: Vec<Observation>,
    /// The result for each mark.
    pub marks: Vec<MarkRules>,
}

/// The way of a client's packets to one real server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Path {
    /// Where the client connects.
    pub target: Target,
    /// The real server. Its port matters only for NAT.
    pub server: SocketAddr,
    /// How the director forwards the packets.
    pub method: Method,
}

/// An address, protocol and port to which clients connect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Target {
    /// The VIP and port. Port 0 stands for every port.
    pub address: SocketAddr,
    /// The transport protocol.
    pub protocol: Transport,
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let suffix = match self.protocol {
            Transport::Tcp => "",
            Transport::Udp => "/udp",
            Transport::Sctp => "/sctp",
        };
        write!(f, "{}{suffix}", self.address)
    }
}

/// The transport protocol of a service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Transport {
    /// TCP, the only one whose listeners can be probed.
    Tcp,
    /// UDP.
    Udp,
    /// SCTP.
    Sctp,
}

impl From<Protocol> for Transport {
    fn from(protocol: Protocol) -> Self {
        match protocol {
            Protocol::Tcp => Self::Tcp,
            Protocol::Udp => Self::Udp,
            Protocol::Sctp => Self::Sctp,
        }
    }
}

/// A forwarding method.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Method {
    /// Direct routing.
    Direct,
    /// Network address translation.
    Nat,
    /// An IPIP tunnel.
    Ipip,
    /// A GUE tunnel.
    Gue,
    /// A GRE tunnel.
    Gre,
}

impl From<Forward> for Method {
    fn from(forward: Forward) -> Self {
        match forward {
            Forward::Route | Forward::Local | Forward::Bypass => Self::Direct,
            Forward::Masq => Self::Nat,
            Forward::Tunnel(Tunnel::Ipip) => Self::Ipip,
            Forward::Tunnel(Tunnel::Gue { .. }) => Self::Gue,
            Forward::Tunnel(Tunnel::Gre { .. }) => Self::Gre,
        }
    }
}

impl fmt::Display for Method {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Direct => "direct routing",
            Self::Nat => "NAT",
            Self::Ipip => "IPIP",
            Self::Gue => "GUE",
            Self::Gre => "GRE",
        })
    }
}

/// What the probes of one path have shown. The findings are those of `rs-prep probe`.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Observation {
    /// The server has accepted a SYN that took this path.
    Serves,
    /// The server has the VIP, or its NAT replies return, but the service has no TCP port to probe.
    ListenerNotTested,
    /// The server answers address resolution for the VIP, so clients would bypass the director.
    Bypasses(Finding),
    /// A response, or a setting of this host, proves that clients would fail.
    Fails(Finding),
    /// The server responds at its own address, but not on this path. A firewall that admits only clients looks the same.
    Silent(Finding),
    /// The host responds, but the application does not accept connections at the server's own address either.
    NotListening(Finding),
    /// The host does not respond at all.
    Unreachable(Finding),
    /// The path cannot be probed from this host, or the responses prove nothing, for this reason.
    NotTested(String),
}

/// The firewall mark of a service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Mark {
    /// The mark.
    pub value: u32,
    /// True if the service is for IPv6.
    pub is_ipv6: bool,
}

/// What this host's firewall does with a mark.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MarkRules {
    /// The rules cannot be read, or a rule computes its mark.
    Unknown,
    /// No rule sets it.
    Unset,
    /// Rules set it. The list has the targets that they name, and is empty if they select packets in another way.
    Set(Vec<Target>),
}

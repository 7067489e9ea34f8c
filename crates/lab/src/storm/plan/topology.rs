//! The hosts and addresses of the cluster. All hosts share one Ethernet segment.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::str::FromStr;

use lvs_core::addr::Family;

use super::{ParseError, keywords};

/// The network interface of every host.
pub(crate) const NIC: &str = "ens192";
/// The interface on which `tcpcheck watch --announce` sets VIPs.
pub(crate) const ANNOUNCE_INTERFACE: &str = "vip0";
/// A VIP that the configuration moves between instances.
pub(crate) const MOVING_VIP: IpAddr = address(Family::Inet, 102);
/// Every VIP that a configuration can contain.
pub(crate) const ALL_VIPS: [IpAddr; 4] =
    [Instance::A.vip(), Instance::B.vip(), Instance::C.vip(), MOVING_VIP];
/// The client's source address with NAT. It is in another subnet, so that replies pass through the director.
pub(crate) const NAT_CLIENT: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 1, 0, 2));
/// The IPv4 addresses of the real servers and the sorry server. With NAT they are private, so the client cannot reach them.
pub(crate) const SERVER_NETWORK: &str = "10.0.0.16/28";
/// The TCP port on which a director answers with its own name.
pub(crate) const IDENTITY_PORT: u16 = 7;
/// The TCP port of the main service, and of all health checks.
pub(crate) const MAIN_PORT: u16 = 80;
/// The firewall mark of the main service, on a site that uses one.
pub(crate) const MAIN_MARK: u32 = 7;
/// The TCP port of the optional second service.
pub(crate) const SECOND_PORT: u16 = 81;
/// The TCP port of a service that another program manages.
pub(crate) const OTHER_PORT: u16 = 82;
/// The port of the optional UDP service.
pub(crate) const UDP_PORT: u16 = 53;

keywords! {
    /// A load balancer.
    Director { D1 = "d1", D2 = "d2", D3 = "d3", }
}

keywords! {
    /// A real server.
    Server { S1 = "s1", S2 = "s2", S3 = "s3", }
}

keywords! {
    /// A VRRP instance.
    Instance {
        /// The instance with the VIP of the IPv4 services.
        A = "A",
        /// A second IPv4 instance.
        B = "B",
        /// The instance with the VIP of the IPv6 service.
        C = "C",
    }
}

keywords! {
    /// A daemon on a director.
    Program { Tcpcheck = "tcpcheck", Vrrpd = "vrrpd", }
}

/// Any host of the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Node {
    /// The source of all requests.
    Client,
    /// A director.
    Director(Director),
    /// A real server on a host of its own.
    Server(Server),
    /// The sorry server.
    Sorry,
}

impl Instance {
    pub(crate) const fn vip(self) -> IpAddr {
        match self {
            Self::A => address(Family::Inet, 100),
            Self::B => address(Family::Inet, 101),
            Self::C => address(Family::Inet6, 100),
        }
    }
}

impl Node {
    /// The last part of the host's addresses.
    pub(crate) fn number(self) -> u8 {
        match self {
            Self::Client => 2,
            Self::Director(director) => 11 + director as u8,
            Self::Server(server) => 21 + server as u8,
            Self::Sorry => 29,
        }
    }

    pub(crate) fn address(self, family: Family) -> IpAddr {
        address(family, self.number())
    }
}

const fn address(family: Family, number: u8) -> IpAddr {
    match family {
        Family::Inet => IpAddr::V4(Ipv4Addr::new(10, 0, 0, number)),
        Family::Inet6 => IpAddr::V6(Ipv6Addr::new(0xfd00, 0, 0, 0, 0, 0, 0, number as u16)),
    }
}

impl fmt::Display for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Client => f.write_str("client"),
            Self::Director(director) => director.fmt(f),
            Self::Server(server) => server.fmt(f),
            Self::Sorry => f.write_str("sorry"),
        }
    }
}

impl FromStr for Node {
    type Err = ParseError;

    fn from_str(text: &str) -> Result<Self, ParseError> {
        match text {
            "client" => Ok(Self::Client),
            "sorry" => Ok(Self::Sorry),
            _ => (text.parse().map(Self::Director))
                .or_else(|_| text.parse().map(Self::Server))
                .map_err(|_| ParseError::new(text, "host")),
        }
    }
}

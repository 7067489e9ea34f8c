//! The addresses, services and IPVS rules of a site.

use std::net::{IpAddr, Ipv6Addr, SocketAddr};

use lvs_core::addr::Prefix;

/// A machine's name, and the last part of its addresses.
#[derive(Clone, Copy)]
pub(crate) struct Node {
    pub(crate) name: &'static str,
    number: u8,
}

/// The router, which has the addresses of the clients.
pub(crate) const GATEWAY: Node = Node { name: "gateway", number: 1 };
pub(crate) const MASTER: Node = Node { name: "a", number: 100 };
pub(crate) const BACKUP: Node = Node { name: "b", number: 101 };
/// The real servers. A fault of one server hits the first.
pub(crate) const SERVERS: [Node; 2] = [Node { name: "s1", number: 109 }, Node { name: "s2", number: 110 }];
const VIP: Node = Node { name: "vip", number: 111 };

pub(crate) const PERSISTENCE_SECONDS: u32 = 3600;

/// Every site has both services on the same servers, so that one play of a fault gives two rows.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Service {
    Plain,
    Sticky,
}

impl Service {
    pub(crate) const ALL: [Self; 2] = [Self::Plain, Self::Sticky];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Plain => "plain",
            Self::Sticky => "sticky",
        }
    }

    pub(crate) fn port(self) -> u16 {
        match self {
            Self::Plain => 80,
            Self::Sticky => 7885,
        }
    }
}

/// The address family and the forwarding method.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Network {
    /// Direct routing over IPv4.
    Direct,
    /// Direct routing over IPv6.
    Ipv6,
    /// NAT over IPv4, with the servers on a second segment behind the master.
    Nat,
}

impl Network {
    /// Returns a machine's address on the segment of the VIP.
    pub(crate) fn front_address(self, node: Node) -> IpAddr {
        match self {
            Self::Direct | Self::Nat => IpAddr::from([192, 168, 15, node.number]),
            Self::Ipv6 => Ipv6Addr::new(0x2001, 0xdb8, 0, 0, 0, 0, 0, node.number.into()).into(),
        }
    }

    /// Returns a machine's address on the segment of the servers, which is a separate one only with NAT.
    pub(crate) fn back_address(self, node: Node) -> IpAddr {
        match self {
            Self::Direct | Self::Ipv6 => self.front_address(node),
            Self::Nat => IpAddr::from([10, 0, 0, node.number]),
        }
    }

    pub(crate) fn vip(self) -> IpAddr {
        self.front_address(VIP)
    }

    pub(crate) fn service_address(self, service: Service) -> SocketAddr {
        SocketAddr::new(self.vip(), service.port())
    }

    /// Returns the addresses of a service's clients.
    pub(crate) fn clients(self, service: Service) -> Prefix {
        let prefix = match (self, service) {
            (Self::Ipv6, Service::Plain) => "2001:db8:c::/112",
            (Self::Ipv6, Service::Sticky) => "2001:db8:d::/112",
            (_, Service::Plain) => "198.18.0.0/16",
            (_, Service::Sticky) => "198.19.0.0/16",
        };
        prefix.parse().expect("a network")
    }

    /// Returns the lines of the rules file. They use round robin, because a hash would hide a lost session.
    pub(crate) fn rules(self) -> Vec<String> {
        let mut rules = Vec::new();
        for service in Service::ALL {
            let address = self.service_address(service);
            rules.push(match service {
                Service::Plain => format!("-A -t {address} -s rr"),
                Service::Sticky => format!("-A -t {address} -s rr -p {PERSISTENCE_SECONDS}"),
            });
            for server in SERVERS {
                rules.push(self.add_rule(service, server));
            }
        }
        rules
    }

    /// Returns the rule that adds a server to a service.
    pub(crate) fn add_rule(self, service: Service, server: Node) -> String {
        let method = if self == Self::Nat { "-m" } else { "-g" };
        format!("-a {} {method}", self.selector(service, server))
    }

    /// Returns the rule that deletes a server from a service.
    pub(crate) fn delete_rule(self, service: Service, server: Node) -> String {
        format!("-d {}", self.selector(service, server))
    }

    fn selector(self, service: Service, server: Node) -> String {
        let server = SocketAddr::new(self.back_address(server), service.port());
        format!("-t {} -r {server}", self.service_address(service))
    }
}

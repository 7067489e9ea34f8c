//! The data types that describe a simulated cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

use lvs_core::addr::{Endpoint, Prefix};
use lvs_core::conf::Config;
use lvs_core::ipvs::table::Protocol;

use crate::tools::app_server::Port;
use crate::tools::traffic::ClientProtocol;

/// The machines of a simulated cluster and the services that its clients test.
#[derive(Clone, Debug)]
pub struct Plan {
    /// The directors. The first one is the intended master.
    pub directors: Vec<Director>,
    /// The real servers.
    pub servers: Vec<Server>,
    /// The machine that runs the clients. It is also the router of every network.
    pub client_host: Machine,
    /// Maps an interface name to the name that another host uses for the same network segment.
    pub segment_aliases: BTreeMap<String, String>,
    /// One service of each kind in the configuration.
    pub services: Vec<Service>,
    /// Messages for the user about what was assumed or omitted.
    pub notes: Vec<String>,
}

/// A planned machine. Interfaces with the same name share a network segment. See also [`Plan::segment_aliases`].
#[derive(Clone, Debug, Default)]
pub struct Machine {
    /// The host name.
    pub name: String,
    /// The addresses of each interface.
    pub interfaces: BTreeMap<String, Vec<Prefix>>,
    /// The default gateways, at most one per address family.
    pub gateways: Vec<IpAddr>,
    /// The ports that the machine's test application serves.
    pub ports: BTreeSet<Port>,
}

impl Machine {
    /// Sets each family's default gateway to the first of `routers` that is on a connected network.
    pub(super) fn set_gateways(&mut self, routers: &[IpAddr]) {
        let near = |router: &&IpAddr| self.interfaces.values().flatten().any(|p| p.contains(**router));
        let of = |is_v4: bool| routers.iter().filter(|r| r.is_ipv4() == is_v4).find(near).copied();
        self.gateways = [true, false].into_iter().filter_map(of).collect();
    }
}

/// A director, or a host that shares a VIP.
#[derive(Clone, Debug)]
pub struct Director {
    /// The director's interfaces and ports.
    pub machine: Machine,
    /// The director's configuration, adapted to the lab.
    pub config: Config,
    /// The user's configuration text, edited so that it parses as `config`. If `None`, the daemons read a file that is
    /// generated from `config`.
    pub text: Option<String>,
    /// The VIPs that no VRRP instance manages, with the interfaces on which they are configured statically.
    pub static_vips: BTreeMap<IpAddr, String>,
    /// The director's firewall mark rules.
    pub marks: Vec<MarkRule>,
}

/// A firewall rule that marks packets to one port of a VIP.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MarkRule {
    /// The firewall mark to set.
    pub mark: u32,
    /// The destination address and port to match.
    pub vip: Endpoint,
    /// The protocol to match.
    pub protocol: Protocol,
}

/// A machine that hosts one or more real servers.
#[derive(Clone, Debug)]
pub struct Server {
    /// The machine's interfaces and ports.
    pub machine: Machine,
    /// The VIPs to configure on this machine. The value is true if the VIP's packets arrive through a tunnel.
    pub vips: BTreeMap<IpAddr, bool>,
}

/// A service that the simulated clients test.
#[derive(Clone, Debug)]
pub struct Service {
    /// The service's name as written in the configuration, such as `192.168.15.111:443`.
    pub name: String,
    /// A description such as `TCP, direct routing, sh, persistent`.
    pub kind: String,
    /// The address that clients connect to.
    pub address: SocketAddr,
    /// The protocol that clients use.
    pub client_protocol: ClientProtocol,
    /// Which director holds the service's VIP.
    pub holder: Holder,
    /// The application or real servers that handle the requests.
    pub backend: Backend,
}

/// Which director holds a VIP.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Holder {
    /// The master of the VRRP instance with this index.
    Instance(usize),
    /// The first director, on which the VIP is configured statically.
    First,
}

/// What handles the requests of a service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Backend {
    /// An application on the host that holds the VIP.
    Program,
    /// The index of a virtual server, and its real servers with a nonzero weight. Each real server has its index in the
    /// configuration and its machine's index in [`Plan::servers`], which is `None` if it runs on a director.
    Servers(usize, Vec<(usize, Option<usize>)>),
}

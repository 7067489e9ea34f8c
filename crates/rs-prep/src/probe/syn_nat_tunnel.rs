//! Probes real servers that the director reaches by routing: those behind NAT and those behind an IPIP tunnel.
//!
//! Each server gets two SYNs. The first goes to its own address. The second looks like a forwarded client packet: for a
//! tunnel it is encapsulated and addressed to the VIP, and for NAT it has a source outside the server's network, so that the
//! reply only arrives here if this director is the server's gateway.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::IpAddr;

use anyhow::Result;
use lvs_core::addr::Endpoint;
use lvs_core::ipvs::table::{Forward, Protocol, ServiceKey, Table, Tunnel};
use lvs_core::sys::rtnl::{RouteKind, Rtnl};
use lvs_protocol::ipvs_sysctl::IpvsSysctl;
use lvs_protocol::rs_prep::{PortState, RoutedReport};
use lvs_protocol::sysctl_command::set_permanently;

use super::address_resolution::resolve_next_hops;
use super::packet_socket::PacketSocket;
use super::syn_exchange::{Prober, Syn};
use super::timing::Timing;
use crate::finding::Finding;
use crate::firewall::Rules;
use crate::host::HostState;

/// The discard port. A SYN to it shows, by the RST, whether a host has an address and which way its replies go.
pub(super) const UNUSED_PORT: u16 = 9;
/// The UDP ports of protocols without replies: SNMP traps, syslog, NetFlow, IPFIX, sFlow, StatsD, GELF and collectd.
pub(super) const ONE_WAY_PORTS: [u16; 10] = [162, 514, 2055, 4739, 5140, 6343, 8125, 9995, 12201, 25826];

/// A real server behind NAT or a tunnel.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct RoutedServer {
    pub endpoint: Endpoint,
    method: Method,
    vip: IpAddr,
}

impl RoutedServer {
    pub(super) fn nat(vip: IpAddr, rip: IpAddr, port: u16) -> Self {
        Self { endpoint: Endpoint::new(rip, port), method: Method::Nat, vip }
    }

    /// Returns a NAT server of which only the path of the replies can be tested.
    pub(super) fn nat_replies(vip: IpAddr, rip: IpAddr, port: u16) -> Self {
        Self { method: Method::NatPath, ..Self::nat(vip, rip, port) }
    }

    pub(super) fn tunnel(vip: IpAddr, rip: IpAddr, port: u16) -> Self {
        Self { method: Method::Tunnel, ..Self::nat(vip, rip, port) }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Method {
    Nat,
    Tunnel,
    /// NAT with UDP, SCTP or the wildcard port. A SYN tests only the path of the replies.
    NatPath,
    /// The server cannot be probed: its tunnel carries no TCP port, or it uses GUE, GRE or mixed address families.
    Unsupported,
}

/// The responses of one NAT or tunnel real server to the SYN probes. A field is `None` if its SYN was not sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RoutedResult {
    server: RoutedServer,
    /// The response at the server's own address.
    rip: Option<PortState>,
    /// The response to the simulated client.
    pub client: Option<PortState>,
    /// For NAT, whether replies to distant clients come back through this director.
    pub replies_return: Option<bool>,
    /// True if the MAC address of the next hop is unknown.
    pub is_unresolved: bool,
    /// True if no client was simulated, because a SNAT rule may apply to the real ones.
    pub may_have_snat: bool,
    is_on_link: bool,
    /// True if a SNAT rule would apply to the clients' packets, were `net.ipv4.vs.conntrack` on.
    has_idle_snat: bool,
}

/// Returns the NAT and tunnel servers of a VIP, or of one of its ports.
pub(crate) fn servers(table: &Table, vip: IpAddr, port: Option<u16>) -> Vec<RoutedServer> {
    let mut found = BTreeSet::new();
    for (key, entry) in &table.services {
        let ServiceKey::Addr { protocol, vip: service } = *key else { continue };
        if service.addr != vip || port.is_some_and(|port| port != service.port) {
            continue;
        }
        for (&endpoint, server) in &entry.servers {
            let has_syn =
                protocol == Protocol::Tcp && endpoint.port != 0 && endpoint.addr.is_ipv4() == vip.is_ipv4();
            let method = match server.forward {
                Forward::Masq if has_syn => Method::Nat,
                Forward::Masq if endpoint.addr.is_ipv4() == vip.is_ipv4() => Method::NatPath,
                Forward::Tunnel(Tunnel::Ipip) if has_syn => Method::Tunnel,
                Forward::Masq | Forward::Tunnel(_) => Method::Unsupported,
                _ => continue,
            };
            found.insert(RoutedServer { endpoint, method, vip });
        }
    }
    found.into_iter().collect()
}

/// The SYNs for one server, before its next hop is resolved.
struct Probe {
    /// The index of the server's entry in the results.
    result: usize,
    next_hop: IpAddr,
    from: IpAddr,
    /// The source of the SYN that simulates a client, if one is sent.
    client: Option<IpAddr>,
}

/// Probes the servers, each on the interface that its route leads through. `rules` is `None` if they are unknown.
/// `vips` is the sorted list of all known VIPs.
///
/// # Errors
/// The routes cannot be read, or an interface cannot be used.
pub(crate) fn probe(
    host: &HostState,
    vips: &[IpAddr],
    servers: &[RoutedServer],
    rules: Option<&Rules>,
    timing: Timing,
) -> Result<Vec<RoutedResult>> {
    let mut rtnl = Rtnl::open()?;
    // SNAT rules apply to load-balanced connections only with this setting.
    let has_conntrack = IpvsSysctl::Conntrack.is_on();

    let mut results = Vec::new();
    let mut by_device: BTreeMap<&str, Vec<Probe>> = BTreeMap::new();
    for &server in servers {
        let (rip, result) = (server.endpoint.addr, results.len());
        let route = rtnl.route_to(rip).ok().flatten();
        let is_on_link = route.as_ref().is_some_and(|route| route.gateway.is_none());
        let unroutable = route.is_none().then_some(PortState::Silent);
        results.push(RoutedResult { rip: unroutable, ..RoutedResult::new(server, is_on_link) });
        let Some(route) =
            route.filter(|route| route.kind != RouteKind::Local && server.method != Method::Unsupported)
        else {
            continue;
        };

        let nic = host.nics.iter().find(|nic| Some(nic.index) == route.link && nic.arp);
        let Some(nic) = nic else { continue };
        let own = host.addresses.iter().filter(|own| own.device == nic.name).map(|own| own.prefix.addr);
        let Some(from) = source(route.source.into_iter().chain(own), server, vips) else { continue };
        let masquerades = rules.map(|rules| rules.masquerades(&nic.name, rip));
        let mut probe = Probe { result, next_hop: route.gateway.unwrap_or(rip), from, client: None };
        if server.method == Method::Tunnel {
            probe.client = Some(from);
        } else if has_conntrack && masquerades != Some(false) {
            results[result].replies_return = masquerades;
            results[result].may_have_snat = true;
        } else if host.addresses_of(server.vip).next().is_some() {
            results[result].has_idle_snat = masquerades == Some(true);
            probe.client = distant_client(host, rip);
        }
        by_device.entry(&nic.name).or_default().push(probe);
    }

    for (device, probes) in by_device {
        exchange(&mut PacketSocket::on(device)?, host, &probes, &mut results, timing)?;
    }
    Ok(results.into_iter().map(RoutedResult::concluded).collect())
}

/// Selects the first suitable source address. A tunnel server that has a VIP itself would not reply to it.
fn source(own: impl Iterator<Item = IpAddr>, server: RoutedServer, vips: &[IpAddr]) -> Option<IpAddr> {
    let usable = own.filter(|addr| *addr != server.vip && addr.is_ipv4() == server.vip.is_ipv4());
    usable.min_by_key(|addr| {
        let is_link_local = matches!(addr, IpAddr::V6(addr) if addr.is_unicast_link_local());
        (is_link_local, server.method == Method::Tunnel && vips.binary_search(addr).is_ok())
    })
}

/// Returns a documentation address (RFC 5737, RFC 3849) outside this host's networks, so that no real host gets the reply.
pub(super) fn distant_client(host: &HostState, rip: IpAddr) -> Option<IpAddr> {
    let v4 = [[203, 0, 113, 254], [198, 51, 100, 254], [192, 0, 2, 254]].map(IpAddr::from);
    let v6 = [0xffff, 0xfffe].map(|net| IpAddr::from([0x2001, 0xdb8, net, 0, 0, 0, 0, 0xfe]));
    let is_distant = |addr: &IpAddr| host.addresses.iter().all(|own| !own.prefix.contains(*addr));
    v4.into_iter().chain(v6).filter(|addr| addr.is_ipv4() == rip.is_ipv4()).find(is_distant)
}

/// Resolves the next hops on one interface, sends the SYNs, and enters the responses in `results`.
fn exchange(
    wire: &mut PacketSocket,
    host: &HostState,
    probes: &[Probe],
    results: &mut [RoutedResult],
    timing: Timing,
) -> Result<()> {
    let macs = resolve_next_hops(wire, host, &probes.iter().map(|probe| probe.next_hop).collect(), timing)?;
    let (mut sent, mut syns, mut guarded) = (Vec::new(), Vec::new(), BTreeSet::new());
    for probe in probes {
        let result = &mut results[probe.result];
        let Some(&mac) = macs.get(&probe.next_hop) else {
            result.is_unresolved = true;
            result.rip = Some(PortState::Silent);
            result.client = probe.client.map(|_| PortState::Silent);
            continue;
        };
        let RoutedServer { endpoint: Endpoint { addr: rip, port }, method, vip } = result.server;
        let port = if method == Method::NatPath { UNUSED_PORT } else { port };
        let plain = Syn { rip, to: Endpoint::new(rip, port), from: probe.from, mac, is_tunneled: false };
        let client = if method == Method::Tunnel {
            guarded.insert(vip);
            Some(Syn { to: Endpoint::new(vip, port), is_tunneled: true, ..plain })
        } else {
            probe.client.map(|from| Syn { from, ..plain })
        };
        syns.extend(client.into_iter().chain([plain]));
        sent.push((probe.result, plain, client));
    }
    let responses = Prober::new(wire, host, guarded).exchange(syns, timing, &|_, _| true)?;
    let state = |syn: Syn| Some(responses.get(&syn)?.map_or(PortState::Silent, |(state, _)| state));
    for (index, plain, client) in sent {
        results[index].rip = state(plain);
        results[index].client = client.and_then(state);
    }
    Ok(())
}

impl RoutedResult {
    fn new(server: RoutedServer, is_on_link: bool) -> Self {
        Self {
            server,
            rip: None,
            client: None,
            replies_return: None,
            is_unresolved: false,
            may_have_snat: false,
            is_on_link,
            has_idle_snat: false,
        }
    }

    /// Returns true if nothing shows that the host is up.
    pub(super) fn is_unreachable(&self) -> bool {
        let is_silent =
            self.rip == Some(PortState::Silent) && self.client.is_none_or(|state| state == PortState::Silent);
        self.is_unresolved || is_silent && !self.is_on_link
    }

    /// Reports a broken tunnel from the responses of an unused port, where a refusal counts as success.
    pub(super) fn tunnel_finding(&self) -> Option<Finding> {
        if self.rip? == PortState::Silent || self.client? != PortState::Silent {
            return None;
        }
        let (rip, vip) = (self.server.endpoint.addr, self.server.vip);
        let finding = Self { rip: Some(PortState::Open), ..*self }.finding()?;
        let sentence = format!("{rip} responds at its own address, but not at {vip} through the tunnel");
        Some(Finding { subject: rip.to_string(), sentence, ..finding })
    }

    pub(crate) fn report(&self) -> RoutedReport {
        let Self { server: RoutedServer { endpoint, method, .. }, rip, client, replies_return, .. } = *self;
        let method = match method {
            Method::Nat => "nat",
            Method::Tunnel => "tunnel",
            Method::NatPath | Method::Unsupported => "unsupported",
        };
        let server = (endpoint.addr, endpoint.port).into();
        RoutedReport { server, method: method.to_owned(), rip, client, replies_return }
    }

    /// Derives `replies_return`, and removes the responses that say nothing about the service.
    fn concluded(mut self) -> Self {
        let responds = |state: PortState| state != PortState::Silent;
        if self.server.method != Method::Tunnel && self.rip.is_some_and(responds) {
            self.replies_return = self.client.map(responds).or(self.replies_return);
        }
        if self.server.method == Method::NatPath {
            (self.rip, self.client) = (None, None);
        }
        self
    }

    /// Reports a NAT server whose replies do not come back.
    fn reply_finding(&self) -> Finding {
        let at = self.server.endpoint;
        let bypass = format!("{at}: its replies to distant clients do not come back through this director");
        // A router may drop the simulated client's packets, or route only the real clients' networks back.
        let is_certain =
            self.is_on_link && !(self.server.method == Method::NatPath && ONE_WAY_PORTS.contains(&at.port));
        let new = if is_certain { Finding::error } else { Finding::warning };
        if self.has_idle_snat {
            let sentence =
                format!("{bypass}: the SNAT rule has no effect on IPVS while net.ipv4.vs.conntrack is 0");
            return new("nat-conntrack", &at, sentence)
                .command(set_permanently(IpvsSysctl::Conntrack.name(), 1))
                .advice(
                    "then exempt the services' replies from source NAT, as 'ipvsctl settings' shows"
                        .to_owned(),
                );
        }
        new("nat-gateway", &at, bypass).advice(if self.is_on_link {
            format!(
                "on {}: ip route replace default via DIRECTOR, using the directors' floating address",
                at.addr
            )
        } else {
            format!("on the routers before {}: route the clients' networks through the directors", at.addr)
        })
    }

    /// Returns the finding that the responses indicate, or `None` if the server works or was not probed.
    pub(crate) fn finding(&self) -> Option<Finding> {
        use PortState::{Closed, Open, Silent, Unknown};
        let (rip, vip) = (self.server.endpoint.addr, self.server.vip);
        if self.replies_return == Some(false) && self.rip != Some(Closed) {
            return Some(self.reply_finding());
        }
        let (code, cause, advice) = match (self.rip?, self.client, self.server.method) {
            (_, Some(Open | Unknown), _) | (Open, None, _) | (Unknown, ..) => return None,
            (Closed, ..) => ("no-service", "nothing listens on the port", "start the service".to_owned()),
            (Silent, ..) => (
                "no-service",
                "it is down or unreachable, or a firewall drops the port",
                "start the service".to_owned(),
            ),
            (Open, Some(Closed), Method::Nat) => {
                ("nat-refused", "it rejects distant clients", "check the firewall".to_owned())
            }
            (Open, Some(Closed), _) => (
                "rip-only",
                "the service is bound to the RIP only",
                format!("let the service listen on {vip} too"),
            ),
            (Open, Some(Silent), _) => (
                "tunnel-broken",
                "the tunnel device or the VIP is missing there, or rp_filter or a firewall drops its packets",
                format!("rs-prep check --fix --tunnel {vip}"),
            ),
        };
        // A router between the two networks may drop replies from the VIP to a director although clients receive theirs.
        let new = if code == "tunnel-broken" && !self.is_on_link { Finding::warning } else { Finding::error };
        Some(
            new(code, &self.server.endpoint, format!("{self}: {cause}"))
                .advice(format!("on {rip}: {advice}")),
        )
    }
}

impl fmt::Display for RoutedResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [rip, client] = [self.rip, self.client].map(|state| state.map_or("not probed", PortState::name));
        let path = if self.server.method == Method::Nat { "NAT" } else { "tunnel" };
        match self.rip {
            None => write!(f, "{}: not probed", self.server.endpoint),
            Some(_) => write!(f, "{}: RIP {rip}, {path} {client}", self.server.endpoint),
        }
    }
}

#[cfg(test)]
mod tests {
    use PortState::{Closed, Open, Silent};

    use super::*;

    #[test]
    fn client_path_is_blamed_only_when_the_server_itself_responds() {
        let code = |method, rip, client| {
            let server = RoutedServer {
                endpoint: Endpoint::new([10, 0, 0, 2], 80),
                method,
                vip: [10, 0, 0, 1].into(),
            };
            RoutedResult { rip, client, ..RoutedResult::new(server, true) }
                .concluded()
                .finding()
                .map(|found| found.code)
        };
        assert_eq!(code(Method::Nat, Some(Open), Some(Open)), None);
        assert_eq!(code(Method::Nat, Some(Open), None), None);
        assert_eq!(code(Method::Unsupported, None, None), None);
        assert_eq!(code(Method::NatPath, Some(Closed), Some(Closed)), None);
        assert_eq!(code(Method::NatPath, Some(Silent), Some(Silent)), None);
        assert_eq!(code(Method::NatPath, Some(Closed), Some(Silent)), Some("nat-gateway"));
        assert_eq!(code(Method::Nat, Some(Open), Some(Silent)), Some("nat-gateway"));
        assert_eq!(code(Method::Nat, Some(Silent), Some(Silent)), Some("no-service"));
        assert_eq!(code(Method::Tunnel, Some(Open), Some(Silent)), Some("tunnel-broken"));
        assert_eq!(code(Method::Tunnel, Some(Open), Some(Closed)), Some("rip-only"));
    }
}

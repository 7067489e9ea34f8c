//! Probes real servers that the director reaches by routing: those behind NAT and those behind an IPIP tunnel.
//!
//! Each server gets two SYNs. The first goes to its own address. The second looks like a forwarded client packet: for a
//! tunnel it is encapsulated and addressed to the VIP, and for NAT it has a source outside the server's network, so that the
//! reply only arrives here if this director is the server's gateway.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use anyhow::Result;
use lvs_core::addr::{Endpoint, Mac};
use lvs_core::ipvs::table::{Forward, Protocol, ServiceKey, Table, Tunnel};
use lvs_core::sys::clock;
use lvs_core::sys::ethernet::channel::PORTS;
use lvs_core::sys::ethernet::{self, ParsedFrame, Path};
use lvs_core::sys::rtnl::{RouteKind, Rtnl};
use lvs_core::sys::socket::raw::Route;
use lvs_core::sys::sysctl::{self, Key};
use lvs_protocol::rs_prep::{PortState, RoutedReport};
use lvs_protocol::sysctl_command::set_permanently;

use super::address_resolution::neighbours;
use super::packet_socket::{PacketSocket, RESEND_AFTER};
use crate::finding::Finding;
use crate::firewall::Rules;
use crate::host::HostState;

const ETHERNET_HEADER_BYTES: usize = 14;
const IPPROTO_IPIP: u8 = 4;
const IPPROTO_IPV6: u8 = 41;
/// The discard port. A SYN to it shows, by the RST, whether a host has an address and which way its replies go.
pub(super) const UNUSED_PORT: u16 = 9;
/// The UDP ports of protocols without replies: SNMP traps, syslog, NetFlow, IPFIX, sFlow, StatsD, GELF and collectd.
const ONE_WAY_PORTS: [u16; 10] = [162, 514, 2055, 4739, 5140, 6343, 8125, 9995, 12201, 25826];

/// A real server behind NAT or a tunnel.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct RoutedServer {
    pub endpoint: Endpoint,
    method: Method,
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
    client: Option<PortState>,
    /// For NAT, whether replies to distant clients come back through this director.
    replies_return: Option<bool>,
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
            found.insert(RoutedServer { endpoint, method });
        }
    }
    found.into_iter().collect()
}

/// A SYN that awaits its response.
struct Syn {
    /// The index of the server's entry in the results.
    result: usize,
    is_client: bool,
    next_hop: IpAddr,
    from: IpAddr,
    to: Endpoint,
    /// The outer IP header, for a SYN sent through a tunnel.
    tunnel: Option<Route>,
    response: Option<PortState>,
}

/// Probes the servers, each on the interface that its route leads through. `rules` is `None` if they are unknown.
///
/// # Errors
/// The routes cannot be read, or an interface cannot be used.
pub(crate) fn probe(
    host: &HostState,
    vip: IpAddr,
    servers: &[RoutedServer],
    rules: Option<&Rules>,
    timeout: Duration,
) -> Result<Vec<RoutedResult>> {
    let mut rtnl = Rtnl::open()?;
    let holds_vip = host.addresses_of(vip).next().is_some();
    // SNAT rules apply to load-balanced connections only with this setting.
    let has_conntrack =
        matches!(sysctl::read(&Key::path("net/ipv4/vs/conntrack")), Ok(Some(value)) if value != 0);
    let mut results = Vec::new();
    let mut by_device: BTreeMap<&str, Vec<Syn>> = BTreeMap::new();
    for &server in servers {
        let (rip, result) = (server.endpoint.addr, results.len());
        let route = rtnl.route_to(rip).ok().flatten();
        let is_on_link = route.as_ref().is_some_and(|route| route.gateway.is_none());
        results.push(RoutedResult {
            server,
            rip: route.is_none().then_some(PortState::Silent),
            client: None,
            replies_return: None,
            is_on_link,
            has_idle_snat: false,
        });
        let Some(route) =
            route.filter(|route| route.kind != RouteKind::Local && server.method != Method::Unsupported)
        else {
            continue;
        };
        let nic = host.nics.iter().find(|nic| Some(nic.index) == route.link && nic.arp);
        let Some(nic) = nic else { continue };
        // A tunnel server holds the VIP itself and would not reply to it.
        let own = host.addresses.iter().filter(|own| own.device == nic.name).map(|own| own.prefix.addr);
        let is_usable = |addr: &IpAddr| *addr != vip && addr.is_ipv4() == rip.is_ipv4();
        let Some(from) = route.source.into_iter().chain(own).find(is_usable) else { continue };
        let next_hop = route.gateway.unwrap_or(rip);
        let port = if server.method == Method::NatPath { UNUSED_PORT } else { server.endpoint.port };
        let masquerades = rules.map(|rules| rules.masquerades(&nic.name, rip));
        let plain = || Syn {
            result,
            is_client: false,
            next_hop,
            from,
            to: Endpoint::new(rip, port),
            tunnel: None,
            response: None,
        };
        let syns = by_device.entry(&nic.name).or_default();
        syns.push(plain());
        if server.method == Method::Tunnel {
            let tunnel = Some(Route { src: from, dst: rip, ttl: 64, id: 0 });
            let to = Endpoint::new(vip, server.endpoint.port);
            syns.push(Syn { is_client: true, to, tunnel, ..plain() });
        } else if has_conntrack && masquerades != Some(false) {
            results[result].replies_return = masquerades;
        } else if holds_vip {
            results[result].has_idle_snat = masquerades == Some(true);
            syns.extend(distant_client(host, rip).map(|from| Syn { is_client: true, from, ..plain() }));
        }
    }
    conclude(by_device, results, timeout)
}

/// Sends the SYNs of each device and enters the answers in `results`.
fn conclude(
    by_device: BTreeMap<&str, Vec<Syn>>,
    mut results: Vec<RoutedResult>,
    timeout: Duration,
) -> Result<Vec<RoutedResult>> {
    for (device, mut syns) in by_device {
        syns.truncate(PORTS.len());
        let Some(first) = syns.first() else { continue };
        let known = neighbours(first.next_hop)?;
        exchange(&mut PacketSocket::on(device)?, &mut syns, &known, timeout)?;
        for syn in syns {
            let result = &mut results[syn.result];
            let slot = if syn.is_client { &mut result.client } else { &mut result.rip };
            *slot = Some(syn.response.unwrap_or(PortState::Silent));
        }
    }
    Ok(results.into_iter().map(RoutedResult::concluded).collect())
}

/// Returns a documentation address (RFC 5737, RFC 3849) outside this host's networks, so that no real host gets the reply.
pub(super) fn distant_client(host: &HostState, rip: IpAddr) -> Option<IpAddr> {
    let v4 = [[203, 0, 113, 254], [198, 51, 100, 254], [192, 0, 2, 254]].map(IpAddr::from);
    let v6 = [0xffff, 0xfffe].map(|net| IpAddr::from([0x2001, 0xdb8, net, 0, 0, 0, 0, 0xfe]));
    let is_distant = |addr: &IpAddr| host.addresses.iter().all(|own| !own.prefix.contains(*addr));
    v4.into_iter().chain(v6).filter(|addr| addr.is_ipv4() == rip.is_ipv4()).find(is_distant)
}

/// Resolves the next hops, sends the SYNs, and resets every connection that a server accepts. `known` is the kernel's
/// neighbour table.
fn exchange(
    wire: &mut PacketSocket,
    syns: &mut [Syn],
    known: &[(Mac, IpAddr)],
    timeout: Duration,
) -> Result<()> {
    let start = clock::now();
    let sequence = start.as_nanos() as u32;
    // The ports differ between runs, because a server may still remember the previous SYN.
    let ports: Vec<u16> =
        PORTS.cycle().skip(sequence as usize / 1000 % PORTS.len()).take(syns.len()).collect();
    let mut macs: BTreeMap<IpAddr, Mac> = BTreeMap::new();
    let send = |wire: &PacketSocket, syn: &Syn, port, mac, segment: &dyn Fn(&Path) -> Vec<u8>| {
        let frame = segment(&Path { own: wire.mac, mac, from: Endpoint::new(syn.from, port), to: syn.to });
        let Some(outer) = syn.tunnel else { return wire.send(&frame) };
        let protocol = if outer.dst.is_ipv4() { IPPROTO_IPIP } else { IPPROTO_IPV6 };
        wire.send(&ethernet::direct(wire.mac, mac, protocol, outer, &frame[ETHERNET_HEADER_BYTES..]))
    };
    let open = |path: &Path| ethernet::syn(path, sequence);
    for wait in RESEND_AFTER.into_iter().filter(|wait| *wait < timeout).chain([timeout]) {
        if wait == timeout {
            // Overlay networks such as flannel have static entries for next hops that do not answer ARP.
            for (mac, addr) in known {
                macs.entry(*addr).or_insert(*mac);
            }
        }
        let mut unresolved = BTreeSet::new();
        for (syn, port) in syns.iter().zip(&ports).filter(|(syn, _)| syn.response.is_none()) {
            match macs.get(&syn.next_hop) {
                Some(mac) => send(wire, syn, *port, *mac, &open)?,
                None if unresolved.insert(syn.next_hop) => {
                    wire.query(syn.next_hop)?;
                }
                None => {}
            }
        }
        wire.listen(start + wait, |wire, packet| {
            match packet {
                ParsedFrame::Claim { addr, mac, answer: true } if unresolved.remove(&addr) => {
                    macs.insert(addr, mac);
                    for (syn, port) in syns.iter().zip(&ports).filter(|(syn, _)| syn.next_hop == addr) {
                        send(wire, syn, *port, mac, &open)?;
                    }
                }
                ParsedFrame::Tcp { from, port, open, reset, ack, .. } => {
                    let syn = syns.iter_mut().zip(&ports).find(|(syn, own)| **own == port && syn.to == from);
                    let Some((syn, _)) = syn else { return Ok(false) };
                    if let Some(mac) = macs.get(&syn.next_hop).filter(|_| !reset) {
                        send(wire, syn, port, *mac, &|path| ethernet::rst(path, ack))?;
                    }
                    if open || reset {
                        syn.response.get_or_insert(if open { PortState::Open } else { PortState::Closed });
                    }
                }
                ParsedFrame::Claim { .. } => {}
            }
            Ok(syns.iter().all(|syn| syn.response.is_some()))
        })?;
        if syns.iter().all(|syn| syn.response.is_some()) {
            break;
        }
    }
    Ok(())
}

impl RoutedResult {
    pub(crate) fn report(&self) -> RoutedReport {
        let Self { server: RoutedServer { endpoint, method }, rip, client, replies_return, .. } = *self;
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
            return new("nat-conntrack", &at, sentence).command(set_permanently("net.ipv4.vs.conntrack", 1));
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
    pub(crate) fn finding(&self, vip: IpAddr) -> Option<Finding> {
        use PortState::{Closed, Open, Silent, Unknown};
        let rip = self.server.endpoint.addr;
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
            let server = RoutedServer { endpoint: Endpoint::new([10, 0, 0, 2], 80), method };
            RoutedResult { server, rip, client, replies_return: None, is_on_link: true, has_idle_snat: false }
                .concluded()
                .finding([10, 0, 0, 1].into())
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

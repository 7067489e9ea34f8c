//! Gives each virtual service its verdict.
//!
//! Anyone can cause handshakes that do not complete, so those alone are no problem. But they overrule the probes.

mod stranded_clients;

use std::collections::BTreeSet;
use std::net::IpAddr;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::table::Protocol;
use lvs_core::runtime::firewall::{Action, Translation};
use lvs_protocol::doctor::Service;
use lvs_protocol::rs_prep::PortState;
use lvs_protocol::vrrpd::State;

use super::client_path::{self, FirstPacket, client_test};
use super::own_firewall::OwnFirewall;
use super::traffic::Traffic;
use crate::diagnose::{fixes, vrrp};
use crate::evidence::{Evidence, MAX_SUCCESS_AGE, TableServer, TableService};
use crate::floating::DATABASE_PORTS;
use crate::report::Severity::{Critical, Note, Warning};
use crate::report::{Code, Problems, Scope, Subject};

/// Each service is compared with every sampled connection and every problem.
const MAX_SERVICES: usize = 500;
/// Linux sends the first TCP keepalive after this time.
const TCP_KEEPALIVE_SECS: u64 = 7200;
const DEFAULT_TCP_TIMEOUT_SECS: u64 = 900;
/// A shorter timeout also breaks slow responses. Sites with short requests choose 30 s on purpose.
const MIN_TCP_TIMEOUT_SECS: u64 = 15;

pub(in crate::diagnose) fn diagnose(evidence: &Evidence, found: &mut Problems) -> Vec<Service> {
    let mut services = Vec::new();
    for table in evidence.ipvs.services() {
        services.push(if services.len() < MAX_SERVICES {
            VirtualService::new(evidence, table).verdict(found)
        } else {
            Service::not_tested(&table.name(), "there are too many services", "ipvsctl top")
        });
    }
    let listed: BTreeSet<_> = evidence.ipvs.services().iter().map(TableService::name).collect();
    for (name, service) in evidence.config.summary.services.iter().filter(|(name, _)| !listed.contains(*name))
    {
        let subject = Subject::of(name);
        services.push(match (found.critical().find(|problem| problem.subject == subject), service.vip) {
            (Some(problem), _) => Service::failing(name, &problem.cause),
            (None, Some(vip)) if !client_path::holds(evidence, vip) => Service::on_standby(name),
            (None, _) if evidence.ipvs.table.get().is_none() => {
                Service::not_tested(name, "the IPVS table cannot be read", "sudo ipvsctl -Ln")
            }
            (None, _) => Service::not_tested(name, "it was not found in the IPVS table", "ipvsctl -Ln"),
        });
    }
    services
}

struct VirtualService<'a> {
    evidence: &'a Evidence,
    table: &'a TableService,
    name: String,
    /// The service's address, or those that the rules for its firewall mark name.
    vips: BTreeSet<IpAddr>,
    /// The real servers that get new clients.
    servers: Vec<&'a TableServer>,
    clients: Traffic<'a>,
    /// The connections from this director and from the real servers.
    inside: Traffic<'a>,
    firewall: OwnFirewall<'a>,
}

impl<'a> VirtualService<'a> {
    fn new(evidence: &'a Evidence, table: &'a TableService) -> Self {
        let servers = table.servers.iter().filter(|server| server.weight > 0).collect();
        let (clients, inside) = Traffic::of(&evidence.ipvs, &evidence.network, table);
        let firewall = OwnFirewall::new(evidence, table);
        // A client that gives up its handshake leaves TIME_WAIT. Otherwise, only a connection with NAT ends that way.
        let is_time_wait_normal = table.servers.iter().any(TableServer::is_nat) && !firewall.may_drop_data();
        let clients = clients.only(|entry| entry.state != "TIME_WAIT" || is_time_wait_normal);
        Self {
            evidence,
            table,
            name: table.name(),
            vips: evidence.vips_of(table),
            servers,
            clients,
            inside,
            firewall,
        }
    }

    fn has_nat(&self) -> bool {
        self.servers.iter().any(|server| server.is_nat())
    }

    fn is_local(&self, server: &TableServer) -> bool {
        server.address.is_loopback() || self.evidence.network.has(server.address)
    }

    fn is_held(&self) -> bool {
        if self.vips.is_empty() {
            let states = vrrp::states(self.evidence);
            return states.is_empty() || states.values().any(|state| *state == State::Master);
        }
        self.vips.iter().any(|vip| client_path::holds(self.evidence, *vip))
    }

    fn verdict(&self, found: &mut Problems) -> Service {
        let (name, held_here) = (&self.name, self.is_held());
        self.missing_mark_rule(held_here, found);
        for vip in &self.vips {
            if let Some(cause) = client_path::vip_problem(self.evidence, *vip, found) {
                return Service { held_here, ..Service::failing(name, cause) };
            }
        }
        if !held_here {
            return Service::on_standby(name);
        }
        let stranded = self.stranded_clients(found);
        self.idle_connections(found);
        self.diverted_clients(found);
        self.firewall.diagnose(&self.clients, found);
        if let Some(cause) = self.known_cause(found) {
            return Service::failing(name, cause);
        }
        let stalled = self.stalled_handshakes(found);
        match stranded.or(self.inside_client(found)) {
            Some(cause) => self.not_tested(&cause),
            None => self.without_problem(stalled, found),
        }
    }

    /// Returns the cause of a critical problem that affects this service.
    fn known_cause<'p>(&self, found: &'p Problems) -> Option<&'p str> {
        let subject = Subject::of(&self.name);
        let problem = found.critical().find(|problem| match problem.code {
            Code::IpvsOff | Code::ConnMax | Code::NfConntrackMax => true,
            Code::Forwarding | Code::ForwardFirewall => self.has_nat(),
            _ if problem.subject == subject => true,
            Code::Firewall => self.firewall.is_closed(),
            _ if !self.is_in(&problem.scope) => false,
            _ => self.servers.iter().any(|server| problem.subject.is_server(server.endpoint())),
        })?;
        Some(&problem.cause)
    }

    fn is_in(&self, scope: &Scope) -> bool {
        match scope {
            Scope::All => true,
            // A firewall mark whose rules name no address may be for any VIP.
            Scope::Vip(vip) => self.vips.is_empty() || self.vips.contains(vip),
            Scope::Service(name) => *name == self.name,
        }
    }

    /// Returns `None` for a firewall mark, or if the rules are unknown.
    fn first_packet(&self) -> Option<FirstPacket<'_>> {
        FirstPacket::to_vip(self.evidence, self.table.protocol(), self.table.endpoint()?)
    }

    /// Reports a DNAT rule that takes all clients before IPVS sees them.
    fn diverted_clients(&self, found: &mut Problems) {
        let Some(packet) = self.first_packet() else { return };
        let Translation::Yes(rule) = packet.translation() else { return };
        if rule.action == Action::Dnat && self.clients.last_success().is_none() {
            let cause = format!("a NAT rule sends the clients of {} elsewhere ({})", self.name, rule.text);
            let fix = "iptables -t nat -S  # delete the rule, or limit it to this host's own address";
            found.add(Critical, Code::Dnat, &self.name, &cause, fix);
        }
    }

    fn missing_mark_rule(&self, is_held: bool, found: &mut Problems) {
        let Some(mark) = self.table.mark else { return };
        let Some(rules) = self.evidence.mark_rules(mark) else { return };
        // tc and eBPF programs can set marks too.
        if !rules.is_empty() || self.table.stats.packets_in_per_second > 0 {
            return;
        }
        let is_ipv6 = self.table.is_ipv6();
        let vips: Vec<_> = self.evidence.config.vips().filter(|vip| vip.is_ipv6() == is_ipv6).collect();
        let vip = if let [vip] = vips[..] { vip.to_string() } else { "VIP".to_owned() };
        let tool = if is_ipv6 { "ip6tables" } else { "iptables" };
        let cause = format!("no firewall rule sets mark {mark}, so no packet reaches {}", self.name);
        let fix = format!("{tool} -t mangle -A PREROUTING -d {vip} -j MARK --set-mark {mark}");
        found.add(if is_held { Critical } else { Warning }, Code::NoMarkRule, &self.name, &cause, &fix);
    }

    /// Notes handshakes that have not completed, and returns their description.
    fn stalled_handshakes(&self, found: &mut Problems) -> Option<String> {
        let (name, network) = (&self.name, &self.evidence.network);
        // The clients on one side of the router, or those of one server, may fail while the others are served.
        let distant = self.clients.only(|entry| !network.is_on_link(entry.client.addr));
        let nearby = self.clients.only(|entry| network.is_on_link(entry.client.addr));
        let mut stalled = distant.stalled().or(nearby.stalled());
        for server in &self.servers {
            stalled = stalled.or(self.clients.only(|entry| server.has(entry)).stalled());
        }
        let entry = stalled?;
        let (client, server) = (entry.client.addr, entry.server.addr);
        let cause = format!("connections to {name} have not completed, such as that of {client} on {server}");
        if self.has_nat() && network.fixed.iter().any(|(net, _)| net.contains(client) && net.contains(server))
        {
            let cause = format!("{cause}: both are on one network, so the replies may bypass the director");
            found.add(Note, Code::NatLocalClient, name, &cause, &fixes::snat(self.evidence, server));
        } else {
            let fix = format!("on {server}: lvs-doctor; ip route get {client}  # if that is a real client");
            found.add(Note, Code::NoReplies, name, &cause, &fix);
        }
        Some(cause)
    }

    /// Explains connections from this director or from a real server that hang.
    fn inside_client(&self, found: &mut Problems) -> Option<String> {
        if !self.inside.is_waiting() {
            return None;
        }
        let entry = self.inside.entries.iter().find(|entry| entry.state == "SYN_RECV")?;
        let client = entry.client.addr;
        let role = if self.evidence.network.has(client) { "director" } else { "real server" };
        let cause = format!("connections from the {role} {client} hang: their replies may bypass IPVS");
        let fix =
            if self.has_nat() { fixes::snat(self.evidence, entry.server.addr) } else { self.client_test() };
        found.add(Note, Code::InsideClient, &self.name, &cause, &fix);
        Some(cause)
    }

    /// Points out the idle timeout if it is short, or the clients seem to keep idle connections. An expired one leaves no trace.
    fn idle_connections(&self, found: &mut Problems) {
        let (name, timeout) = (&self.name, self.evidence.ipvs.timeouts().tcp);
        let has_idle =
            self.clients.entries.iter().any(|e| e.state == "ESTABLISHED" && e.expires < timeout / 2);
        let is_database = DATABASE_PORTS.contains(&self.table.port.unwrap_or(0));
        let needed = if has_idle || is_database { TCP_KEEPALIVE_SECS } else { DEFAULT_TCP_TIMEOUT_SECS };
        if self.table.protocol() == Protocol::Tcp && timeout < needed {
            let cause = format!("IPVS forgets a connection to {name} that is idle for {timeout} s");
            let fix = if self.evidence.config.is_table {
                "ipvsctl --set 7500 0 0  # at each boot, unless clients send keepalives".to_owned()
            } else {
                fixes::edit(self.evidence, "add lvs_timeouts tcp 7500, unless clients send keepalives")
            };
            let resets_clients = timeout < MIN_TCP_TIMEOUT_SECS && self.table.stats.connections > 0;
            found.add(if resets_clients { Warning } else { Note }, Code::IdleTimeout, name, &cause, &fix);
        }
    }

    fn without_problem(&self, stalled: Option<String>, found: &mut Problems) -> Service {
        if let Some(served) = self.recent_client(true) {
            return served;
        }
        let limit = self.limit(found);
        if let Some(served) = self.recent_client(false) {
            return served;
        }
        for flow in self.clients.entries.iter().filter(|entry| entry.state == "UDP") {
            if !self.servers.iter().any(|server| server.has(flow)) {
                return self
                    .not_tested(&format!("UDP clients stay with {}, which is out of use", flow.server));
            }
        }
        if self.table.protocol() == Protocol::Udp
            && self.has_nat()
            && self.table.stats.packets_out_per_second > 0
        {
            let is_distant =
                self.clients.entries.iter().any(|e| !self.evidence.network.is_on_link(e.client.addr));
            return Service::served_client(
                &self.name,
                is_distant,
                "is active, and replies pass this director",
            );
        }
        match limit.or(stalled).or_else(|| self.gap_in_probes()) {
            Some(reason) => self.not_tested(&reason),
            None => Service::served(
                &self.name,
                "each active real server accepts a test connection from this host",
            ),
        }
    }

    /// Returns a verdict if the latest client from beyond this host's networks, or else from within them, has connected.
    fn recent_client(&self, is_distant: bool) -> Option<Service> {
        let clients = self.clients.only(|e| self.evidence.network.is_on_link(e.client.addr) != is_distant);
        let age = clients.last_success()?;
        if age > MAX_SUCCESS_AGE || clients.last_attempt().is_some_and(|attempt| attempt < age) {
            return None;
        }
        Some(Service::served_client(&self.name, is_distant, &format!("was active {age} s ago")))
    }

    /// Describes what may keep some clients from the service.
    fn limit(&self, found: &mut Problems) -> Option<String> {
        let evidence = self.evidence;
        let replies_here = self.has_nat() || self.servers.iter().any(|server| self.is_local(server));
        let nearby_wait =
            self.clients.only(|entry| evidence.network.is_on_link(entry.client.addr)).is_waiting();
        let mut limits = Vec::from_iter(self.first_packet().and_then(FirstPacket::source_limit));
        for &vip in &self.vips {
            limits.extend(client_path::undelivered(evidence, vip, found));
            if !nearby_wait {
                limits.extend(client_path::distant_clients(&evidence.network, vip, replies_here, found));
            }
            // That is normal with ECMP or Kubernetes, but the clients may go there.
            if let Some(other) = evidence.probes.of(vip).find_map(|probe| probe.answers.first()) {
                limits.push(format!("{} answers for {vip} on this network", other.mac));
            }
            if client_path::is_for_this_host(evidence, vip) {
                limits.push("the VIP is on no interface, so only this host can use it".to_owned());
            }
        }
        limits.into_iter().next()
    }

    /// Returns the reason why the probes do not prove that a client is served, if there is one.
    fn gap_in_probes(&self) -> Option<String> {
        let gap = if self.table.protocol() != Protocol::Tcp {
            format!("none can be simulated for {}", self.table.protocol())
        } else if self.evidence.rules.get().is_none() {
            "the firewall rules cannot be listed".to_owned()
        } else if self.vips.is_empty() {
            "no rule names the mark's VIP".to_owned()
        } else if self.first_packet().is_some_and(|packet| packet.translation() != Translation::No) {
            "a NAT rule may send them elsewhere".to_owned()
        } else if let Some(server) = self.servers.iter().find(|server| !self.is_proven(server)) {
            format!("no probe shows that {} would serve one", server.address)
        } else {
            self.firewall.doubt()?
        };
        Some(format!("no client is known to be served, and {gap}"))
    }

    /// Returns true if a probe has shown that the server accepts a client's SYN, and that its reply finds its way.
    fn is_proven(&self, server: &TableServer) -> bool {
        if self.is_local(server) {
            let to = if server.is_nat() { Some(server.address) } else { self.table.address };
            let Some((to, sockets)) = to.zip(self.evidence.sockets.get()) else { return false };
            let mut listeners = sockets.listeners.iter().filter(|l| l.protocol == Protocol::Tcp);
            return listeners.any(|listener| listener.at.port == server.port && listener.covers(to));
        }
        let mut is_proven = false;
        for probe in self.vips.iter().flat_map(|vip| self.evidence.probes.of(*vip)) {
            for tested in probe.servers.iter().filter(|s| s.rip == server.address).flat_map(|s| &s.ports) {
                is_proven |=
                    tested.vip == PortState::Open && self.table.port.unwrap_or(tested.port) == tested.port;
            }
            for routed in
                probe.routed.iter().filter(|r| Subject::Endpoint(r.server).is_server(server.endpoint()))
            {
                is_proven |= routed.client == Some(PortState::Open);
                is_proven |= routed.rip == Some(PortState::Open) && routed.replies_return == Some(true);
            }
        }
        is_proven
    }

    fn not_tested(&self, reason: &str) -> Service {
        Service::not_tested(&self.name, reason, &self.client_test())
    }

    fn client_test(&self) -> String {
        let Some(vip) = self.vips.first() else {
            return "after a client has connected: lvs-doctor".to_owned();
        };
        client_test(self.table.protocol(), Endpoint::new(*vip, self.table.port.unwrap_or(0)))
    }
}

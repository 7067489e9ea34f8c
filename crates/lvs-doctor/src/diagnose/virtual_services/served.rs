//! Looks for evidence that the clients of a virtual service are served, and says where it comes from.

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::table::Protocol;
use lvs_core::runtime::firewall::Translation;
use lvs_protocol::rs_prep::PortState;

use super::VirtualService;
use crate::diagnose::client_path::{self, FirstPacket, client_test};
use crate::evidence::TableServer;
use crate::report::{Problems, Subject};
use crate::verdict::Service;

/// A completed connection is evidence for this many seconds.
const MAX_SUCCESS_AGE: u64 = 10;

impl VirtualService<'_> {
    pub(super) fn without_problem(&self, found: &mut Problems) -> Service {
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
        match limit.or(self.gap_in_probes()) {
            Some(reason) => self.not_tested(&reason),
            None => Service::served(&self.name, "each real server in the table accepts a SYN from here"),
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
        } else {
            let server = self.servers.iter().find(|server| !self.is_proven(server))?;
            format!("no probe shows that {} would serve one", server.address)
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

    pub(super) fn not_tested(&self, reason: &str) -> Service {
        Service::not_tested(&self.name, reason, &self.client_test())
    }

    pub(super) fn client_test(&self) -> String {
        let Some(vip) = self.vips.first() else {
            return "after a client has connected: lvs-doctor".to_owned();
        };
        client_test(self.table.protocol(), Endpoint::new(*vip, self.table.port.unwrap_or(0)))
    }
}

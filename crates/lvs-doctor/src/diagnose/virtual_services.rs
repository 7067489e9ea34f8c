//! Gives each virtual service its verdict.

mod firewall;
mod handshakes;
mod served;
mod stranded;

use std::collections::BTreeSet;
use std::net::IpAddr;

use lvs_protocol::vrrpd::State;

use super::traffic::Traffic;
use super::{client_path, vrrp};
use crate::evidence::{Evidence, TableServer, TableService};
use crate::report::{Code, Problems, Subject};
use crate::verdict::Service;

/// Each service is compared with every sampled connection and every problem.
const MAX_SERVICES: usize = 500;

pub(super) fn diagnose(evidence: &Evidence, found: &mut Problems) -> Vec<Service> {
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
}

impl<'a> VirtualService<'a> {
    fn new(evidence: &'a Evidence, table: &'a TableService) -> Self {
        let servers = table.servers.iter().filter(|server| server.weight > 0).collect();
        let (clients, inside) = Traffic::of(&evidence.ipvs, &evidence.network, table);
        Self { evidence, table, name: table.name(), vips: evidence.vips_of(table), servers, clients, inside }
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
        if let Some(cause) = self.known_cause(found) {
            return Service::failing(name, cause);
        }
        self.stalled_handshakes(found);
        match stranded.or(self.inside_client(found)) {
            Some(cause) => self.not_tested(&cause),
            None => self.without_problem(found),
        }
    }

    /// Returns the cause of a critical problem that affects this service.
    fn known_cause<'p>(&self, found: &'p Problems) -> Option<&'p str> {
        let subject = Subject::of(&self.name);
        let problem = found.critical().find(|problem| match problem.code {
            Code::IpvsOff | Code::ConnMax | Code::NfConntrackMax => true,
            Code::Forwarding | Code::ForwardFirewall => self.has_nat(),
            Code::Firewall => self.first_packet().and_then(client_path::FirstPacket::blocked).is_some(),
            _ if problem.subject == subject => true,
            _ => self.servers.iter().any(|server| problem.subject.is_server(server.endpoint())),
        })?;
        Some(&problem.cause)
    }
}

//! Finds the cause of a server's failure after a change, and of what follows from it for its service.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::table::ServiceKey;
use lvs_protocol::doctor::{Code, Problem, Subject};
use lvs_protocol::plan::{Health, Server, Service};
use lvs_protocol::tcpcheck::ServiceName;

use super::{Cause, OUTAGES};
use crate::director::{Director, by_address};
use crate::verdicts::paths::ProbedServers;
use crate::verdicts::prior_failures::{PriorFailures, is_in_peak};

pub(super) struct ServerFailures<'a> {
    members: Vec<Member<'a>>,
    probed: &'a ProbedServers,
    /// The failures of servers and services that the first diagnosis lacks.
    new_outages: Vec<&'a Problem>,
}

/// A server of a planned service.
struct Member<'a> {
    service: &'a Service,
    address: SocketAddr,
    /// Why it has failed, if it has.
    cause: Cause,
}

impl<'a> ServerFailures<'a> {
    pub(super) fn new(
        director: &'a Director,
        probed: &'a ProbedServers,
        new_problems: &[&'a Problem],
    ) -> Self {
        let prior = PriorFailures::of(director);
        let mut members = Vec::new();
        for (old, service) in director.service_pairs() {
            let running = by_address(old.map_or(&[], |old| &old.servers));
            let is_peak = old.map(is_in_peak);
            // The tests refuse such a service, even if its servers are down in other services too.
            let starts_down = old.is_none() && service.servers.iter().all(is_down);

            for server @ &Server { address, .. } in &service.servers {
                let before = running.get(&address).copied();
                let is_peak = is_peak.unwrap_or(prior.in_peak.contains(&address));
                let was_down = before.map_or(prior.down.contains(&address) && !starts_down, is_down);
                let cause = if is_peak && !matches!(server.health, Health::Fails(_)) {
                    Cause::Peak
                } else if was_down {
                    Cause::Old
                } else {
                    cause_of_new_failure(before, server)
                };
                members.push(Member { service, address, cause });
            }
        }

        let new_outages =
            new_problems.iter().copied().filter(|problem| OUTAGES.contains(&problem.code)).collect();
        Self { members, probed, new_outages }
    }

    /// Explains a failed server, or a service that lacks working servers.
    pub(super) fn explain_outage(&self, problem: &Problem) -> Cause {
        self.of_service(problem).or_else(|| self.of_server(&problem.subject)).unwrap_or(Cause::Change)
    }

    /// Explains a server that does not respond to a simulated client.
    pub(super) fn explain_silence(&self, problem: &Problem, were_others_silent: bool) -> Cause {
        let is_in =
            |servers: &BTreeSet<_>| servers.iter().any(|server| names_server(&problem.subject, *server));
        let ProbedServers { serving, unproven } = self.probed;
        if is_in(unproven) || were_others_silent && !is_in(serving) {
            return Cause::Unproven;
        }

        match self.of_server(&problem.subject) {
            // The control probe has failed on such a server before the reload.
            Some(Cause::Unrelated) if !unproven.is_empty() => Cause::Unproven,
            Some(cause @ (Cause::Old | Cause::Peak)) => cause,
            _ => Cause::Change,
        }
    }

    /// Explains the failure of an unchanged tracker. With `--follow-checks`, the servers are one.
    pub(super) fn explain_tracker(&self) -> Cause {
        if self.members.iter().any(|member| member.cause == Cause::Peak) {
            return Cause::Peak;
        }
        self.new_outages.iter().map(|outage| self.explain_outage(outage)).max().unwrap_or(Cause::Change)
    }

    fn of_server(&self, subject: &Subject) -> Option<Cause> {
        let members = self.members.iter().filter(|member| names_server(subject, member.address));
        members.map(|member| member.cause).max()
    }

    /// Returns the cause for which servers of the problem's service have failed since the first diagnosis.
    fn of_service(&self, problem: &Problem) -> Option<Cause> {
        let name = problem.subject.to_string();
        let key = ServiceName::parse_key(&name);
        // lvs-doctor does not list the servers that `--fail-open` keeps, so any of them may have failed.
        let fails_open = self
            .new_outages
            .iter()
            .any(|other| other.code == Code::ServerKept && other.subject == problem.subject);

        let mut greatest = None;
        for &Member { service, address, cause } in &self.members {
            if service.name != name && !key.is_some_and(|key| includes(service, key)) {
                continue;
            }
            let is_predicted = matches!(cause, Cause::Peak | Cause::Confirmed);
            let is_listed = self.new_outages.iter().any(|outage| names_server(&outage.subject, address));
            if is_predicted || is_listed || fails_open {
                greatest = greatest.max(Some(cause));
            }
        }
        greatest
    }
}

fn cause_of_new_failure(before: Option<&Server>, server: &Server) -> Cause {
    if before.is_some_and(|before| before.has_same_checks(server) && before.method == server.method) {
        Cause::Unrelated
    } else if is_down(server) {
        Cause::Confirmed
    } else {
        Cause::Change
    }
}

fn is_down(server: &Server) -> bool {
    server.health.error().is_some()
}

fn names_server(subject: &Subject, server: SocketAddr) -> bool {
    subject.is_server(Endpoint::new(server.ip(), server.port()))
}

/// Returns true if a service of the kernel belongs to `service`, which may be a group.
fn includes(service: &Service, key: ServiceKey) -> bool {
    match key {
        ServiceKey::Addr { protocol, vip } => {
            service.protocol == protocol.into() && service.addresses.contains(&vip.into())
        }
        ServiceKey::Mark { mark, .. } => service.marks.iter().any(|own| own.value == mark),
    }
}

//! Tests that the servers accept a VIP before they get its clients.
//!
//! A firewall that admits a VIP only from clients looks like a missing VIP. If a server fails, a control probe therefore asks
//! for a VIP that works today. If that fails too, the first probe has proved nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

use lvs_protocol::plan::{Server, Service, Vip};
use lvs_protocol::rs_prep::ProbeReport;

use super::{Answer, Code, Verdict, common_probe_arguments, enumerate};
use crate::director::{Director, addresses};

/// The code of rs-prep's finding for a server that responds only at its own address.
const VIP_MISSING: &str = "vip-missing";

/// A VIP, with the port of a TCP service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Target {
    vip: IpAddr,
    port: Option<u16>,
}

/// A server that gets the clients of a target by direct routing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Route {
    target: Target,
    server: IpAddr,
}

/// Do these servers accept this VIP?
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Question {
    target: Target,
    servers: BTreeSet<IpAddr>,
}

impl Question {
    /// Returns the arguments of the `rs-prep` that answers it.
    pub(crate) fn probe_arguments(&self) -> Vec<String> {
        let mut args = common_probe_arguments(self.target.vip);
        args.extend(self.target.port.map(|port| format!("--port={port}")));
        args.extend(self.servers.iter().map(|server| format!("--real-server={server}")));
        args
    }
}

/// Returns the questions about each server that would get the clients of a VIP for the first time.
pub(crate) fn questions(director: &Director) -> Vec<Question> {
    let mut known: BTreeSet<_> =
        todays_routes(director).iter().map(|route| (route.target.vip, route.server)).collect();
    let mut planned = routes(director, &director.services.planned, &director.vips.planned);
    planned.retain(|route| known.insert((route.target.vip, route.server)));
    group(planned)
}

/// Returns the control questions for the servers that seem to lack a VIP.
pub(crate) fn control_questions(director: &Director, answers: &[(Question, Answer)]) -> Vec<Question> {
    let controls = Controls::new(director);
    let mut routes = Vec::new();
    for (Question { target, .. }, answer) in answers {
        let lacking = answer.iter().flat_map(lacking_servers);
        routes.extend(lacking.filter_map(|server| controls.of(target.vip, server)));
    }
    group(routes)
}

/// Evaluates the answers to the [`questions`], beside those to the [`control_questions`].
pub(crate) fn evaluate(
    director: &Director,
    answers: &[(Question, Answer)],
    control_answers: &[(Question, Answer)],
) -> Vec<Verdict> {
    let controls = Controls::new(director);
    let mut failed_controls = BTreeSet::new();
    for (question, answer) in control_answers {
        let failed = answer.as_ref().map_or_else(|_| question.servers.clone(), lacking_servers);
        failed_controls.extend(failed.into_iter().map(|server| (question.target, server)));
    }
    let mut verdicts = Vec::new();
    for (question, answer) in answers {
        let vip = question.target.vip;
        let report = match answer {
            Ok(report) => report,
            Err(why) => {
                verdicts.push(
                    Code::VipOnServers.note(format!("cannot tell whether the servers accept {vip}: {why}")),
                );
                continue;
            }
        };
        let is_unproven = |server: &IpAddr| {
            controls
                .of(vip, *server)
                .is_some_and(|control| failed_controls.contains(&(control.target, control.server)))
        };
        let (unproven, lacking): (Vec<_>, Vec<_>) =
            lacking_servers(report).into_iter().partition(is_unproven);
        verdicts.extend(verdicts_for(question, report, &lacking, &unproven));
    }
    verdicts
}

fn verdicts_for(
    question: &Question,
    report: &ProbeReport,
    lacking: &[IpAddr],
    unproven: &[IpAddr],
) -> Vec<Verdict> {
    let vip = question.target.vip;
    let mut verdicts = Vec::new();
    if !lacking.is_empty() {
        let (verb, place) = if lacking.len() == 1 { ("does", "there") } else { ("do", "on each") };
        let scope = if vip.is_ipv4() { " --scope host" } else { "" };
        let help = format!("{place}, run: rs-prep up {vip}{scope} --persist");
        verdicts
            .push(Code::VipOnServers.failed(format!("{} {verb} not accept {vip}", enumerate(lacking)), help));
    }
    if !unproven.is_empty() {
        let servers = enumerate(unproven);
        let message =
            format!("cannot test {vip} on {servers}: the probe does not work for today's VIPs either");
        verdicts.push(Code::VipOnServers.note(message));
    }
    for finding in report.findings.iter().filter(|finding| finding.code != VIP_MISSING) {
        if server_in(&finding.subject).is_some_and(|server| question.servers.contains(&server)) {
            verdicts.push(Code::VipOnServers.note(finding.sentence.clone()));
        }
    }
    if verdicts.is_empty() {
        verdicts.push(Code::VipOnServers.ok(format!("no server lacks {vip}")));
    }
    verdicts
}

fn lacking_servers(report: &ProbeReport) -> BTreeSet<IpAddr> {
    let missing = report.findings.iter().filter(|finding| finding.code == VIP_MISSING);
    missing.filter_map(|finding| server_in(&finding.subject)).collect()
}

/// Parses the subject of a finding about a server, which may have a port.
fn server_in(subject: &str) -> Option<IpAddr> {
    subject.parse().ok().or_else(|| Some(subject.parse::<SocketAddr>().ok()?.ip()))
}

fn todays_routes(director: &Director) -> Vec<Route> {
    routes(director, &director.services.running, &director.vips.running)
}

/// Returns the routes of the services that get clients. This host cannot probe itself.
fn routes(director: &Director, services: &[Service], vips: &[Vip]) -> Vec<Route> {
    let has_vrrpd = !director.vips.running.is_empty() || !director.vips.planned.is_empty();
    let (vips, own) = (addresses(vips), &director.own_addresses);
    let gets_clients =
        |server: &&Server| server.is_wanted() && (server.is_kept || server.health.error().is_none());
    let mut routes = Vec::new();
    for service in services {
        for address in &service.addresses {
            let vip = address.ip();
            if has_vrrpd && !vips.contains(&vip) && !own.contains(&vip) {
                continue;
            }
            let target =
                Target { vip, port: Some(address.port()).filter(|port| service.is_tcp && *port != 0) };
            for server in service.servers.iter().filter(gets_clients) {
                let address = server.address.ip();
                if server.is_direct && address.is_ipv4() == vip.is_ipv4() && !own.contains(&address) {
                    routes.push(Route { target, server: address });
                }
            }
        }
    }
    routes
}

fn group(routes: Vec<Route>) -> Vec<Question> {
    let mut by_target: BTreeMap<Target, BTreeSet<IpAddr>> = BTreeMap::new();
    for route in routes {
        by_target.entry(route.target).or_default().insert(route.server);
    }
    by_target.into_iter().map(|(target, servers)| Question { target, servers }).collect()
}

/// Today's routes, of which one serves as the control for each new route.
struct Controls {
    by_server: BTreeMap<IpAddr, Route>,
    by_vip: BTreeMap<IpAddr, Route>,
}

impl Controls {
    fn new(director: &Director) -> Self {
        let routes = todays_routes(director);
        Self {
            by_server: routes.iter().map(|route| (route.server, *route)).collect(),
            by_vip: routes.iter().map(|route| (route.target.vip, *route)).collect(),
        }
    }

    /// Prefers a route to the same server. A new server probably has the firewall of the others, above all of the same VIP.
    fn of(&self, vip: IpAddr, server: IpAddr) -> Option<Route> {
        self.by_server.get(&server).or(self.by_vip.get(&vip)).or(self.by_vip.values().next()).copied()
    }
}

#[cfg(test)]
mod tests {
    use lvs_protocol::plan::Health;
    use serde_json::json;

    use super::*;
    use crate::fixtures::{add_vip, address, cluster, server, service, summary};

    fn asked(director: &Director) -> Vec<String> {
        questions(director).iter().map(|question| question.probe_arguments().join(" ")).collect()
    }

    /// Answers as if only the servers in `lacking` had no VIP.
    fn answer(questions: Vec<Question>, lacking: &[u8]) -> Vec<(Question, Answer)> {
        let finding = |last: &u8| {
            let subject = format!("{}:80", address(*last));
            json!({"code": VIP_MISSING, "severity": "error", "subject": subject, "sentence": "", "commands": [], "advice": []})
        };
        let report = json!({
            "well": false, "vip": "10.0.0.111", "held_here": false, "answers": [], "servers": [], "routed": [],
            "findings": Vec::from_iter(lacking.iter().map(finding)),
        });
        questions
            .into_iter()
            .map(|question| (question, Ok(serde_json::from_value(report.clone()).unwrap())))
            .collect()
    }

    fn verdicts(director: &Director, lacking: &[u8], lacking_today: &[u8]) -> Vec<String> {
        let answers = answer(questions(director), lacking);
        let controls = answer(control_questions(director, &answers), lacking_today);
        summary(&evaluate(director, &answers, &controls))
    }

    #[test]
    fn asks_only_servers_that_would_get_new_clients_directly() {
        let mut director = cluster();
        assert!(asked(&director).is_empty());
        director.own_addresses.insert(address(7));
        director.services.planned[0].servers.extend([
            server(3),
            Server { weight: 0, ..server(4) },
            Server { is_direct: false, ..server(5) },
            Server { health: Health::Fails(String::new()), ..server(6) },
            server(7),
        ]);
        assert_eq!(
            asked(&director),
            ["probe 10.0.0.111 --dad --timeout=500ms --json --port=80 --real-server=10.0.0.3"]
        );
    }

    #[test]
    fn asks_about_a_running_service_once_it_gets_its_vip() {
        let mut director = cluster();
        director.services.running.push(service(112));
        director.services.planned.push(service(112));
        assert!(asked(&director).is_empty());
        add_vip(&mut director, 112);
        assert_eq!(verdicts(&director, &[], &[]), ["ok vip-on-servers"]);
        assert_eq!(verdicts(&director, &[1, 2], &[]), ["failed vip-on-servers"]);
        assert_eq!(verdicts(&director, &[1, 2], &[1, 2]), ["note vip-on-servers"]);
        assert_eq!(verdicts(&director, &[1, 2], &[1]), ["failed vip-on-servers", "note vip-on-servers"]);
    }

    #[test]
    fn new_server_may_have_the_firewall_of_the_others() {
        let mut director = cluster();
        director.services.planned[0].servers.push(server(3));
        assert_eq!(verdicts(&director, &[3], &[]), ["failed vip-on-servers"]);
        assert_eq!(verdicts(&director, &[3], &[1, 2]), ["note vip-on-servers"]);
    }
}

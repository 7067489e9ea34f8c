//! The lines that keepalived 2.2.7 logs for state changes of real servers and quorums.

use crate::checks::Task;
use crate::checks::outcome::{Outcome, Reason};
use crate::config::build_checks::ServerId;
use crate::config::service_names;
use crate::monitor::event::{Event, EventKind};
use crate::monitor::{Monitor, MonitoredCheck};

/// Returns keepalived's lines for an event.
pub(crate) fn of_event(monitor: &Monitor, event: &Event) -> Vec<String> {
    let index = event.vs as usize;
    let (config, gained) = (monitor.config(), event.kind == EventKind::QuorumGained);
    let Some(vs) = config.virtual_servers.get(index) else { return Vec::new() };
    match &event.kind {
        EventKind::Up(id, _) => server(monitor, *id, true),
        EventKind::Down(id, ..) => server(monitor, *id, false),
        EventKind::QuorumGained | EventKind::QuorumLost(_) => {
            let service = service_names::service(vs);
            // The quorum that a virtual server starts with removes no sorry server.
            let was_needed = !gained || monitor.checks.iter().any(|check| check.attempts.last().is_some());
            let sorry = vs
                .sorry
                .iter()
                .filter(|_| was_needed)
                .map(|sorry| service_names::server(config, vs, &sorry.endpoint));
            let (verb, preposition) = if gained { ("Removing", "from") } else { ("Adding", "to") };
            let sorry = sorry.map(|sorry| format!("{verb} sorry server {sorry} {preposition} VS {service}"));
            [quorum(monitor, index, gained)].into_iter().chain(sorry).collect()
        }
        _ => Vec::new(),
    }
}

fn quorum(monitor: &Monitor, index: usize, gained: bool) -> String {
    let vs = &monitor.config().virtual_servers[index];
    let (quorum, margin) = (i64::from(*vs.quorum), i64::from(*vs.hysteresis));
    let weight = monitor.services()[index].health().live_weight(vs);
    let service = service_names::service(vs);
    if gained {
        format!("Gained quorum {quorum}+{margin}={} <= {weight} for VS {service}", quorum + margin)
    } else {
        format!("Lost quorum {quorum}-{margin}={} > {weight} for VS {service}", quorum - margin)
    }
}

fn server(monitor: &Monitor, id: ServerId, is_up: bool) -> Vec<String> {
    let vs = &monitor.config().virtual_servers[id.vs as usize];
    let rs = &vs.real_servers[id.rs as usize];
    let (server, service) =
        (service_names::server(monitor.config(), vs, &rs.endpoint), service_names::service(vs));
    let (verb, preposition) = match (*rs.inhibit_on_failure, is_up) {
        (false, true) => ("Adding", "to"),
        (false, false) => ("Removing", "from"),
        (true, true) => ("Enabling", "of"),
        (true, false) => ("Disabling", "of"),
    };
    let causes = monitor.checks_of(id).filter(|check| check.state.is_up() == is_up);
    let causes = causes.filter_map(|check| result(check, &server, &service));
    causes.chain([format!("{verb} service {server} {preposition} VS {service}")]).collect()
}

/// Returns the line for the last result of a check, if keepalived has one that does not depend on the cause.
fn result(check: &MonitoredCheck, server: &str, service: &str) -> Option<String> {
    let failure = match check.attempts.last()? {
        Outcome::Pass { .. } => None,
        Outcome::Fail(why) => Some(why),
        Outcome::Unknown(_) => return None,
    };
    let retries = check.key.schedule.retries;
    Some(match (&*check.key.task, failure) {
        (Task::Tcp(_) | Task::Vip(_), None) => format!("TCP connection to {server} success."),
        (Task::Tcp(_) | Task::Vip(_), Some(_)) => format!("TCP_CHECK on service {server} failed."),
        (Task::Http(_), None) => format!("Remote Web server {server} succeed on service."),
        (Task::Http(_), Some(_)) if retries == 0 => format!("HTTP_CHECK on service {server} failed."),
        (Task::Http(_), Some(_)) => format!("HTTP_CHECK on service {server} failed after {retries} retries."),
        (Task::Udp(_), Some(_)) => format!("UDP_CHECK on service {server} failed."),
        (Task::Ping(_), Some(_)) => format!("ICMP CHECK on service {server} failed."),
        (Task::Misc(misc), failure) => {
            let result = match failure {
                None => "succeeded",
                Some(Reason::TimedOut) => "timed out",
                Some(_) => "failed",
            };
            format!("Misc check for [{server} VS {service}] by [{}] {result}.", misc.command.argv.first()?)
        }
        _ => return None,
    })
}

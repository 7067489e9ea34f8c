//! The requests behind `tcpcheck resume --wait`. Each response names what the client still has to wait for, or is empty.

use lvs_core::time::Time;
use lvs_protocol::tcpcheck::Drained;

use crate::checks::outcome::Outcome;
use crate::config::build_checks::{ServerId, servers};
use crate::config::service_names::name;
use crate::monitor::Monitor;

/// Responds to `Request::Checked` if `since` is given, and otherwise to `Request::Serving`.
pub(crate) fn respond(monitor: &Monitor, selected: Drained, since: Option<Time>) -> String {
    for (id, vs, server) in servers(monitor.config()).filter(|(_, _, s)| selected.selects(*s.endpoint)) {
        let obstacle = match since {
            // No check runs here until the VIP arrives, so the server's state cannot change.
            _ if monitor.checks.is_suspended(id.vs) => None,
            Some(since) => pending_check(monitor, id, since),
            None => why_idle(monitor, id).map(str::to_owned),
        };
        if let Some(why) = obstacle {
            return format!("{} of {}: {why}", *server.endpoint, name(vs));
        }
    }
    String::new()
}

fn pending_check(monitor: &Monitor, id: ServerId, since: Time) -> Option<String> {
    let check = monitor.checks_of(id).find(|check| !check.state.has_passed_since(since))?;
    Some(match check.attempts.last() {
        Some(Outcome::Fail(why) | Outcome::Unknown(why)) => format!("{}: {why}", check.key.task),
        Some(_) if !check.state.is_up() => "--rise or --hold-down still keeps it out".to_owned(),
        _ => "its next check has not finished yet".to_owned(),
    })
}

fn why_idle(monitor: &Monitor, id: ServerId) -> Option<&'static str> {
    let vs = &monitor.config().virtual_servers[id.vs as usize];
    let health = monitor.server(id).health();
    if !health.up {
        return Some("it is down");
    }
    if monitor.services()[id.vs as usize].is_sorry_active() {
        return Some("the quorum is lost, so clients go to the sorry server");
    }
    (health.effective(&vs.real_servers[id.rs as usize]) == 0).then_some("its weight is 0")
}

//! The requests behind `tcpcheck resume --wait`. Each response names what the client still has to wait for, or is empty.
//!
//! - `checked ADDRESS[:PORT] MILLISECONDS`: every check has passed an attempt that began within this time.
//! - `serving ADDRESS[:PORT]`: the server gets new clients in all of its services.

use std::time::Duration;

use lvs_core::time::Time;

use crate::checks::outcome::Outcome;
use crate::config::build_checks::{ServerId, servers};
use crate::config::service_names::name;
use crate::drain::drain_list::{DrainList, DrainMode};
use crate::monitor::Monitor;

/// Returns the response to a request, or `None` if it is of another kind.
pub(crate) fn respond(monitor: &Monitor, line: &str, now: Time) -> Option<String> {
    let (selected, since) = match line.split(' ').collect::<Vec<_>>()[..] {
        ["checked", server, age] => {
            (server, Some(now - Duration::from_millis(age.parse::<u32>().ok()?.into())))
        }
        ["serving", server] => (server, None),
        _ => return None,
    };
    let selected = DrainList::default().with(selected.parse().ok()?, DrainMode::Graceful);
    for (id, vs, server) in servers(monitor.config()).filter(|(_, _, s)| selected.contains(*s.endpoint)) {
        let obstacle = match since {
            Some(since) => pending_check(monitor, id, since),
            None => why_idle(monitor, id).map(str::to_owned),
        };
        if let Some(why) = obstacle {
            return Some(format!("{} of {}: {why}", *server.endpoint, name(vs)));
        }
    }
    Some(String::new())
}

fn pending_check(monitor: &Monitor, id: ServerId, since: Time) -> Option<String> {
    let check = monitor.checks_of(id).find(|check| !check.state.has_passed_since(since))?;
    Some(match &check.last {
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

//! Tests that each changed service keeps a server that passes its checks.

use std::collections::BTreeSet;
use std::net::IpAddr;

use lvs_protocol::plan::{Health, Server, Service};
use lvs_protocol::tcpcheck::{CheckResult, SilentVip};

use super::{Code, Level, Verdict, enumerate};
use crate::director::{Director, by_address, serves};

/// Evaluates the services whose names are in `changed`.
pub(crate) fn evaluate(director: &Director, changed: &BTreeSet<String>) -> Vec<Verdict> {
    let (overloaded, troubled) = (director.overloaded_servers(), director.troubled_servers());
    let mut verdicts = Vec::new();
    for (old, new) in director.service_pairs() {
        if changed.contains(&new.name) {
            verdicts.push(evaluate_service(old, new, &overloaded));
            verdicts.extend(state_changes(old, new, &troubled));
        }
    }
    verdicts
}

fn evaluate_service(old: Option<&Service>, new: &Service, overloaded: &BTreeSet<IpAddr>) -> Verdict {
    let name = &new.name;
    let wanted: Vec<_> = new.servers.iter().filter(|server| server.is_wanted()).collect();
    let passing = wanted.iter().filter(|server| serves(server) && !server.checks.is_empty()).count();
    if passing > 0 {
        return Code::Checks.ok(format!("{name}: {passing} of {} servers pass their checks", wanted.len()));
    }
    if wanted.iter().any(|server| serves(server) || matches!(server.health, Health::Untested(_))) {
        return Code::Checks.note(format!("{name}: no server is known to pass its checks"));
    }
    let (problem, help) = if wanted.is_empty() {
        (
            format!("{name}: no server would get clients"),
            "add a server, raise a weight or resume a drained server",
        )
    } else {
        (format!("{name}: no server passes its checks"), "correct the check, or repair the servers")
    };
    let times_out = |server: &&Server| matches!(server.health, Health::TimesOut(_));
    let peak = format!("{problem}, but the running checks have timed out lately too");
    let Some(old) = old else {
        return if wanted.is_empty() {
            Code::Checks.note(problem)
        } else if wanted.iter().any(|server| times_out(server) && overloaded.contains(&server.address.ip())) {
            Code::Checks.note(peak)
        } else {
            Code::Checks.failed(problem, help)
        };
    };
    let mut serving = old.servers.iter().filter(|server| serves(server)).peekable();
    if serving.peek().is_none() {
        return evaluate_outage(old, new, &problem);
    }
    if wanted.iter().any(times_out) && serving.all(|server| server.has_timeouts) {
        return Code::Checks.note(peak);
    }
    Code::Checks.failed(problem, help)
}

/// Evaluates a service in which no server passes before or after the change. Those that are kept may still serve its clients.
fn evaluate_outage(old: &Service, new: &Service, problem: &str) -> Verdict {
    let planned = by_address(&new.servers);
    let stays = |server: &&Server| planned.get(&server.address).is_some_and(|server| server.is_wanted());
    let kept: Vec<_> = old.servers.iter().filter(|server| server.is_kept && server.is_wanted()).collect();
    if kept.is_empty() || kept.iter().any(stays) {
        return Code::Checks.note(format!("{problem}, as before"));
    }
    let kept = enumerate(kept.iter().map(|server| server.address));
    let message = format!("{problem}, and the clients would lose {kept}, which is kept for them");
    Code::Checks.failed(message, "first make another server pass; 'tcpcheck status' shows why each fails")
}

/// Names each server that would go up or down, and each whose state cannot be predicted.
fn state_changes(old: Option<&Service>, new: &Service, troubled: &BTreeSet<IpAddr>) -> Vec<Verdict> {
    let running = by_address(old.map_or(&[], |old| &old.servers));
    let mut verdicts = Vec::new();
    for server in &new.servers {
        let subject = format!("{}: {}", new.name, server.address);
        let was_up = running.get(&server.address).map(|before| before.health == Health::Passes);
        let level = if troubled.contains(&server.address.ip()) { Level::Note } else { Level::Unconfirmed };
        verdicts.push(match (&server.health, was_up) {
            (Health::Passes, _) if server.checks.is_empty() => {
                Code::ServerState.note(format!("{subject} is not tested: it has no check"))
            }
            (Health::Untested(why), _) => Code::ServerState.note(format!("{subject} is not tested: {why}")),
            (Health::Passes, Some(false)) => Code::ServerState.ok(format!("{subject} would come up")),
            (Health::Passes, _) | (_, Some(false)) => continue,
            (Health::Fails(why) | Health::TimesOut(why), Some(true)) => {
                down_verdict(server, level, format!("{subject} would go down: {why}"))
            }
            (Health::Fails(why) | Health::TimesOut(why), None) => {
                down_verdict(server, level, format!("{subject} would be down: {why}"))
            }
        });
    }
    verdicts
}

/// Returns the verdict on a server that fails its checks, with a missing VIP as the likely cause if it can be one.
fn down_verdict(server: &Server, level: Level, message: String) -> Verdict {
    let results = server.checks.iter().map(|check| CheckResult {
        server: server.address.ip(),
        what: &check.what,
        error: check.health.error(),
    });
    match SilentVip::find(results).first() {
        Some(silent) if matches!(server.health, Health::TimesOut(_)) => Code::ServerState
            .at(level, format!("{message}; {}", silent.cause("it")))
            .with_help(silent.remedy()),
        _ => Code::ServerState.at(level, message),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compare;
    use crate::fixtures::{cluster, service, summary};
    use crate::verdicts::coverage::Coverage;

    fn results(director: &Director) -> Vec<String> {
        summary(&evaluate(director, &Coverage::of(&compare::list(director)).services))
    }

    /// Describes servers by letters: passes, fails, times out, untested, kept, drained, and slow (passes after a timeout).
    fn set(servers: &mut Vec<Server>, letters: &str) {
        servers.truncate(letters.len());
        for (server, letter) in servers.iter_mut().zip(letters.chars()) {
            server.health = match letter {
                'f' | 'k' => Health::Fails("HTTP status 404".to_owned()),
                't' => Health::TimesOut("timed out".to_owned()),
                'u' => Health::Untested("a script".to_owned()),
                _ => Health::Passes,
            };
            (server.is_kept, server.is_drained) = (letter == 'k', letter == 'd');
            server.has_timeouts = matches!(letter, 's' | 't');
        }
    }

    fn after_changed_check(before: &str, after: &str) -> Vec<String> {
        let mut director = cluster();
        set(&mut director.services.running[0].servers, before);
        set(&mut director.services.planned[0].servers, after);
        director.services.planned[0].servers[0].checks[0].digest = 0;
        results(&director)
    }

    #[test]
    fn fails_only_if_the_change_causes_the_outage() {
        for (before, after, expected) in [
            ("pp", "ff", "failed"),
            ("pp", "tt", "failed"),
            ("pt", "tt", "failed"),
            ("ss", "ff", "failed"),
            ("pd", "fd", "failed"),
            ("pf", "d", "failed"),
            ("fk", "f", "failed"),
            ("pp", "pf", "ok"),
            ("fk", "p", "ok"),
            ("kf", "f", "note"),
            ("ff", "ff", "note"),
            ("st", "tt", "note"),
            ("pp", "fu", "note"),
        ] {
            assert_eq!(
                after_changed_check(before, after)[0],
                format!("{expected} checks"),
                "{before} to {after}"
            );
        }
    }

    #[test]
    fn server_without_a_check_has_not_passed() {
        let mut director = cluster();
        director.services.planned[0].servers.iter_mut().for_each(|server| server.checks.clear());
        assert_eq!(results(&director), ["note checks", "note server-state", "note server-state"]);
    }

    #[test]
    fn names_the_servers_that_change_state() {
        assert_eq!(after_changed_check("pf", "fp"), ["ok checks", "note server-state", "ok server-state"]);
        assert_eq!(after_changed_check("pf", "pf"), ["ok checks"]);
    }

    #[test]
    fn new_service_may_time_out_on_an_overloaded_server() {
        for (running, new, expected) in
            [("sp", "tt", "note"), ("pp", "tt", "failed"), ("pt", "tt", "failed"), ("ss", "ff", "failed")]
        {
            let mut director = cluster();
            director.services.planned.push(service(112));
            set(&mut director.services.running[0].servers, running);
            set(&mut director.services.planned[1].servers, new);
            assert_eq!(results(&director)[0], format!("{expected} checks"), "{running} and {new}");
        }
    }

    #[test]
    fn new_service_needs_a_passing_server_and_an_unchanged_one_is_not_evaluated() {
        let mut director = cluster();
        director.services.planned.push(service(112));
        director.services.planned.iter_mut().for_each(|service| set(&mut service.servers, "ff"));
        assert_eq!(results(&director), ["failed checks", "note server-state", "note server-state"]);
    }
}

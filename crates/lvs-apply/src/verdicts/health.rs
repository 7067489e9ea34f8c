//! Tests that each changed service keeps a server that passes its checks.

use std::collections::BTreeSet;

use lvs_protocol::plan::{Health, Server, Service};

use super::paths::ProbedServers;
use super::prior_failures::{PriorFailures, is_in_peak, times_out};
use super::{Code, Verdict, enumerate, server_states};
use crate::director::{Director, by_address, serves};

const REPAIR: &str = "correct the check, or repair the servers";

/// Evaluates the services whose names are in `changed`.
pub(crate) fn evaluate(
    director: &Director,
    changed: &BTreeSet<String>,
    probed: &ProbedServers,
) -> Vec<Verdict> {
    let prior = PriorFailures::of(director);
    let mut verdicts = Vec::new();
    for (old, new) in director.service_pairs() {
        if changed.contains(&new.name) {
            verdicts.push(evaluate_service(old, new, &prior, probed));
            verdicts.extend(server_states::evaluate(old, new, &prior));
        }
    }
    verdicts
}

fn evaluate_service(
    old: Option<&Service>,
    new: &Service,
    prior: &PriorFailures,
    probed: &ProbedServers,
) -> Verdict {
    let name = &new.name;
    let wanted: Vec<_> = new.servers.iter().filter(|server| server.is_wanted()).collect();
    let passing: Vec<_> =
        wanted.iter().filter(|server| serves(server) && !server.checks.is_empty()).collect();
    if !passing.is_empty() {
        let only_connects = passing.iter().flat_map(|server| &server.checks).all(|check| check.only_connects);
        let result = if only_connects { "accept TCP connections" } else { "pass their checks" };
        return Code::Checks.ok(format!("{name}: {} of {} servers {result}", passing.len(), wanted.len()));
    }
    if wanted.iter().any(|server| serves(server) || matches!(server.health, Health::Untested(_))) {
        return Code::Checks.note(format!("{name}: no server is known to pass its checks"));
    }

    let (problem, help) = if wanted.is_empty() {
        let help = "add a server, raise a weight or resume a drained server; to stop serving, use --force";
        (format!("{name}: no server would get clients"), help)
    } else {
        (format!("{name}: no server passes its checks"), REPAIR)
    };
    let Some(old) = old else { return evaluate_new_service(&wanted, problem, prior, probed) };

    let mut serving = old.servers.iter().filter(|server| serves(server)).peekable();
    if serving.peek().is_none() {
        return evaluate_outage(old, new, &problem);
    }
    if wanted.into_iter().any(times_out) && serving.all(|server| server.has_timeouts) {
        return evaluate_timeouts(&problem, is_in_peak(old));
    }
    Code::Checks.failed(problem, help)
}

/// Evaluates a new service in which none of the `wanted` servers passes.
fn evaluate_new_service(
    wanted: &[&Server],
    problem: String,
    prior: &PriorFailures,
    probed: &ProbedServers,
) -> Verdict {
    if wanted.is_empty() {
        return Code::Checks.note(problem);
    }

    let silent: Vec<_> = wanted.iter().filter(|server| times_out(server)).collect();
    if silent.iter().any(|server| prior.slow_hosts.contains(&server.address.ip())) {
        let is_peak = silent.iter().any(|server| prior.in_peak.contains(&server.address));
        return evaluate_timeouts(&problem, is_peak);
    }

    if wanted.iter().any(|server| probed.serving.contains(&server.address)) {
        return Code::Checks.failed(problem, format!("{REPAIR}; if they are not ready yet, use --force"));
    }
    let help = format!("{REPAIR}; if the application does not run yet, use --yes");
    Code::Checks.unconfirmed(problem).with_help(help)
}

/// Evaluates new checks that time out on servers whose running checks have had timeouts too.
fn evaluate_timeouts(problem: &str, is_peak: bool) -> Verdict {
    let message = format!("{problem}, but the running checks have timed out lately too");
    if is_peak {
        return Code::Checks.note(message);
    }
    Code::Checks
        .unconfirmed(message)
        .with_help("unless the servers are overloaded, correct the check: it would take all of them down")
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
    let help = "first make another server pass (see 'tcpcheck status'); if the kept one is dead, use --force";
    Code::Checks.failed(message, help)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compare;
    use crate::fixtures::{cluster, service, summary};
    use crate::verdicts::Level;
    use crate::verdicts::coverage::Coverage;

    fn verdicts(director: &Director) -> Vec<Verdict> {
        evaluate(director, &Coverage::of(&compare::list(director)).services, &ProbedServers::default())
    }

    fn results(director: &Director) -> Vec<String> {
        summary(&verdicts(director))
    }

    /// Describes servers by letters: passes, fails, times out, untested, kept, drained, and slow (passes after a timeout).
    /// An overloaded one has just gone down with timeouts.
    fn set(servers: &mut Vec<Server>, letters: &str) {
        servers.truncate(letters.len());
        for (server, letter) in servers.iter_mut().zip(letters.chars()) {
            server.health = match letter {
                'f' | 'k' => Health::Fails("HTTP status 404".to_owned()),
                't' | 'o' => Health::TimesOut("timed out".to_owned()),
                'u' => Health::Untested("a script".to_owned()),
                _ => Health::Passes,
            };
            (server.is_kept, server.is_drained) = (letter == 'k', letter == 'd');
            server.has_timeouts = matches!(letter, 's' | 't' | 'o');
            server.has_just_failed = letter == 'o';
        }
    }

    fn with_changed_check(before: &str, after: &str) -> Director {
        let mut director = cluster();
        set(&mut director.services.running[0].servers, before);
        set(&mut director.services.planned[0].servers, after);
        director.services.planned[0].servers[0].checks[0].digest = 0;
        director
    }

    fn after_changed_check(before: &str, after: &str) -> Vec<String> {
        results(&with_changed_check(before, after))
    }

    fn worst_level(director: &Director) -> Level {
        verdicts(director).iter().map(|verdict| verdict.level).max().unwrap()
    }

    #[test]
    fn timeouts_need_confirmation_outside_a_peak() {
        for (before, after, expected) in [
            ("ss", "tt", Level::Unconfirmed),
            ("st", "tt", Level::Unconfirmed),
            ("sp", "tp", Level::Unconfirmed),
            ("so", "ft", Level::Unconfirmed),
            ("so", "tt", Level::Note),
        ] {
            assert_eq!(worst_level(&with_changed_check(before, after)), expected, "{before} to {after}");
        }
    }

    #[test]
    fn failure_in_another_service_excuses_no_server_that_is_up() {
        for port in [80, 81] {
            let mut director = with_changed_check("pp", "fp");
            let mut other = service(112);
            set(&mut other.servers, "fp");
            other.servers[0].address.set_port(port);
            director.services.running.push(other);
            assert_eq!(worst_level(&director), Level::Unconfirmed, "port {port}");
        }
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
            ("st", "tt", "confirm"),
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
        assert_eq!(results(&director), ["note checks", "note server-state"]);
    }

    #[test]
    fn names_the_servers_that_change_state() {
        assert_eq!(after_changed_check("pf", "fp"), ["ok checks", "confirm server-state", "ok server-state"]);
        assert_eq!(after_changed_check("pf", "pf"), ["ok checks"]);
    }

    #[test]
    fn new_service_may_time_out_on_an_overloaded_server() {
        for (running, new, expected) in
            [("sp", "tt", true), ("pp", "tt", false), ("pt", "tt", false), ("ss", "ff", false)]
        {
            let mut director = cluster();
            director.services.planned.push(service(112));
            set(&mut director.services.running[0].servers, running);
            set(&mut director.services.planned[1].servers, new);
            assert_eq!(results(&director)[0], "confirm checks", "{running} and {new}");
            let blames_overload = verdicts(&director)[0].message.contains("timed out lately");
            assert_eq!(blames_overload, expected, "{running} and {new}");
        }
    }

    #[test]
    fn new_service_needs_a_passing_server_and_an_unchanged_one_is_not_evaluated() {
        let mut director = cluster();
        director.services.planned.push(service(112));
        director.services.planned.iter_mut().for_each(|service| set(&mut service.servers, "ff"));
        assert_eq!(results(&director), ["confirm checks", "confirm server-state"]);
    }
}

//! Names the servers that would go up or down, and those whose state cannot be predicted.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use lvs_protocol::plan::{Health, Server, Service};
use lvs_protocol::tcpcheck::{CheckResult, SilentVip};

use super::prior_failures::{PriorFailures, is_in_peak, times_out};
use super::{Code, Level, Verdict, enumerate};
use crate::director::by_address;

/// What a verdict says about its servers.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Statement<'a> {
    Down { level: Level, predicate: String, help: Option<String> },
    ComesUp,
    Unchecked,
    Untested(&'a str),
}

/// Evaluates the servers of one service. Those with the same result share a verdict.
pub(super) fn evaluate(old: Option<&Service>, new: &Service, prior: &PriorFailures) -> Vec<Verdict> {
    let running = by_address(old.map_or(&[], |old| &old.servers));
    let is_peak = old.is_some_and(is_in_peak);

    let mut statements: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for server in &new.servers {
        let address = server.address;
        let statement = match (&server.health, running.get(&address)) {
            (Health::Passes, _) if server.checks.is_empty() => Statement::Unchecked,
            (Health::Untested(why), _) => Statement::Untested(why),
            (Health::Passes, Some(before)) if before.health != Health::Passes => Statement::ComesUp,
            (Health::Passes, _) => continue,
            (_, Some(before)) if before.health != Health::Passes => continue,
            (Health::Fails(why) | Health::TimesOut(why), Some(before)) => {
                let is_old = is_peak && before.has_timeouts && times_out(server);
                down(server, is_old, format!("would go down: {why}"))
            }
            (Health::Fails(why) | Health::TimesOut(why), None) => {
                let is_old =
                    prior.down.contains(&address) || prior.in_peak.contains(&address) && times_out(server);
                down(server, is_old, format!("would be down: {why}"))
            }
        };
        statements.entry(statement).or_default().push(address);
    }

    statements.into_iter().map(|(statement, servers)| verdict(&new.name, &servers, statement)).collect()
}

/// Describes a server that fails its checks, with a missing VIP as the likely cause if it can be one.
fn down(server: &Server, is_old: bool, mut predicate: String) -> Statement<'static> {
    let results = server.checks.iter().map(|check| CheckResult {
        server: server.address.ip(),
        what: &check.what,
        error: check.health.error(),
    });
    let silent = SilentVip::find(results).pop_first().filter(|_| times_out(server));
    if let Some(silent) = silent {
        predicate += &format!("; {}", silent.cause("such a server"));
    }

    let level = if is_old { Level::Note } else { Level::Unconfirmed };
    Statement::Down { level, predicate, help: silent.map(|silent| silent.remedy()) }
}

fn verdict(service: &str, servers: &[SocketAddr], statement: Statement<'_>) -> Verdict {
    let code = Code::ServerState;
    let subject = format!("{service}: {}", enumerate(servers));
    let (is, it_has) = if servers.len() == 1 { ("is", "it has") } else { ("are", "they have") };
    match statement {
        Statement::Down { level, predicate, help } => {
            Verdict { help, ..code.at(level, format!("{subject} {predicate}")) }
        }
        Statement::ComesUp => code.ok(format!("{subject} would come up")),
        Statement::Unchecked => code.note(format!("{subject} {is} not tested: {it_has} no check")),
        Statement::Untested(why) => code.note(format!("{subject} {is} not tested: {why}")),
    }
}

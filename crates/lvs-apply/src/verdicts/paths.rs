//! Tests that a client would be served on each new path.
//!
//! A firewall that admits only clients looks like a broken path. If a probe fails, a control probe therefore takes a path that
//! works today. If that fails in the same way, the first probe has proved nothing.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

use lvs_core::text::pluralize;
use lvs_protocol::findings::Finding;
use lvs_protocol::paths::{Method, Observation, Path, Target};
use lvs_protocol::plan::Health;

use super::prior_failures::PriorFailures;
use super::{Code, Level, Verdict, enumerate};
use crate::director::Director;
use crate::new_paths::{ConfiguredPath, Today};

/// The code of rs-prep's finding for a server that responds only at its own address.
const VIP_MISSING: &str = "vip-missing";
/// The servers of a passed or omitted test are only counted if there are more.
const MAX_NAMED_SERVERS: usize = 4;

/// The result for each path that was probed.
pub(crate) type Observations = BTreeMap<Path, Observation>;

/// What the probes of the new paths have shown about the servers, each under its configured address.
#[derive(Default)]
pub(crate) struct ProbedServers {
    /// These have accepted a connection.
    pub serving: BTreeSet<SocketAddr>,
    /// These have failed in the same way as a path that works.
    pub unproven: BTreeSet<SocketAddr>,
}

/// What a verdict says about its servers.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Statement<'a> {
    Serves(Target, Method),
    ListenerNotTested(Target),
    NotTested(Target, &'a str),
    /// The control probe has failed too.
    Unproven(IpAddr),
    LacksVip(IpAddr, Level),
    Broken {
        target: Target,
        method: Method,
        level: Level,
        cause: &'a str,
        repair: String,
    },
}

/// Returns the control paths that the first probes have made necessary.
pub(crate) fn controls(observed: &Observations, today: &Today) -> BTreeSet<Path> {
    let failed = observed.iter().filter(|(_, observation)| doubtful_failure(observation).is_some());
    failed.flat_map(|(path, _)| today.controls_of(path)).collect()
}

/// Evaluates the new paths. `observed` also has the [`controls`], unless their probes could not run.
pub(crate) fn evaluate(
    director: &Director,
    new: &[ConfiguredPath<'_>],
    today: &Today,
    observed: &Observations,
) -> (Vec<Verdict>, ProbedServers) {
    let context = Context { today, observed, prior: PriorFailures::of(director) };
    let mut probed = ProbedServers::default();
    let mut statements: BTreeMap<Statement<'_>, BTreeSet<IpAddr>> = BTreeMap::new();
    // A server that lacks a VIP is named once, at the worst level of its ports.
    let mut lacking = BTreeMap::new();
    for new in new {
        let statement = context.statement(new);
        if matches!(statement, Statement::Serves(..)) {
            probed.serving.insert(new.configured_address());
        } else if matches!(statement, Statement::Unproven(_)) {
            probed.unproven.insert(new.configured_address());
        }

        let server = new.path.server.ip();
        match statement {
            Statement::LacksVip(vip, level) => {
                let worst = lacking.entry((vip, server)).or_insert(level);
                *worst = level.max(*worst);
            }
            statement => {
                statements.entry(statement).or_default().insert(server);
            }
        }
    }
    for ((vip, server), level) in lacking {
        statements.entry(Statement::LacksVip(vip, level)).or_default().insert(server);
    }

    let verdicts = statements.into_iter().map(|(statement, servers)| verdict(statement, &servers)).collect();
    (verdicts, probed)
}

/// Returns the finding of a failure that a firewall could cause for the probe alone.
fn doubtful_failure(observation: &Observation) -> Option<&Finding> {
    match observation {
        Observation::Fails(finding) | Observation::Silent(finding) | Observation::NotListening(finding) => {
            Some(finding)
        }
        _ => None,
    }
}

struct Context<'a> {
    today: &'a Today,
    observed: &'a Observations,
    prior: PriorFailures,
}

impl<'a> Context<'a> {
    fn statement(&self, new: &ConfiguredPath<'_>) -> Statement<'a> {
        let Path { target, method, .. } = new.path;
        let Some(observation) = self.observed.get(&new.path) else {
            return Statement::NotTested(target, "rs-prep has not reported a result");
        };
        let (finding, level) = match observation {
            Observation::Serves => return Statement::Serves(target, method),
            Observation::ListenerNotTested => return Statement::ListenerNotTested(target),
            Observation::NotTested(why) => return Statement::NotTested(target, why),
            Observation::Bypasses(finding) => (finding, Level::Failure),
            Observation::Unreachable(finding) => (finding, self.rate_unreachable(new)),
            Observation::Fails(finding)
            | Observation::Silent(finding)
            | Observation::NotListening(finding) => {
                if self.is_unproven(&new.path, observation, finding) {
                    return Statement::Unproven(target.address.ip());
                }
                (finding, self.rate_failure(new, observation, finding))
            }
        };
        if finding.code == VIP_MISSING {
            return Statement::LacksVip(target.address.ip(), level);
        }
        let repair = [finding.commands.as_slice(), &finding.advice].concat().join("; ");
        Statement::Broken { target, method, level, cause: &finding.sentence, repair }
    }

    /// Returns true if a path that works today looks just as broken, or if it should have explained a silence and did not run.
    fn is_unproven(&self, path: &Path, observation: &Observation, finding: &Finding) -> bool {
        self.today.controls_of(path).iter().any(|control| match self.observed.get(control) {
            None | Some(Observation::Silent(_)) => matches!(observation, Observation::Silent(_)),
            Some(control) => doubtful_failure(control).is_some_and(|its| its.code == finding.code),
        })
    }

    fn is_control_answered(&self, new: &ConfiguredPath<'_>) -> bool {
        let Some(&control) = self.today.controls_of(&new.path).first() else { return false };
        // A firewall rule may mark a port that no server opens.
        if new.is_marked && control.target != new.path.target {
            return false;
        }

        matches!(self.observed.get(&control), Some(Observation::Serves | Observation::ListenerNotTested))
    }

    fn rate_unreachable(&self, new: &ConfiguredPath<'_>) -> Level {
        if let Some(level) = self.prior.rate_failed_probe(new.configured_address()) {
            return level;
        }
        // If its checks pass, the server is up, and this path does not lead to it.
        let is_up =
            new.server.is_some_and(|server| !server.checks.is_empty() && server.health == Health::Passes);
        if is_up { Level::Failure } else { Level::Unconfirmed }
    }

    fn rate_failure(&self, new: &ConfiguredPath<'_>, observation: &Observation, finding: &Finding) -> Level {
        let path = &new.path;
        let gets_new_vip = new.has_clients && !new.is_marked && !self.today.routes_directly(path);
        if finding.code == VIP_MISSING && gets_new_vip {
            return Level::Failure;
        }
        let is_certain = matches!(observation, Observation::Fails(_));
        let would_be_up = new.has_clients && new.server.is_some_and(|server| server.health == Health::Passes);
        if !(is_certain && would_be_up) {
            if let Some(level) = self.prior.rate_failed_probe(new.configured_address()) {
                return level;
            }
        }
        if would_be_up && self.today.serves_target(path) && (is_certain || self.is_control_answered(new)) {
            return Level::Failure;
        }
        // An application may be started later, and a firewall rule may mark more ports than are in use.
        if matches!(observation, Observation::NotListening(_)) && (!new.has_clients || new.is_marked) {
            return Level::Unconfirmed;
        }
        Level::Failure
    }
}

fn verdict(statement: Statement<'_>, servers: &BTreeSet<IpAddr>) -> Verdict {
    let code = Code::VipOnServers;
    let names = if servers.len() > MAX_NAMED_SERVERS {
        pluralize(servers.len(), "server")
    } else {
        enumerate(servers)
    };
    match statement {
        Statement::Serves(target, method) => {
            code.ok(format!("{target}: {names} accepted a connection by {method}"))
        }
        Statement::ListenerNotTested(target) => {
            code.note(format!("{target}: the path to {names} works, but the listener is not tested"))
        }
        Statement::NotTested(target, why) => {
            code.note(format!("{target}: the path to {names} is not tested: {why}"))
        }
        Statement::Unproven(vip) => code
            .note(format!("{vip} is not tested on {names}: the probe does not work for today's VIPs either")),
        Statement::LacksVip(vip, level) => {
            let (verb, place) = if servers.len() == 1 { ("does", "there") } else { ("do", "on each") };
            let message = format!("{} {verb} not accept {vip}", enumerate(servers));
            code.at(level, message).with_help(format!("{place}, run: rs-prep up {vip}"))
        }
        Statement::Broken { target, method, level, cause, repair } => {
            code.at(level, format!("{target} by {method}: {cause}")).with_help(repair)
        }
    }
}

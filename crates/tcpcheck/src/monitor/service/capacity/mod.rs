//! Decides which failed servers of a service keep their clients, and which suspects lose theirs.
//!
//! [`decide`] combines all rules that preserve a service's capacity. It sees only the values that [`facts`] collects.

pub(super) mod facts;
mod fail_open;
mod last_server;

use std::collections::BTreeSet;

use facts::{ServerFacts, ServiceFacts};
use lvs_protocol::tcpcheck::Symptom;

use crate::checks::response_times::Pace;
use crate::config::options::{FailOpen, Options};

/// The servers whose place in the table differs from the result of their checks, by their indexes.
#[derive(Default)]
pub(super) struct Decision {
    /// The failed servers that stay in the table.
    pub kept: BTreeSet<u32>,
    /// The servers that are up, but get no new clients.
    pub diverted: Vec<u32>,
    /// The failed servers that qualify for `--fail-open` from now until they are up.
    pub qualified: Vec<u32>,
    pub fail_open: FailOpenEffect,
    /// True if `--fail-open` has kept a slow server, and the service has not recovered since.
    pub is_in_peak: bool,
}

/// What `--fail-open` does for a service.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum FailOpenEffect {
    #[default]
    None,
    /// It keeps servers with this symptom, which is unknown just after a restart.
    Keeps(Option<Symptom>),
    /// It is off, and would share the clients of the last server among this many.
    WouldKeep(usize),
}

impl FailOpenEffect {
    pub(crate) fn symptom(self) -> Option<Symptom> {
        if let Self::Keeps(symptom) = self { symptom } else { None }
    }

    pub(crate) fn would_keep(self) -> Option<usize> {
        if let Self::WouldKeep(count) = self { Some(count) } else { None }
    }
}

pub(super) fn decide(service: &ServiceFacts, options: &Options) -> Decision {
    let servers = &service.servers;
    let percent = usize::from(options.brake_percent.unwrap_or(100));
    let max_removed = (servers.len() * percent / 100).max(1);
    let down: Vec<_> = servers.iter().filter(|server| !server.health.up).collect();

    let diverted = divert(service, max_removed.saturating_sub(down.len()));
    let mut decision = Decision { diverted, ..Decision::default() };
    if service.is_sorry_active {
        return decision;
    }
    decision.kept = brake(down, max_removed);
    if !options.keeps_last_server {
        return decision;
    }
    let selection = fail_open::select(service, options.fail_open == FailOpen::On);
    decision.qualified = selection.qualified;
    if options.fail_open == FailOpen::On {
        decision.is_in_peak = selection.is_in_peak;
        decision.kept.extend(selection.finishing);
        if !selection.serving.is_empty() {
            decision.kept.extend(selection.serving);
            decision.fail_open = FailOpenEffect::Keeps(selection.symptom);
            return decision;
        }
    }
    decision.kept.extend(last_server::select(servers));
    if options.fail_open == FailOpen::Off && decision.kept.len() == 1 && selection.serving.len() > 1 {
        decision.fail_open = FailOpenEffect::WouldKeep(selection.serving.len());
    }
    decision
}

/// Returns the failed servers beyond the limit of `--brake`. When many fail at once, the cause is more likely on the director.
///
/// The servers without clients are removed first, and then the others in the order in which they failed.
fn brake(mut down: Vec<&ServerFacts>, max_removed: usize) -> BTreeSet<u32> {
    down.sort_by_key(|server| (server.serves, server.changed));
    // Keep only servers that have clients, so that the brake never adds a failed server to the table.
    down.iter().skip(max_removed).filter(|server| server.serves).map(|server| server.index).collect()
}

/// Returns at most `limit` suspects from which to divert new clients.
///
/// At least half of the weight stays in service, so the other servers get at most twice their load. If the virtual
/// server has a sorry server, enough weight stays to keep the quorum too. A failed fast probe takes precedence over an overdue check.
fn divert(service: &ServiceFacts, limit: usize) -> Vec<u32> {
    let total: u64 = service.servers.iter().map(|server| server.live_weight).sum();
    let mut spare = total.saturating_sub(total.div_ceil(2).max(service.sorry_threshold.into()));
    let mut suspects: Vec<_> = service.servers.iter().filter(|server| server.may_divert).collect();
    if !is_mostly_quick(service) {
        suspects.retain(|server| server.has_failed_probe);
    }
    suspects.sort_by_key(|server| (!server.has_failed_probe, !server.health.suspected));

    let mut diverted = Vec::new();
    for suspect in suspects {
        if diverted.len() < limit && suspect.live_weight <= spare {
            spare -= suspect.live_weight;
            diverted.push(suspect.index);
        }
    }
    diverted
}

/// Returns true if at least half of the weight answers within `--suspect-after`. Otherwise, an overdue server is more likely
/// busy than hung, and the others cannot take its clients.
///
/// Failed servers count as slow, because a peak takes servers out. So does the weight that a slow start still withholds.
fn is_mostly_quick(service: &ServiceFacts) -> bool {
    let (mut total, mut quick) = (0, 0);
    for server in &service.servers {
        // A share is in thousandths.
        total += server.full_weight * 1000;
        if server.pace == Some(Pace::Quick) && !server.has_failed_probe {
            quick += server.live_weight * u64::from(server.health.share);
        }
    }
    2 * quick >= total
}

//! Decides which failed servers of a service keep their clients, and which suspects lose theirs.
//!
//! [`decide`] combines all rules that preserve a service's capacity. It sees only the values that [`facts`] collects.

pub(super) mod facts;
mod last_server;

use std::collections::BTreeSet;

use facts::{ServerFacts, ServiceFacts};

use crate::config::options::Options;

/// The servers whose place in the table differs from the result of their checks, by their indexes.
#[derive(Default)]
pub(super) struct Decision {
    /// The failed servers that stay in the table.
    pub kept: BTreeSet<u32>,
    /// The servers that are up, but get no new clients.
    pub diverted: Vec<u32>,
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
    if options.keeps_last_server {
        decision.kept.extend(last_server::select(servers));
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
/// server has a sorry server, enough weight stays to keep the quorum too.
fn divert(service: &ServiceFacts, limit: usize) -> Vec<u32> {
    let total: u64 = service.servers.iter().map(|server| server.live_weight).sum();
    let mut spare = total.saturating_sub(total.div_ceil(2).max(service.sorry_threshold.into()));
    let mut suspects: Vec<_> = service.servers.iter().filter(|server| server.may_divert).collect();
    suspects.sort_by_key(|server| !server.health.suspected);
    let mut diverted = Vec::new();
    for suspect in suspects {
        if diverted.len() < limit && suspect.live_weight <= spare {
            spare -= suspect.live_weight;
            diverted.push(suspect.index);
        }
    }
    diverted
}

//! Keeps the clients of other servers in place while servers of an `sh` or `mh` service are drained.
//!
//! Both schedulers need their fallback flag, or they refuse the clients of a server with weight 0. With `sh` the neighbors of a
//! drained server also borrow its weight, see [`sh_weights`]. Both changes are recorded, and undone when the last drain ends.

use lvs_core::addr::Endpoint;
use lvs_core::draining::sh_weights;
use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::scheduler::Hashing;
use lvs_core::ipvs::table::{Server, Service, ServiceFlags, ServiceKey};
use serde::{Deserialize, Serialize};

/// The changes that keep an `sh` or `mh` service's other clients on their servers during a drain: the scheduler's
/// fallback flag and raised weights.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Adjustments {
    pub added_fallback: bool,
    borrowers: Vec<Borrower>,
}

/// A server of an `sh` service whose weight was raised to take over hash buckets from an adjacent, drained server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Borrower {
    endpoint: Endpoint,
    own_weight: u32,
    raised_weight: u32,
}

/// A service with its servers in the kernel's order.
pub(crate) struct Listing<'a> {
    pub key: ServiceKey,
    pub service: &'a Service,
    pub servers: Vec<(Endpoint, Server)>,
}

impl Adjustments {
    /// Returns a server's weight from before a drain raised it, or `weight` if it was not raised or was edited since.
    pub(crate) fn own_weight(&self, endpoint: Endpoint, weight: u32) -> u32 {
        let borrower = self.borrowers.iter().find(|b| b.endpoint == endpoint && b.raised_weight == weight);
        borrower.map_or(weight, |b| b.own_weight)
    }

    /// Returns the operations that apply `changes` (edits and deletions of servers) without rehashing the clients of
    /// other servers, and the adjustments that are then in effect. `before_drain` returns the saved weight of each
    /// server that is drained after the changes.
    pub(crate) fn plan(
        &self,
        listing: &Listing<'_>,
        changes: &[Op],
        before_drain: impl Fn(Endpoint) -> Option<u32>,
    ) -> (Vec<Op>, Self) {
        let Listing { key, service, .. } = *listing;
        let (mut kept, mut usual, mut deletions) = (Vec::new(), Vec::new(), Vec::new());
        for &(endpoint, server) in &listing.servers {
            if changes.contains(&Op::DelServer(key, endpoint)) {
                deletions.push(Op::DelServer(key, endpoint));
                continue;
            }
            let edited = changes.iter().find_map(|op| match op {
                Op::EditServer(k, e, new) if (*k, *e) == (key, endpoint) => Some(new.weight),
                _ => None,
            });
            let own = edited.unwrap_or_else(|| self.own_weight(endpoint, server.weight));
            let saved = before_drain(endpoint).filter(|_| own == 0);
            kept.push((endpoint, server, own));
            usual.push((saved.unwrap_or(own), saved.is_some()));
        }
        let weights = match service.hashing() {
            Some(Hashing::Plain) => sh_weights(&usual),
            _ => kept.iter().map(|(.., own)| *own).collect(),
        };

        let needs_fallback = service.hashing().is_some() && usual.iter().any(|(_, is_drained)| *is_drained);
        let has_fallback = service.flags.has(ServiceFlags::SCHED_1);
        let with_flags = |flags| Op::EditService(key, Service { flags, ..service.clone() });
        let added_fallback = needs_fallback && (self.added_fallback || !has_fallback);
        let (mut ops, mut after) = (Vec::new(), Self { added_fallback, borrowers: Vec::new() });
        if needs_fallback && !has_fallback {
            ops.push(with_flags(service.flags.with(ServiceFlags::SCHED_1)));
        }
        for ((endpoint, server, own_weight), weight) in kept.into_iter().zip(weights) {
            if weight != server.weight {
                ops.push(Op::EditServer(key, endpoint, Server { weight, ..server }));
            }
            if weight != own_weight {
                after.borrowers.push(Borrower { endpoint, own_weight, raised_weight: weight });
            }
        }
        ops.append(&mut deletions);
        if self.added_fallback && has_fallback && !needs_fallback {
            ops.push(with_flags(service.flags.without(ServiceFlags::SCHED_1)));
        }
        (ops, after)
    }

    /// Describes the adjustments for the administrator, one line each.
    pub(crate) fn notes(&self, listing: &Listing<'_>) -> String {
        let Listing { key, service, .. } = listing;
        let fallback = self.added_fallback.then(|| {
            format!("note: {key} has the flag {}-fallback until its servers are resumed\n", service.scheduler)
        });
        let borrowers = self.borrowers.iter().map(|Borrower { endpoint, own_weight, raised_weight }| {
            format!(
                "note: {endpoint} of {key} has weight {raised_weight} instead of {own_weight} during the drain, so \
                 that no other client moves\n"
            )
        });
        fallback.into_iter().chain(borrowers).collect()
    }
}

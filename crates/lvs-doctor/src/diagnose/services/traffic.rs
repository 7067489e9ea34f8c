//! Selects entries of the IPVS connection table, and finds the completed and the stalled handshakes among them.

use std::collections::BTreeSet;

use crate::evidence::{Ipvs, TableService};
use crate::observe::connections::Entry;
use crate::observe::network::Network;

/// A handshake counts as stalled in this range of seconds since the client's last SYN.
const STALLED_AGE: std::ops::RangeInclusive<u64> = 2..=30;
/// The number of clients with one stalled handshake each that port scans cannot explain.
const MIN_STALLED_CLIENTS: usize = 10;
/// The kernel's fixed timeout, in seconds.
const SYN_RECV_TIMEOUT: u64 = 60;

/// Some entries of the connection table.
pub(super) struct Traffic<'a> {
    ipvs: &'a Ipvs,
    pub entries: Vec<&'a Entry>,
}

impl<'a> Traffic<'a> {
    pub(in crate::diagnose) fn all(ipvs: &'a Ipvs) -> Self {
        Self { ipvs, entries: ipvs.connections.items().iter().collect() }
    }

    /// Returns the connections of a service's clients, and those from this director or a real server. The latter can
    /// fail on a cluster that works.
    pub(in crate::diagnose) fn of(ipvs: &'a Ipvs, network: &Network, service: &TableService) -> (Self, Self) {
        let is_server = |addr| service.servers.iter().any(|server| server.address == addr);
        let own = Self::all(ipvs).only(|entry| match service.address {
            Some(_) => service.covers(entry),
            None => is_server(entry.server.addr) && !ipvs.services().iter().any(|other| other.covers(entry)),
        });
        let is_inside = |entry: &Entry| network.has(entry.client.addr) || is_server(entry.client.addr);
        (own.only(|entry| !is_inside(entry)), own.only(is_inside))
    }

    pub(in crate::diagnose) fn only(&self, keep: impl Fn(&Entry) -> bool) -> Self {
        Self { ipvs: self.ipvs, entries: self.entries.iter().copied().filter(|entry| keep(entry)).collect() }
    }

    /// Returns the seconds since the last packet of a TCP connection whose handshake completed.
    pub(super) fn last_success(&self) -> Option<u64> {
        self.entries.iter().filter_map(|entry| self.ipvs.success_age(entry)).min()
    }

    /// Returns true if a handshake completed while the probes ran.
    pub(super) fn has_new_success(&self) -> bool {
        let earlier: BTreeSet<_> =
            self.ipvs.earlier_connections.items().iter().map(|entry| entry.client).collect();
        self.only(|entry| !earlier.contains(&entry.client)).last_success().is_some_and(|age| age <= 1)
    }

    /// Returns the seconds since the last SYN of a handshake that is still open.
    pub(super) fn last_attempt(&self) -> Option<u64> {
        self.entries.iter().filter_map(|entry| handshake_age(entry)).min()
    }

    /// Returns true if the latest client has waited for its handshake for longer than a round trip.
    pub(super) fn is_waiting(&self) -> bool {
        let success = self.last_success().unwrap_or(u64::MAX);
        self.entries.iter().filter_map(|entry| handshake_age(entry)).any(|age| (1..=success).contains(&age))
    }

    /// Returns one of the handshakes that have stalled since the last success, if a client has tried again or there are many.
    pub(in crate::diagnose) fn stalled(&self) -> Option<&'a Entry> {
        let success = self.last_success().unwrap_or(u64::MAX);
        let (mut clients, mut has_retried, mut example) = (BTreeSet::new(), false, None);
        for entry in &self.entries {
            let Some(age) = handshake_age(entry) else { continue };
            if age >= success || age > *STALLED_AGE.end() {
                continue;
            }
            has_retried |= !clients.insert(entry.client.addr);
            if STALLED_AGE.contains(&age) {
                example = Some(*entry);
            }
        }
        if has_retried || clients.len() >= MIN_STALLED_CLIENTS { example } else { None }
    }
}

/// Returns the seconds since the last SYN of a half-open connection, rounded up.
pub(super) fn handshake_age(entry: &Entry) -> Option<u64> {
    (entry.state == "SYN_RECV").then(|| SYN_RECV_TIMEOUT.saturating_sub(entry.expires))
}

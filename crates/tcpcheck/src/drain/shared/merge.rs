//! Stamps the entries that a command sets, and merges those of another director.
//!
//! A missing entry means nothing, so a director that has rebooted erases no drain. A resume is an entry of its own.

use std::collections::BTreeSet;

use lvs_protocol::shared_drains::{DrainEntry, MAX_ENTRIES_PER_MESSAGE};
use lvs_protocol::tcpcheck::Drained;

use crate::drain::drain_list::DrainList;

/// No wrong clock is this far ahead: a thousand years. The limit only keeps the stamps far from an overflow.
const MAX_LEAD_MILLISECONDS: u64 = 1000 * 365 * 24 * 3_600_000;

/// Returns true if a stamp is so far ahead of the wall clock `now` that no command can have set it.
pub(crate) fn is_too_new(stamp: u64, now: u64) -> bool {
    stamp > now.saturating_add(MAX_LEAD_MILLISECONDS)
}

/// Makes a drain that only repeats the `latest` entry of its server keep that entry's roll and evacuation.
pub(crate) fn keep_repeated(new: &mut DrainList, latest: DrainEntry) {
    let mode = new.shared_entry(latest.server).and_then(|entry| entry.state.mode);
    if mode.is_some() && mode == latest.state.mode {
        new.set_shared_entry(latest);
    }
}

/// Stamps the entries that a command has `named`, or has changed from `old`.
///
/// Whatever the clock says, a new stamp exceeds the old one, and that of an entry which this director has only `received`.
pub(crate) fn stamp(
    new: &mut DrainList,
    old: &DrainList,
    named: &[Drained],
    received: impl Fn(Drained) -> Option<DrainEntry>,
    now: u64,
) {
    let state =
        |list: &DrainList, server| list.shared_entry(server).map(|entry| entry.state).unwrap_or_default();
    let mut servers: BTreeSet<Drained> = named.iter().copied().collect();
    for DrainEntry { server, .. } in old.shared_entries() {
        if state(old, server) != state(new, server) {
            servers.insert(server);
        }
    }

    for server in servers {
        // The others ignore a damaged stamp, and would ignore its successors too.
        let own = old.stamps().get(&server).copied().filter(|stamp| !is_too_new(*stamp, now));
        let previous = own.max(received(server).map(|entry| entry.stamp));
        new.stamps_mut().insert(server, now.max(previous.unwrap_or(0) + 1));
    }
}

/// Splits the list into messages. There is always one, and the entries of an address stay together if they fit.
pub(crate) fn messages(list: &DrainList) -> Vec<Vec<DrainEntry>> {
    let mut entries = list.shared_entries();
    entries.sort_by_key(|entry| entry.server.address());

    let (mut messages, mut current) = (Vec::new(), Vec::new());
    for of_address in entries.chunk_by(|one, next| one.server.address() == next.server.address()) {
        for part in of_address.chunks(MAX_ENTRIES_PER_MESSAGE) {
            if current.len() + part.len() > MAX_ENTRIES_PER_MESSAGE {
                messages.push(std::mem::take(&mut current));
            }
            current.extend(part);
        }
    }
    messages.push(current);
    messages
}

/// The kinds of entries, in the order of their adoption.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Turn {
    /// It may add the capacity that a drain needs.
    Resume,
    Drain,
    /// This drain of a whole host has replaced that of one port. Without it, the entry would resume that port.
    After(DrainEntry),
}

impl Turn {
    fn of(entry: &DrainEntry, message: &[DrainEntry]) -> Self {
        if entry.state.mode.is_some() {
            return Self::Drain;
        }

        let host = Drained::Host(entry.server.address());
        match message.iter().find(|other| other.server == host && other.state.mode.is_some()) {
            Some(drain) => Self::After(*drain),
            None => Self::Resume,
        }
    }
}

/// Returns `own` with the newer entries of one message, or `None` if that changes nothing.
///
/// `can_spare` returns true if the services of a server keep enough capacity with a list that drains it. A drain that
/// fails this test is left out, and the sender's repetitions retry it.
pub(crate) fn merge(
    own: &DrainList,
    message: &[DrainEntry],
    can_spare: impl Fn(Drained, &DrainList) -> bool,
) -> Option<DrainList> {
    let is_newer = |entry: &DrainEntry, list: &DrainList| Some(*entry) > list.shared_entry(entry.server);
    let mut newer: Vec<_> = message
        .iter()
        .filter(|entry| is_newer(entry, own))
        .map(|entry| (Turn::of(entry, message), *entry))
        .collect();
    if newer.is_empty() {
        return None;
    }
    newer.sort();

    let mut merged = own.clone();
    for (turn, entry) in newer {
        let mut candidate = merged.clone();
        candidate.set_shared_entry(entry);
        let is_safe = match turn {
            Turn::Resume => true,
            Turn::Drain => can_spare(entry.server, &candidate),
            Turn::After(drain) => !is_newer(&drain, &merged),
        };
        if is_safe && is_newer(&entry, &merged) {
            merged = candidate;
        }
    }

    merged.drop_ended_evacuations();
    (merged != *own).then_some(merged)
}

#[cfg(test)]
mod tests;

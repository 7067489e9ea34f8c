//! Directors with a running table must report a difference between them exactly while there is one.
//!
//! The tables are compared as `ipvsctl -Sn` prints them, and the drains as the operator ordered them.

use std::collections::BTreeSet;

use lvs_core::addr::Family;

use super::{Expected, Invariant, Snapshot, Violation};
use crate::storm::plan::{DrainMode, Layout, Node, Server};

pub(super) fn check(expected: &Expected, snapshots: &[Snapshot]) -> Vec<Violation> {
    let mut found = Vec::new();
    if expected.settings.layout() != Layout::Rules {
        return found;
    }
    for ours in snapshots {
        for theirs in snapshots.iter().filter(|theirs| theirs.director != ours.director) {
            found.extend(check_report(expected, ours, theirs));
        }
    }
    found
}

fn check_report(expected: &Expected, ours: &Snapshot, theirs: &Snapshot) -> Option<Violation> {
    let (director, other) = (ours.director, theirs.director);
    let address = Node::Director(other).address(Family::Inet);
    let Some(report) = ours.other_directors.iter().find(|report| report.address == address) else {
        return Some(Invariant::Agreement.violated(format!("{director} does not list {other}")));
    };
    let mut allowed = Vec::new();
    for drains_differ in drain_verdicts(expected, ours, theirs) {
        let mut parts = Vec::new();
        parts.extend((ours.running_table != theirs.running_table).then_some("table"));
        parts.extend(drains_differ.then_some("drains"));
        allowed.push((if parts.is_empty() { "equal" } else { "different" }, parts));
    }
    let holds = allowed.iter().any(|(state, parts)| report.state == *state && report.differences == *parts);
    Invariant::Agreement
        .require(holds, || format!("{director} reports {other} as {report:?}, expected one of {allowed:?}"))
}

/// Returns whether the drains of two directors differ. Both answers are allowed after a request without a response.
fn drain_verdicts(expected: &Expected, ours: &Snapshot, theirs: &Snapshot) -> Vec<bool> {
    let (mut may_be_equal, mut may_differ) = (true, false);
    for &server in expected.settings.servers() {
        let [here, there] = [ours, theirs].map(|snapshot| effective_drains(expected, snapshot, server));
        may_be_equal &= !here.is_disjoint(&there);
        may_differ |= here.union(&there).count() > 1;
    }
    may_be_equal.then_some(false).into_iter().chain(may_differ.then_some(true)).collect()
}

/// Returns the drains that a server may have. That of a server outside the running table does not count.
fn effective_drains(expected: &Expected, snapshot: &Snapshot, server: Server) -> BTreeSet<Option<DrainMode>> {
    let option = format!("-r {}:", expected.settings.host_of(server).address(Family::Inet));
    if !snapshot.running_table.iter().any(|rule| rule.contains(&option)) {
        return [None].into();
    }
    expected.orders(snapshot.director).drained[server as usize].0.clone()
}

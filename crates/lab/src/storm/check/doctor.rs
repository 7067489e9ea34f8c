//! The verdict of `lvs-doctor` must agree with what the clients experience at the end of a schedule.

use std::time::Duration;

use lvs_core::sys::clock;
use serde_json::Value;

use super::{Invariant, Violation};
use crate::{Host, SECONDS, pause};

/// Problems that are true of a converged storm cluster.
const EXPECTED: [&str; 10] = [
    // The schedule's failovers, manual changes and closed connections.
    "flapping",
    "changed-by-hand",
    "conn_tab_bits",
    // A manual change can leave a service below its quorum. The table invariant checks when that is right.
    "quorum-lost",
    // A change that concerns one daemon is not loaded into the other.
    "config-changed",
    // keepalived as a peer may answer ARP from its virtual and its own MAC. The holders have their own invariant.
    "two-holders",
    // The real servers have a route to the one client, but no default route.
    "no-gateway",
    "nat-gateway",
    // The IPv6 service may be configured without its VRRP instance.
    "vip-not-moved",
    // keepalived as a peer confirms nothing.
    "sync-unconfirmed",
];

/// Runs the doctor on each host of a converged cluster, until it finds no problem there or `timeout` has passed.
pub(crate) fn check_no_alarm<'a>(hosts: impl Iterator<Item = &'a Host>, timeout: Duration) -> Vec<Violation> {
    let deadline = clock::now() + timeout;
    let check = |host: &Host| loop {
        let is_last_attempt = clock::now() >= deadline;
        let alarm = false_alarm(&report(host))?;
        if is_last_attempt {
            return Some(Invariant::Doctor.violated(format!("{} reports {alarm}", host.name())));
        }
        pause(2 * SECONDS);
    };
    hosts.filter_map(check).collect()
}

/// Returns a violation if clients fail, according to `violations`, and no host's doctor reports a critical problem.
pub(crate) fn check_alarm<'a>(
    mut hosts: impl Iterator<Item = &'a Host>,
    violations: &[Violation],
) -> Option<Violation> {
    let failure = violations
        .iter()
        .find(|found| matches!(found.invariant, Invariant::Served | Invariant::Reachable))?;
    let is_reported = hosts.any(|host| report(host)["status"] == "critical");
    Invariant::Doctor.require(is_reported, || format!("no host reports that {}", failure.detail))
}

fn report(host: &Host) -> Value {
    serde_json::from_str(&host.run("lvs-doctor --json").stdout).unwrap_or_default()
}

/// Describes the first problem or missing check that a converged cluster does not explain.
fn false_alarm(report: &Value) -> Option<String> {
    let (Some(problems), Some(unknown)) = (report["problems"].as_array(), report["unknown"].as_array())
    else {
        return Some("nothing".to_owned());
    };
    let is_expected = |problem: &&Value| {
        EXPECTED.iter().any(|code| problem["code"] == *code || problem["symptom_of"] == *code)
    };
    let unexpected = problems.iter().filter(|problem| !is_expected(problem));
    let unchecked = unknown.iter().filter(|check| check["subject"] != "keepalived");
    unexpected.chain(unchecked).next().map(|found| format!("{}: {}", found["code"], found["cause"]))
}

//! The messages of a drain.

use std::fmt::Write;
use std::time::Duration;

use lvs_core::draining::{RemainingConnections, clock};
use lvs_core::time::Time;

use crate::commands::drain::end_conditions::{Drain, Interference};
use crate::commands::drain::resume::ResumeAction;
use crate::commands::drain::targets::Target;

/// Returns the message printed after the weights are set to 0.
pub(super) fn opening(targets: &[Target], templates_expire: bool) -> String {
    let mut text = String::new();
    for t in targets {
        let _ = match t.server.weight {
            0 => writeln!(text, "draining {t}: its weight is 0 already"),
            weight => writeln!(text, "draining {t}: weight {weight} -> 0"),
        };
    }
    let longest = targets.iter().filter_map(|t| t.service.persistence).max();
    if let (Some(seconds), false) = (longest, templates_expire) {
        let _ = writeln!(
            text,
            "note: clients bound by persistence ({seconds} s) still reach the server, and each new connection \
             renews the binding; 'sysctl net.ipv4.vs.expire_quiescent_template=1' sends them to other servers \
             ('ipvsctl settings --persist' keeps that after a reboot), and --skip-persistent does not wait for them"
        );
    }
    if let Some(t) = targets.iter().find(|t| t.service.scheduler == "dh") {
        let _ = writeln!(
            text,
            "warning: scheduler dh has no fallback and refuses the clients that it hashes to a drained server; to send \
             them to other servers, remove it: ipvsctl -d {} -r {}",
            t.key, t.endpoint
        );
    }
    text
}

/// Returns the message printed when the drain completes.
pub(super) fn closing(drain: &Drain, now: Time, removed: bool) -> String {
    let took = clock(now.since(drain.begun()));
    let mut text = String::new();
    for t in drain.targets() {
        let _ = match removed {
            true => writeln!(text, "drained {t} after {took} and removed it"),
            false => writeln!(text, "drained {t} after {took}; it stays at weight 0"),
        };
    }
    if removed && drain.targets().iter().any(|t| t.service.hashing().is_some()) {
        text +=
            "note: removing a server rebuilds the hash table, which also moves clients of other servers\n";
    }
    text
}

/// Returns the reason reported when --wait expires.
pub(super) fn timed_out(drain: &Drain) -> String {
    format!(
        "not drained within {}",
        clock(drain.deadline().map_or(Duration::ZERO, |d| d.since(drain.begun())))
    )
}

/// Describes an incomplete drain: the reason, the state of each server, and how to resume or remove it.
pub(super) fn incomplete<'t>(
    targets: impl IntoIterator<Item = &'t Target>,
    why: &str,
    left: RemainingConnections,
    saved_weight: impl Fn(&Target) -> Option<u32>,
) -> String {
    let mut text = format!("{why}; left: {left}");
    for t in targets {
        let _ = write!(text, "\n  {t} stays at weight 0 and takes no new connections");
        let _ = match saved_weight(t) {
            Some(weight) => write!(
                text,
                "; back to weight {weight}: ipvsctl resume {} {}; remove it anyway: ipvsctl -d {} -r {}",
                t.key, t.endpoint, t.key, t.endpoint
            ),
            None => write!(text, ", as before the drain"),
        };
    }
    text
}

/// Describes outside changes that ended the drain, and the state of the remaining servers.
pub(super) fn interfered(
    drain: &Drain,
    changed: &[(Target, Interference)],
    left: RemainingConnections,
    saved_weight: impl Fn(&Target) -> Option<u32>,
) -> String {
    let text = changed.iter().map(|(target, what)| change(target, *what)).collect::<Vec<_>>().join("\n  ");
    let mut others = drain.targets().iter().filter(|t| changed.iter().all(|(c, _)| c != *t)).peekable();
    if others.peek().is_none() {
        return text;
    }
    incomplete(others, &format!("{text}\n  the drain of the others has ended, too"), left, saved_weight)
}

fn change(target: &Target, what: Interference) -> String {
    match what {
        Interference::Removed => {
            format!("{target}: another process removed it before it was drained; its connections are cut off")
        }
        Interference::Weight(weight) => {
            format!(
                "{target}: another process gave it weight {weight}; it is in service and no longer drained"
            )
        }
    }
}

/// Describes the result of resuming one server.
pub(super) fn resumed(target: &Target, what: &ResumeAction) -> String {
    match what {
        ResumeAction::Restore(weight) => format!("{target}: weight {weight} again\n"),
        ResumeAction::NotDrained(weight) => {
            format!("{target}: it has weight {weight}, it is not drained\n")
        }
        ResumeAction::Unknown => {
            format!("{target}: no drain has remembered its weight; {}\n", manual_hint(target))
        }
        ResumeAction::Replaced(weight) => format!(
            "{target}: not resumed, because it was re-added, edited or zeroed since it was drained at \
             weight {weight}; {}\n",
            manual_hint(target)
        ),
    }
}

fn manual_hint(target: &Target) -> String {
    let (key, server) = (target.key, target.endpoint);
    format!(
        "set one: ipvsctl -e {key} -r {server} -w WEIGHT (with the forwarding method and thresholds that it has)"
    )
}

//! Finds VRRP instances that keep changing their state.

use lvs_protocol::vrrpd::{Router, State, Tracker, Transition};

use crate::diagnose::fixes;
use crate::evidence::{Configuration, Evidence};
use crate::report::Severity::{Note, Warning};
use crate::report::{Code, Problems};

/// An instance is flapping if it became master, or failed, this often within `WINDOW_INTERVALS` advertisement intervals.
const CHANGES: usize = 4;
const WINDOW_INTERVALS: f64 = 60.0;
/// A backup that receives no advertisement takes over within this many advertisement intervals.
const TAKEOVER_INTERVALS: f64 = 4.5;
/// As many changes within this time may also be maintenance, so they are only a note.
const LONG_WINDOW_SECS: f64 = 3600.0;
const LIST_CHANGES: &str =
    "vrrpd status  # lists the changes; lost advertisements mean packet loss or a master that stalls";

pub(in crate::diagnose) fn diagnose(evidence: &Evidence, instance: &Router, found: &mut Problems) {
    let name = &instance.name;
    for (severity, window) in [(Warning, instance.interval * WINDOW_INTERVALS), (Note, LONG_WINDOW_SECS)] {
        if let Some((what, suspects)) = changes(&evidence.config, instance, window) {
            let (why, fix) = match recent_failure(instance, window) {
                Some(why) => {
                    (why, fixes::edit_vrrp_keyword(evidence, "give it at least fall 3, or a longer timeout"))
                }
                None => (suspects, LIST_CHANGES.to_owned()),
            };
            return found.add(severity, Code::Flapping, name, &format!("{name} {what}; {why}"), &fix);
        }
        let Some(cause) = displaced_at_start(&evidence.config, instance) else { continue };
        if instance.age < window {
            let fix = fixes::edit_vrrp_keyword(
                evidence,
                "let vrrp_startup_delay wait until the switch port forwards",
            );
            return found.add(severity, Code::Flapping, name, &cause, &fix);
        }
    }
}

/// Describes a script that has failed within `window` seconds.
fn recent_failure(instance: &Router, window: f64) -> Option<String> {
    for Tracker { name, last_failure, .. } in &instance.tracked {
        let Some(last) = last_failure else { continue };
        if last.age < window {
            return Some(format!("script {name} fails at times, {:.0} s ago with {}", last.age, last.result));
        }
    }
    None
}

/// Describes a router with `nopreempt` that became master right after its start, and only then received advertisements from another master.
fn displaced_at_start(config: &Configuration, instance: &Router) -> Option<String> {
    let [start, won] = &instance.transitions[..] else { return None };
    let is_early = won.to == State::Master && start.age - won.age < TAKEOVER_INTERVALS * instance.interval;
    let peer = instance.peers.iter().find(|peer| (1..instance.priority).contains(&peer.priority))?.address;
    if !is_early || *config.instance(&instance.name)?.preempt {
        return None;
    }
    let why = "no advertisement arrived in the first seconds after its start";
    Some(format!("{} displaced {peer} despite nopreempt: {why}", instance.name))
}

/// Describes the changes of the last `window` seconds and their possible reasons, if there were too many.
fn changes(config: &Configuration, instance: &Router, window: f64) -> Option<(String, String)> {
    let (mut faults, mut takeovers, mut yields, mut lost_by_fault) = (0, 0, 0, 0);
    let mut last_cause = "";
    for change in after_first_election(&instance.transitions).iter().filter(|change| change.age < window) {
        let was_master = usize::from(change.from == State::Master);
        match change.to {
            State::Fault => {
                faults += 1;
                lost_by_fault += was_master;
            }
            State::Master => {
                takeovers += 1;
                last_cause = &change.cause;
            }
            State::Backup => yields += was_master,
            _ => {}
        }
    }
    let has_script = instance.tracked.iter().any(Tracker::watches_service);
    let is_undecided = if has_script { takeovers + yields >= CHANGES } else { yields >= CHANGES - 1 };
    if faults.max(takeovers).max(2 * lost_by_fault) < CHANGES && !is_undecided {
        return None;
    }
    if faults <= 1 {
        let what = format!("became master {takeovers} times in {window:.0} s");
        return Some((what, format!("last because: {last_cause}")));
    }
    let mut suspects = format!("the link of {}", instance.interface);
    let scripts = config.instance(&instance.name).map_or(&[][..], |config| &config.track.scripts);
    for Tracker { kind, name, .. } in &instance.tracked {
        // A script with a weight causes no faults.
        if !scripts.iter().any(|script| *script.name == *name && script.weight.value.value != 0) {
            suspects += &format!(" or {kind} {name}");
        }
    }
    Some((format!("entered FAULT {faults} times in {window:.0} s"), format!("{suspects} keeps failing")))
}

/// Leaves out a start at which this router was master for a moment, as happens if both start together.
fn after_first_election(transitions: &[Transition]) -> &[Transition] {
    match transitions {
        [start, won, lost, rest @ ..]
            if start.from == State::Init && won.to == State::Master && won.age - lost.age < 1.0 =>
        {
            rest
        }
        all => all,
    }
}

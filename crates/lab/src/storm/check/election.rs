//! Invariants about VRRP states.

use std::collections::BTreeSet;
use std::time::Duration;

use super::{Expected, InstanceStatus, Invariant, Snapshot, Violation};
use crate::storm::plan::{Director, Instance, Layout};

/// Checks that vrrpd answers and runs exactly the configured instances.
pub(super) fn check_instance_list(expected: &Expected, snapshot: &Snapshot) -> Option<Violation> {
    let (settings, director) = (&expected.settings, snapshot.director);
    if settings.layout() == Layout::Announce || settings.runs_keepalived(director) {
        return None;
    }
    let Some(instances) = &snapshot.instances else {
        return Some(Invariant::Daemon.violated(format!("vrrpd on {director} does not answer")));
    };
    let mut running: Vec<_> = instances.iter().map(|status| status.name.clone()).collect();
    running.sort();
    let configured: Vec<_> = settings.instances().into_iter().map(|i| settings.instance_name(i)).collect();
    Invariant::Daemon.require(running == configured, || {
        format!("vrrpd on {director} runs the instances {running:?}, expected {configured:?}")
    })
}

pub(super) fn check(expected: &Expected, snapshots: &[Snapshot], stable_for: Duration) -> Vec<Violation> {
    let mut found = Vec::new();
    for instance in expected.settings.instances() {
        for snapshot in snapshots {
            if let Some(status) = snapshot.instance(&expected.settings, instance) {
                found.extend(check_released(expected, snapshot.director, instance, status));
                found.extend(check_state(expected, snapshot, instance, status, stable_for));
            }
        }
        found.extend(check_master(expected, snapshots, instance));
    }
    found.extend(snapshots.iter().filter_map(|snapshot| check_group(expected, snapshot)));
    found
}

fn check_released(
    expected: &Expected,
    director: Director,
    instance: Instance,
    InstanceStatus { name, state, .. }: &InstanceStatus,
) -> Option<Violation> {
    let allowed = &expected.orders(director).released[instance as usize].0;
    // FAULT does not show whether an instance is also released.
    let holds = state == "FAULT" || allowed.contains(&(state == "RELEASED"));
    Invariant::Released
        .require(holds, || format!("{name} on {director} is {state}, against the last request"))
}

fn check_state(
    expected: &Expected,
    snapshot: &Snapshot,
    instance: Instance,
    InstanceStatus { name, state, age, priority, unset, .. }: &InstanceStatus,
    stable_for: Duration,
) -> Option<Violation> {
    let director = snapshot.director;
    let states: &[&str] = if expected.is_in_fault(director) {
        &["FAULT", "RELEASED"]
    } else {
        &["MASTER", "BACKUP", "RELEASED"]
    };
    let expected_priority = expected.effective_priority(snapshot, instance);
    let holds = states.contains(&state.as_str())
        && *age >= stable_for.as_secs_f64()
        && *priority == expected_priority
        && unset.is_empty();
    Invariant::State.require(holds, || {
        format!(
            "{name} on {director} has been {state} for {age:.1} s with priority {priority} and unset addresses \
             {unset:?}, expected one of {states:?} for {stable_for:?} with priority {expected_priority}"
        )
    })
}

fn check_group(expected: &Expected, snapshot: &Snapshot) -> Option<Violation> {
    let states: BTreeSet<_> = snapshot.instances.iter().flatten().map(|status| &status.state).collect();
    Invariant::Group.require(!expected.settings.is_on("group") || states.len() <= 1, || {
        format!("the members on {} are in the states {states:?}", snapshot.director)
    })
}

fn check_master(expected: &Expected, snapshots: &[Snapshot], instance: Instance) -> Option<Violation> {
    let settings = &expected.settings;
    let is_released =
        |s: &Snapshot| s.instance(settings, instance).is_some_and(|status| status.state == "RELEASED");
    let eligible = snapshots.iter().filter(|s| !is_released(s) && !expected.is_in_fault(s.director));
    let highest = eligible.clone().map(|s| expected.effective_priority(s, instance)).max();
    let may_win = |s: &&Snapshot| {
        let priority = expected.effective_priority(s, instance);
        // With `--follow-checks`, `nopreempt` does not protect priority 1.
        !settings.preempts() && priority > 1 || Some(priority) == highest
    };
    let best: Vec<_> = eligible.filter(may_win).map(|s| s.director).collect();
    let masters: Vec<_> =
        snapshots.iter().filter(|s| s.is_master(settings, instance)).map(|s| s.director).collect();
    let holds = match masters[..] {
        [] => best.is_empty(),
        [master] => best.contains(&master),
        _ => false,
    };
    Invariant::Master
        .require(holds, || format!("{instance} has the masters {masters:?}, expected one of {best:?}"))
}

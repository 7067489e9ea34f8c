//! Diagnoses the VRRP instances.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::evidence::{Evidence, Instance};
use crate::report::Problems;
use crate::report::Severity::{Critical, Note, Warning};

/// An instance is flapping if it became master this often within `FLAP_WINDOW_INTERVALS` advertisement intervals.
const FLAP_TAKEOVERS: usize = 4;
const FLAP_WINDOW_INTERVALS: f64 = 60.0;

impl Instance {
    /// Returns the counters that stay at zero in a healthy cluster. Other VRIDs on the same network are normal.
    pub(crate) fn error_counters(&self) -> impl Iterator<Item = (&str, u64)> {
        let rejected = self.rejected.iter().filter(|(reason, _)| *reason != "vrid");
        let others =
            self.counters.iter().filter(|(name, _)| ["send_errors", "other_vips"].contains(&name.as_str()));
        rejected.chain(others).map(|(name, count)| (name.as_str(), *count))
    }
}

/// Returns the current and the earlier status of each VRRP instance. Without an earlier one, both are the same.
fn samples(evidence: &Evidence) -> impl Iterator<Item = (&Instance, &Instance)> {
    let earlier = evidence.vrrp_before.iter().flat_map(|status| &status.instances);
    let instances = evidence.vrrp.iter().flat_map(|status| &status.instances);
    instances.map(move |now| (now, earlier.clone().find(|before| before.name == now.name).unwrap_or(now)))
}

/// Returns true if a VIP moved during this run, so that probes may have found it on two hosts or on none.
pub(super) fn is_failing_over(evidence: &Evidence) -> bool {
    samples(evidence).any(|(now, before)| now.state != before.state || now.state == "LEAVING")
}

/// Returns the state of each instance. keepalived's is inferred from the addresses on this host.
pub(super) fn states(evidence: &Evidence) -> BTreeMap<String, String> {
    if let Some(status) = &evidence.vrrp {
        return status
            .instances
            .iter()
            .map(|instance| (instance.name.clone(), instance.state.clone()))
            .collect();
    }
    let is_running = ["keepalived", "vrrpd"].iter().any(|name| evidence.processes.contains(name));
    let instances = evidence.setup.iter().flat_map(|setup| &setup.instances);
    let states =
        instances.map(|instance| match (is_running, instance.vips.is_disjoint(&evidence.addresses)) {
            (false, _) => (instance.name.clone(), "STOP".to_owned()),
            (true, true) => (instance.name.clone(), "BACKUP".to_owned()),
            (true, false) => (instance.name.clone(), "MASTER".to_owned()),
        });
    states.collect()
}

pub(super) fn diagnose(evidence: &Evidence, max_release: Duration, found: &mut Problems) {
    for (instance, before) in samples(evidence) {
        state(instance, max_release, found);
        flapping(instance, found);
        addresses(instance, found);
        let earlier: BTreeMap<_, _> = before.error_counters().collect();
        let increased = instance
            .error_counters()
            .filter(|(name, count)| earlier.get(name).is_some_and(|old| old < count));
        increased.for_each(|(counter, _)| advertisements(&instance.name, counter, found));
    }
    if is_failing_over(evidence) {
        found.add(
            Note,
            "failover",
            "VRRP",
            "a failover is in progress",
            "run lvs-doctor again when it is over",
        );
    }
}

fn state(instance: &Instance, max_release: Duration, found: &mut Problems) {
    let name = &instance.name;
    let failed = instance
        .tracked
        .iter()
        .filter(|tracker| tracker.standing == "down" || ["fault", "last"].contains(&tracker.effect.as_str()));
    let failed = failed.map(|tracker| {
        let result = tracker.last_result.as_ref().unwrap_or(&tracker.standing);
        format!("{} {} ({result})", tracker.kind, tracker.name)
    });
    let failed = failed.collect::<Vec<_>>().join(", ");
    match instance.state.as_str() {
        "FAULT" => {
            let what = if failed.is_empty() {
                format!("{}: {}", instance.faults.join(", "), instance.why)
            } else {
                failed
            };
            found.add(
                Warning,
                "vrrp-fault",
                name,
                &format!("{name} is in state FAULT: {what}"),
                "repair what failed; vrrpd status has details",
            );
        }
        "RELEASED" => {
            let severity = if instance.age > max_release.as_secs_f64() { Warning } else { Note };
            let cause = format!(
                "{name} was released {:.0} min ago and stays out of the election",
                instance.age / 60.0
            );
            found.add(severity, "released", name, &cause, &format!("vrrpd resume {name}"));
        }
        "INIT" => found.unknown(name, "the instance is still starting"),
        _ if !failed.is_empty() => {
            let cause = format!("{name} has a failed tracker: {failed}; its priority is {}", instance.why);
            found.add(
                Warning,
                "tracker-failed",
                name,
                &cause,
                "repair what failed; vrrpd status has details",
            );
        }
        _ => {}
    }
}

fn flapping(instance: &Instance, found: &mut Problems) {
    let name = &instance.name;
    let window = instance.interval * FLAP_WINDOW_INTERVALS;
    let takeovers: Vec<_> =
        instance.transitions.iter().filter(|change| change.to == "MASTER" && change.age < window).collect();
    if let Some(last) = takeovers.last().filter(|_| takeovers.len() >= FLAP_TAKEOVERS) {
        let cause = format!(
            "{name} became master {} times in {window:.0} s, last because: {}",
            takeovers.len(),
            last.cause
        );
        found.add(
            Warning,
            "flapping",
            name,
            &cause,
            "look for packet loss or an unstable tracker in vrrpd status",
        );
    }
}

fn addresses(instance: &Instance, found: &mut Problems) {
    let name = &instance.name;
    for (code, failures) in [("vip-unset", &instance.unset), ("route-unset", &instance.unset_routes)] {
        for failure in failures {
            found.add(
                Critical,
                code,
                name,
                &format!("{name} cannot set {failure}"),
                "correct the configuration or the interface",
            );
        }
    }
    for conflict in &instance.rivals {
        let cause = format!(
            "{} also answers for {}",
            conflict.host.as_ref().unwrap_or(&conflict.mac),
            conflict.address
        );
        found.add(Critical, "split-brain", name, &cause, &conflict.advice);
    }
    if let Some(trouble) = &instance.trouble {
        found.add(
            Warning,
            "vrrp-network",
            name,
            &format!("{name}: {trouble}"),
            "check the link, the VLAN and the firewall",
        );
    }
}

/// Reports an error counter that is increasing.
fn advertisements(name: &str, counter: &str, found: &mut Problems) {
    const COMPARE: &str = "lvs-doctor compare <(ssh D1 lvs-doctor --json) <(ssh D2 lvs-doctor --json)";
    let rejected = format!("rejects another router's advertisements (reason: {})", counter.replace('_', " "));
    let (code, what, fix) = match counter {
        "password" => (
            "password-mismatch",
            "receives advertisements with another password",
            "set the same auth_pass on all directors and reload",
        ),
        "send_errors" => (
            "advert-not-sent",
            "cannot send its advertisements",
            "allow outgoing IP protocol 112 in the firewall",
        ),
        "other_vips" | "foreign" => (
            "vrid-conflict",
            "receives advertisements with its VRID but other addresses",
            "give each cluster its own virtual_router_id, and its directors the same virtual_ipaddress",
        ),
        _ => ("advert-rejected", rejected.as_str(), COMPARE),
    };
    found.add(Warning, code, name, &format!("{name} {what}"), fix);
}

//! Diagnoses the states and the addresses of the VRRP instances.
//!
//! The submodules diagnose whatever else decides if a failover works, such as the trackers and the other directors.

mod advertisements;
pub(super) mod connection_sync;
mod flapping;
pub(super) mod other_directors;
mod split_brain;
mod trackers;
pub(super) mod vip_holders;

use std::collections::BTreeMap;
use std::time::Duration;

use lvs_core::addr::Prefix;
use lvs_core::conf::model::InitialState;
use lvs_core::shell::word;
use lvs_protocol::vrrpd::{Router, State, TrackerKind};

use super::fixes;
use crate::evidence::{Configuration, Daemons, Evidence};
use crate::observe::network::has_arp;
use crate::report::Severity::{Critical, Hint, Note, Warning};
use crate::report::{Code, Problems};

/// How long an unintended takeover remains a problem.
const PREEMPTION_WARNING_SECS: f64 = 300.0;

/// Returns the state of each instance. keepalived's is inferred from the addresses on this host.
pub(super) fn states(Evidence { config, daemons, network, .. }: &Evidence) -> BTreeMap<String, State> {
    if let Some(status) = daemons.vrrp.get() {
        return status.instances.iter().map(|own| (own.name.clone(), own.state)).collect();
    }
    let is_running = daemons.running.contains("keepalived") || daemons.running.contains("vrrpd");
    let mut states = BTreeMap::new();
    for instance in &config.summary.instances {
        let state = if instance.vips.is_disjoint(&network.addresses) { State::Backup } else { State::Master };
        states.insert(instance.name.clone(), if is_running { state } else { State::Stopped });
    }
    states
}

pub(super) fn diagnose(evidence: &Evidence, max_release: Duration, found: &mut Problems) {
    for instance in evidence.daemons.instances() {
        state(instance, max_release, found);
        trackers::diagnose(evidence, instance, found);
        flapping::diagnose(evidence, instance, found);
        addresses(evidence, instance, found);
        advertisements::diagnose(evidence, instance, found);
        for conflict in &instance.rivals {
            split_brain::diagnose(evidence, instance, conflict, found);
        }
    }
    if evidence.daemons.is_failing_over() {
        let fix = "run lvs-doctor again when it is over";
        found.add(Note, Code::Failover, "VRRP", "a failover is in progress", fix);
    }
}

fn state(Router { name, state, age, .. }: &Router, max_release: Duration, found: &mut Problems) {
    if *state == State::Released {
        let severity = if *age > max_release.as_secs_f64() { Warning } else { Note };
        let cause = format!("{name} was released {:.0} min ago and stays out of the election", age / 60.0);
        found.add(severity, Code::Released, name, &cause, &format!("vrrpd resume {}", word(name)));
    } else if *state == State::Init {
        found.unknown(name, "the instance is still starting");
    }
}

/// Returns true if an instance with `state MASTER` has just displaced a working master.
pub(super) fn has_preempted(config: &Configuration, daemons: &Daemons) -> bool {
    daemons.instances().iter().any(|now| {
        now.state == State::Master
            && now.age < PREEMPTION_WARNING_SECS
            && config.instance(&now.name).is_some_and(|config| *config.state == InitialState::Master)
            && now.peers.iter().any(|peer| (1..now.priority).contains(&peer.priority) && peer.adverts > 1)
    })
}

fn addresses(evidence: &Evidence, instance: &Router, found: &mut Problems) {
    let (name, network) = (&instance.name, &evidence.network);
    for (code, failures) in [(Code::VipUnset, &instance.unset), (Code::RouteUnset, &instance.unset_routes)] {
        for failure in failures {
            let fix = fixes::edit_vrrp(evidence, "correct that setting, or set up its interface");
            found.add(Critical, code.clone(), name, &format!("{name} cannot set {failure}"), &fix);
        }
    }
    for &(vip, link) in &network.floating {
        if evidence.config.instance_of(vip.addr) != Some(name) {
            continue;
        }
        stale_vip(evidence, instance, vip, link, found);
        let beside = network.fixed.iter().filter(|(own, at)| *at == link && own.contains(vip.addr));
        let Some((own, _)) = beside.min_by_key(|(own, _)| own.len) else { continue };
        if vip.len < own.len {
            let cause = format!("the VIP {vip} is wider than {own}, so some replies bypass the gateway");
            let fix = fixes::edit_vrrp(evidence, &format!("write {}/{}", vip.addr, own.len));
            found.add(Warning, Code::VipMask, name, &cause, &fix);
        }
    }
}

/// Offers a cause for a second holder: a VIP that is on the interface `index` although vrrpd has not put it there.
fn stale_vip(evidence: &Evidence, instance: &Router, prefix: Prefix, index: u32, found: &mut Problems) {
    let (Router { name, state, .. }, vip) = (instance, prefix.addr);
    let Some((link, config)) = evidence.network.link(index).zip(evidence.config.model.get()) else { return };
    let is_standby = [State::Backup, State::Fault, State::Released].contains(state);
    let mut fix = format!("ip address del {prefix} dev {}", word(&link.name));
    let why = if !has_arp(link) {
        // Real servers have the VIP on such an interface, with arp_ignore.
        let is_configured = instance.addresses.iter().any(|own| own.interface == link.name);
        if evidence.network.ignores_arp || vip.is_ipv6() || is_configured {
            return;
        }
        if evidence.real_server.get().is_some() {
            fix = format!("rs-prep up {vip}");
        }
        "with arp_ignore 0, each host that has it there answers ARP for it"
    } else if !is_standby {
        return;
    } else if config.static_addresses.iter().any(|fixed| fixed.address.prefix.addr == vip) {
        "static_ipaddress lists it too"
    } else if instance.faults.contains(&TrackerKind::Source) {
        fix = fixes::edit_vrrp(evidence, "choose an unused address as the VIP");
        "it is this host's own address, but a VIP must be a free one"
    } else {
        "another program has set it"
    };
    let cause = format!("{vip} is on {}, where {name} ({state}) has not put it: {why}", link.name);
    // A standby host's probe finds the master's answer, but not its own.
    let has_other = is_standby && evidence.probes.of(vip).any(|probe| !probe.answers.is_empty());
    let is_evident = has_other && evidence.real_server.get().is_none() && !evidence.daemons.is_failing_over();
    found.add(if is_evident { Warning } else { Hint }, Code::StaleVip, name, &cause, &fix);
}

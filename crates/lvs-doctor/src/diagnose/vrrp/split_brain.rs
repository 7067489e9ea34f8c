//! Explains why another host answers for the VIP of a master.

use std::net::IpAddr;

use lvs_protocol::vrrpd::{AddressConflict, Router};

use crate::diagnose::fixes;
use crate::evidence::Evidence;
use crate::report::Severity::Critical;
use crate::report::{Code, Problems};

pub(super) const WITHOUT_VRRP: &str =
    "it runs no VRRP, so it has a duplicate of the address, or one left by a killed daemon";

pub(in crate::diagnose) fn diagnose(
    evidence: &Evidence,
    instance: &Router,
    conflict: &AddressConflict,
    found: &mut Problems,
) {
    let (probes, vip) = (&evidence.probes, conflict.address);
    // The probe knows the real servers, and reports the same host with its cause.
    if probes.has_finding(vip, &Code::Leak) {
        return;
    }
    // vrrpd takes two of its own probe intervals to see that a conflict has ended. A VMAC hides the other master.
    if let Some(probe) = probes.of(vip).next() {
        let answers = probe.answers.iter().any(|holder| holder.mac == conflict.mac);
        let is_confirmed = answers || probes.has_finding(vip, &Code::TwoHolders);
        if !is_confirmed && !evidence.config.may_have_vmac(&instance.name) {
            return;
        }
    }
    let other = &conflict.host.map_or(conflict.mac.clone(), |host| host.to_string());
    let (why, fix) = explain(evidence, instance, conflict, other);
    let cause = format!("{other} also answers for {vip}: {why}");
    found.add(Critical, Code::SplitBrain, &instance.name, &cause, &fix);
}

/// Returns why the host `other` has the VIP too, and the fix.
fn explain(
    evidence: &Evidence,
    instance: &Router,
    conflict: &AddressConflict,
    other: &str,
) -> (String, String) {
    let vip = conflict.address;
    let gateway = evidence.network.vips.get(&vip).and_then(|held| held.gateway);
    let (why, fix) = match conflict.cause.as_str() {
        "silent" if evidence.probes.held_without_vrrp.contains(&vip) => {
            (WITHOUT_VRRP, format!("on {other}: ip address show to {vip}  # remove it there"))
        }
        "silent" => return explain_silence(evidence, instance, vip, other),
        "firewall" => (conflict.advice.as_str(), "vrrpd status  # names the rule to add".to_owned()),
        "one_way" if gateway.is_some_and(|(gateway, _)| other.parse() == Ok(gateway)) => (
            "advertisements arrive with the gateway's address, so a NAT rule there rewrites them",
            format!("on {other}: iptables -t nat -I POSTROUTING -p 112 -j ACCEPT"),
        ),
        "one_way" => ("it ignores or misses this host's advertisements", format!("on {other}: lvs-doctor")),
        _ => (
            conflict.advice.as_str(),
            format!("lvs-doctor compare <(lvs-doctor --json) <(ssh {other} lvs-doctor --json)"),
        ),
    };
    (why.to_owned(), fix)
}

/// Returns why no advertisement of the router `other` arrives, and the fix.
fn explain_silence(evidence: &Evidence, instance: &Router, vip: IpAddr, other: &str) -> (String, String) {
    let (peers, interface) = (evidence.config.peers_of(&instance.name), &instance.interface);
    let shared = evidence.network.vips.get(&vip).map_or(interface, |held| &held.device);
    let silence = format!("its advertisements do not arrive on {interface}");
    if !peers.is_empty() && other.parse().is_ok_and(|other| !peers.contains(&other)) {
        let fix = fixes::edit_vrrp(evidence, &format!("add {other} to unicast_peer"));
        ("unicast_peer does not list that host".to_owned(), fix)
    } else if shared != interface && !evidence.config.may_have_vmac(&instance.name) {
        let fix = fixes::edit_vrrp(evidence, &format!("name one network on both hosts, such as {shared}"));
        (format!("it is reachable on {shared}, but {silence}"), fix)
    } else if peers.is_empty() {
        let fix = fixes::edit_vrrp_keyword(evidence, "without multicast, give each director a unicast_peer");
        (format!("{silence}: the network drops multicast or IP protocol 112, or that host sends none"), fix)
    } else {
        let fix = format!("on {other}: lvs-doctor  # if it names no cause, let the network pass VRRP");
        (format!("{silence}: the network drops IP protocol 112, or its unicast_peer lacks this host"), fix)
    }
}

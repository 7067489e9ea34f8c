//! Explains a VIP for which no host answers, or several.

use std::net::IpAddr;

use lvs_protocol::rs_prep::Holder;
use lvs_protocol::vrrpd::State;

use super::split_brain;
use crate::diagnose::host::daemons;
use crate::diagnose::services::client_path;
use crate::diagnose::{fixes, vrrp};
use crate::evidence::{Evidence, Finding};
use crate::report::Severity::{Critical, Hint, Note};
use crate::report::{Code, Problems};

pub(in crate::diagnose) fn none(evidence: &Evidence, vip: IpAddr, finding: &Finding, found: &mut Problems) {
    if let Some(name) = evidence.config.instance_of(vip) {
        // With unicast, a cloud may deliver the VIP without ARP.
        let is_backup = vrrp::states(evidence).get(name).is_some_and(|state| *state == State::Backup);
        if is_backup && !evidence.config.peers_of(name).is_empty() {
            return;
        }
        silent_master(evidence, name, vip, found);
    } else if is_routed(evidence, vip) {
        return;
    } else if evidence.config.has_vrrp_options && evidence.config.instances().is_empty() {
        // Only the status of vrrpd names its VIPs, and the missing status has been reported.
    } else if evidence.config.needs("vrrpd") {
        let cause = format!("{vip} has a virtual server, but is a VIP of no VRRP instance");
        let fix = fixes::edit_vrrp(evidence, "add it to the VIPs of each director");
        found.add(Hint, Code::VipNotMoved, vip, &cause, &fix);
    } else if evidence.daemons.start_failure.is_some() {
        if !found.has(&Code::DaemonStopped, "vrrpd") {
            daemons::stopped(evidence, "vrrpd", found);
        }
    } else {
        let cause = format!("{vip} has a virtual server, but is on no interface of this director");
        let fix = format!(
            "start vrrpd with this VIP; only without a second director: ip address add {vip} dev INTERFACE"
        );
        found.add(Hint, Code::VipNotMoved, vip, &cause, &fix);
    }
    found.add(Critical, Code::NoHolder, vip, &finding.sentence, "on each director: lvs-doctor");
}

/// Returns true for a VIP outside VRRP that may get its packets without ARP.
fn is_routed(evidence: &Evidence, vip: IpAddr) -> bool {
    evidence.daemons.vrrp.get().is_none() && evidence.network.has(vip)
        || client_path::is_for_this_host(evidence, vip)
}

/// Explains a VIP that no host answers for, although a master advertises it.
fn silent_master(Evidence { daemons, .. }: &Evidence, name: &str, vip: IpAddr, found: &mut Problems) {
    let Some((status, master)) = daemons.instance(name).zip(daemons.master_of(name)) else { return };
    if status.error_counters().all(|(_, count)| count == 0) {
        let cause = format!("the master {master} advertises {vip}, but its ARP or NDP replies do not arrive");
        let fix = format!("on {master}: lvs-doctor  # if it finds nothing, allow {vip} on the network ports");
        found.add(Hint, Code::VipUnreachable, vip, &cause, &fix);
    }
}

pub(in crate::diagnose) fn several(
    evidence: &Evidence,
    vip: IpAddr,
    holders: &[Holder],
    finding: &Finding,
    found: &mut Problems,
) {
    let network = &evidence.network;
    match evidence.config.instance_of(vip) {
        Some(name) if found.has(&Code::SplitBrain, name) => return,
        None if is_routed(evidence, vip) && !(network.is_on_link(vip) && network.answers_for(vip)) => return,
        _ => {}
    }
    let names = holders.iter().map(|holder| holder.address.map_or(holder.mac.clone(), |at| at.to_string()));
    let names = Vec::from_iter(names).join(" and ");
    let master = if network.has(vip) { None } else { evidence.router_of(vip).and_then(|own| own.master) };
    let is_left_behind = network.answers_for(vip) && found.has(&Code::DaemonStopped, "vrrpd");
    let (severity, cause) = match master {
        Some(master) if holders.iter().all(|holder| is_of_master(evidence, vip, holder)) => {
            (Note, format!("{names} answer for {vip}, and all belong to the master {master}"))
        }
        Some(master) => (Critical, format!("{names} answer for {vip}, but only {master} advertises it")),
        None if evidence.probes.held_without_vrrp.contains(&vip) => {
            (Critical, format!("{names} also answers for {vip}: {}", split_brain::WITHOUT_VRRP))
        }
        None if is_left_behind => (Critical, format!("{names} also answers for {vip}")),
        None => (Critical, finding.sentence.clone()),
    };
    found.add(severity, Code::TwoHolders, vip, &cause, "on each of them: lvs-doctor");
    if is_left_behind {
        found.blame_last_on(Code::DaemonStopped);
    }
}

/// A master may answer with its VMAC, and with each of its interfaces on the network.
fn is_of_master(Evidence { config, probes, .. }: &Evidence, vip: IpAddr, holder: &Holder) -> bool {
    let vmac = config.instance_of(vip).and_then(|name| config.instance(name)?.vmac.as_ref());
    vmac.is_some_and(|vmac| vmac.mac.to_string() == holder.mac)
        || probes.master_interfaces.iter().any(|own| own.mac == holder.mac)
}

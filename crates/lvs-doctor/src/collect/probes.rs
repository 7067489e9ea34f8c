//! Sends the probes of a director. lvs-doctor(8) must list every kind of packet.

use std::collections::BTreeMap;
use std::net::IpAddr;

use lvs_core::addr::{Endpoint, Mac};
use lvs_core::time::Time;
use lvs_protocol::rs_prep::Holder;
use lvs_protocol::vrrpd::State;

use super::probe_targets;
use crate::evidence::{Evidence, Observed, Probe, Probes};
use crate::floating;
use crate::observe::{network, requests, vrrp_support};
use crate::subprocess::Job;

/// The maximum number of `rs-prep probe` commands, each of which is a separate process.
const MAX_PROBES: usize = 64;

pub(super) fn run(evidence: &Evidence, config_args: &[&str], failed: &[Endpoint], deadline: Time) -> Probes {
    let targets = probe_targets::select(evidence, config_args);
    let jobs: Vec<_> = targets.iter().take(MAX_PROBES).map(|((vip, _), args)| start(*vip, args)).collect();
    let mut ports = floating::syn_targets(evidence);
    ports.extend(failed);
    let held = &evidence.network.vips;
    let undelivered = requests::for_each(held.keys().copied(), |vip| {
        let (gateway, own) = held[&vip].gateway?;
        requests::misses_vip(gateway, own, vip)?.then_some(())
    });
    let mut probes = Probes {
        undelivered: undelivered.into_keys().collect(),
        answers: requests::for_each(ports, |to| Some(requests::connect(to))),
        sources: network::sources(failed),
        vips: jobs.into_iter().map(|job| job.finish(deadline)).collect(),
        ..Probes::default()
    };
    probes.vips.resize_with(targets.len(), || Observed::Skipped);
    let rejections = requests::for_each(held.keys().copied(), |vip| reject_vrrp(evidence, &probes, vip));
    probes.held_without_vrrp = rejections.into_keys().collect();
    probes.master_interfaces = master_interfaces(evidence, &probes, deadline);
    probes
}

fn start(address: IpAddr, options: &[String]) -> Job<Probe> {
    let address = address.to_string();
    let mut args = vec!["probe", &address, "--timeout=500ms"];
    args.extend(options.iter().map(String::as_str));
    Job::start("rs-prep", &args)
}

/// Returns `Some` if another host answers for a VIP of this master, and rejects a VRRP packet.
fn reject_vrrp(evidence: &Evidence, probes: &Probes, vip: IpAddr) -> Option<()> {
    let bytes = probes.of(vip).next()?.answers.first()?.mac.split(':');
    let bytes: Option<Vec<_>> = bytes.map(|byte| u8::from_str_radix(byte, 16).ok()).collect();
    let other = Mac(bytes?.try_into().ok()?);
    let router = evidence.router_of(vip)?;
    // With AH, a router listens for another protocol.
    let has_ah = evidence.config.instance(&router.name)?.authentication.as_ref().is_some_and(|auth| auth.ah);
    if has_ah || vip.is_ipv6() || router.state != State::Master {
        return None;
    }
    vrrp_support::rejection(evidence.network.link_named(&router.interface)?, router.source?, other, vip)
}

/// Returns the interfaces that answer for the master's own address, if several answer for one of its VIPs.
fn master_interfaces(evidence: &Evidence, probes: &Probes, deadline: Time) -> Vec<Holder> {
    let mut jobs = BTreeMap::new();
    for probe in probes.completed().filter(|probe| probe.answers.len() > 1) {
        let Some(router) = evidence.router_of(probe.vip) else { continue };
        let Some(master) = evidence.daemons.master_of(&router.name) else { continue };
        jobs.entry(master).or_insert_with(|| start(master, &[format!("--dev={}", router.interface)]));
    }
    let mut holders = Vec::new();
    for job in jobs.into_values() {
        if let Observed::Seen(found) = job.finish(deadline) {
            holders.extend(found.answers);
        }
    }
    holders
}

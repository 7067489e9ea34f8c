//! Sends the probes of a director. lvs-doctor(8) must list every kind of packet.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use lvs_core::addr::{Endpoint, Mac, Prefix};
use lvs_core::sys::rtnl::Link;
use lvs_core::time::Time;
use lvs_protocol::rs_prep::Holder;
use lvs_protocol::vrrpd::{Router, State};

use crate::evidence::{Evidence, Observed, Probe, Probes};
use crate::floating;
use crate::observe::network::{self, Network, is_link_local};
use crate::observe::{requests, vrrp_support};
use crate::subprocess::Job;

/// The maximum number of `rs-prep probe` commands, each of which is a separate process.
const MAX_PROBES: usize = 64;

pub(super) fn run(evidence: &Evidence, config_args: &[&str], failed: &[Endpoint], deadline: Time) -> Probes {
    let targets = select(evidence, config_args);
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
    let other = Mac::parse(&probes.of(vip).next()?.answers.first()?.mac)?;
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
        // The instance may advertise on a heartbeat link.
        let vip_link = evidence.network.other_link_to(probe.vip, &router.interface);
        let device = vip_link.map_or(&router.interface, |link| &link.name);
        jobs.entry((master, device)).or_insert_with(|| start(master, &[format!("--dev={device}")]));
    }
    let mut holders = Vec::new();
    for job in jobs.into_values() {
        if let Observed::Seen(found) = job.finish(deadline) {
            holders.extend(found.answers);
        }
    }
    holders
}

/// The maximum number of address conflicts of one instance that are probed again.
const MAX_CONFIRMED_CONFLICTS: usize = 8;

/// Returns the options of each `rs-prep probe`, by address and port: one for each service VIP, and for one address of every
/// other VRRP instance.
fn select(evidence: &Evidence, config_args: &[&str]) -> BTreeMap<(IpAddr, u16), Vec<String>> {
    let Evidence { config, network, daemons, ipvs, .. } = evidence;
    let mut probes = BTreeMap::new();
    // rs-prep takes the real servers from the file, or else from the kernel.
    let is_file_current = config.is_file_read && !config.has_unsaved_changes && !config.has_no_saved_rules;
    for service in config.summary.services.values().filter(|_| is_file_current) {
        if let (Some(vip), 1..) = (service.vip, service.servers.len()) {
            probes.insert((vip, 0), config_args.iter().map(ToString::to_string).collect());
        }
    }
    for service in ipvs.services().iter().filter(|service| !service.servers.is_empty()) {
        for vip in evidence.vips_of(service) {
            let port = service.port.unwrap_or(0);
            if service.mark.is_some() {
                probes.entry((vip, 0)).or_default();
            } else if !is_file_current && service.protocol.as_deref() == Some("tcp") && port != 0 {
                probes.insert((vip, port), vec![format!("--port={port}")]);
            }
        }
    }
    let mut others = Vec::new();
    for instance in daemons.instances() {
        others.extend(vips_to_probe(network, instance));
    }
    if daemons.vrrp_before.is_none() {
        for instance in &config.summary.instances {
            let first = instance.vips.iter().copied().find(|vip| !is_link_local(*vip));
            others.extend(first.zip(instance.interface.as_deref()));
        }
    }
    let probed: BTreeSet<IpAddr> = probes.keys().map(|(vip, _)| *vip).collect();
    for (vip, interface) in others {
        // A link that is down or missing is reported as the instance's fault.
        if !probed.contains(&vip) && network.link_named(interface).is_some_and(Link::usable) {
            probes.insert((vip, 0), vec![format!("--dev={interface}")]);
        }
    }
    probes
}

/// Returns the first VIP of an instance, and those with a conflict that may have ended, each with its interface.
fn vips_to_probe<'a>(network: &'a Network, instance: &'a Router) -> Vec<(IpAddr, &'a str)> {
    let mut vips = Vec::new();
    for vip in &instance.addresses {
        let Ok(Prefix { addr, .. }) = vip.address.parse() else { continue };
        let has_conflict = instance.rivals.iter().take(MAX_CONFIRMED_CONFLICTS).any(|c| c.address == addr);
        if is_link_local(addr) || !vips.is_empty() && !has_conflict {
            continue;
        }
        let device = below_vmac(network, &vip.interface, &instance.interface);
        // Clients ask for the VIP in its own network, whichever interface has it.
        match network.other_link_to(addr, device) {
            Some(link) if device == instance.interface => vips.push((addr, link.name.as_str())),
            _ => vips.push((addr, device)),
        }
    }
    vips
}

/// Returns the parent of `device` if that is a VMAC interface, else `device`. The master ignores frames from its own
/// virtual MAC address. `base` is the interface of the VRRP instance.
fn below_vmac<'a>(network: &'a Network, device: &'a str, base: &'a str) -> &'a str {
    let Some(link) = network.link_named(device) else { return base };
    let Some(parent) = link.parent.and_then(|index| network.link(index)) else { return device };
    let is_vmac = parent.name == base || link.mac.is_some_and(Mac::is_virtual_router);
    if is_vmac && link.kind.as_deref() == Some("macvlan") { &parent.name } else { device }
}

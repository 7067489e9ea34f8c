//! Compares the planned instances with the running ones. No I/O.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use lvs_core::addr::{Family, Prefix};
use lvs_protocol::plan::{AdvertRules, Difference, Section, Setting, Settings};
use lvs_protocol::vrrpd::Router;

use super::vips::{addresses, is_same_router, other_master};
use crate::config::{CONNECTION_SYNC, DaemonConfig, Spec, summarize};
use crate::protocol::params::OWNER;

/// The running instance of each VIP.
type Owners<'a> = BTreeMap<IpAddr, &'a Router>;

/// Returns the differences between the running instances with their `loaded` settings, and `config`.
pub(super) fn list(routers: &[Router], loaded: &Settings, config: &DaemonConfig) -> Vec<Difference> {
    let planned = summarize(config);
    let mut owners = Owners::new();
    for router in routers {
        owners.extend(addresses(router).map(|vip| (vip, router)));
    }
    let (predecessors, removed) = match_instances(routers, &config.instances, &owners);
    let mut differences: Vec<_> =
        removed.iter().map(|router| Difference::RemovedInstance(router.name.clone())).collect();
    for (spec, router) in config.instances.iter().zip(predecessors) {
        match router {
            Some(router) => differences.extend(of_instance(router, loaded, spec, &planned)),
            None => differences.push(Difference::AddedInstance(spec.name.clone())),
        }
        differences.extend(moved_vips(router, spec, &owners));
    }
    differences.extend(taken_sources(routers, &config.instances, &owners));
    differences.extend(of_daemon(&loaded.global, &planned.global));
    differences
}

fn of_daemon(old: &Section, new: &Section) -> Vec<Difference> {
    let mut differences = old.compare(new, "vrrpd");
    match (old.members.get(CONNECTION_SYNC), new.members.get(CONNECTION_SYNC)) {
        (None, Some(_)) => differences.push(Difference::AddedSync),
        (Some(_), None) => differences.push(Difference::RemovedSync),
        _ => {}
    }
    differences
}

/// Returns the instances whose trackers or interfaces are not known to be unchanged.
pub(super) fn changed_trackers(loaded: &Settings, config: &DaemonConfig) -> BTreeSet<String> {
    let mut planned = summarize(config).trackers;
    planned.retain(|instance, digest| loaded.trackers.get(instance) != Some(digest));
    planned.into_keys().collect()
}

/// Returns the time after a reload in which every election has ended, and every failing script has taken effect.
pub(super) fn settling_time(config: &DaemonConfig) -> Duration {
    let mut longest = Duration::ZERO;
    for Spec { params, .. } in &config.instances {
        // The skew time is less than one interval.
        longest = longest.max(params.advert_interval.saturating_mul(params.down_timer_adverts + 1));
    }
    for script in &config.tracked.scripts {
        longest = longest.max(script.interval.saturating_mul(*script.fall));
    }
    longest
}

/// Returns the running instance that each planned one continues, and those that are left over.
fn match_instances<'a>(
    routers: &'a [Router],
    specs: &[Spec],
    owners: &Owners<'_>,
) -> (Vec<Option<&'a Router>>, Vec<&'a Router>) {
    let mut unmatched: BTreeMap<_, _> = routers.iter().map(|router| (router.name.as_str(), router)).collect();
    let mut matched: Vec<_> = specs.iter().map(|spec| unmatched.remove(spec.name.as_str())).collect();
    // A renamed instance has kept its VRID or a VIP.
    for (spec, found) in specs.iter().zip(&mut matched).filter(|(_, found)| found.is_none()) {
        let by_vrid = unmatched.values().copied().find(|router| is_same_router(router, spec));
        let by_vip = spec.vips.iter().find_map(|vip| owners.get(&vip.prefix.addr).copied());
        *found = by_vrid.or(by_vip).and_then(|router| unmatched.remove(router.name.as_str()));
    }
    (matched, unmatched.into_values().collect())
}

fn of_instance(router: &Router, loaded: &Settings, spec: &Spec, planned: &Settings) -> Vec<Difference> {
    let (subject, new) = (format!("instance {}", spec.name), &planned.sections[&spec.name]);
    let loaded_section = loaded.sections.get(&router.name);
    let mut differences = loaded_section.map_or_else(Vec::new, |old| old.compare(new, &subject));
    differences.extend(changed_devices(router, spec));
    let Some(master) = other_master(router) else { return differences };
    let mut cause = address_mismatch(router, spec, master);
    if let Some(old) = loaded.advert_rules.get(&router.name) {
        cause = cause.or(rule_mismatch(old, &planned.advert_rules[&spec.name]));
    }
    if let Some(cause) = cause {
        differences.push(Difference::LosesMaster {
            instance: spec.name.clone(),
            master,
            cause: cause.to_owned(),
        });
    }
    differences
}

/// Names the VIPs that get another interface, unless they only follow that of their instance.
fn changed_devices(router: &Router, spec: &Spec) -> Vec<Difference> {
    // An instance can have one address on several interfaces.
    let mut devices: BTreeMap<IpAddr, (Vec<&str>, Vec<&str>)> = BTreeMap::new();
    for running in &router.addresses {
        let Ok(Prefix { addr, .. }) = running.address.parse() else { continue };
        devices.entry(addr).or_default().0.push(&running.interface);
    }
    for planned in &spec.vips {
        devices.entry(planned.prefix.addr).or_default().1.push(&planned.dev);
    }

    let mut changed = Vec::new();
    for (vip, (old, new)) in devices {
        let (old, new) = (old.join(", "), new.join(", "));
        let is_kept = !old.is_empty() && !new.is_empty();
        let follows_instance = old == router.interface && new == spec.interface;
        if is_kept && old != new && !follows_instance {
            changed.push(Difference::Named {
                subject: format!("VIP {vip}"),
                setting: Setting::Interface,
                old,
                new,
            });
        }
    }
    changed
}

/// Returns the setting because of which the master and the planned instance would not reach each other.
fn address_mismatch(router: &Router, spec: &Spec, master: IpAddr) -> Option<&'static str> {
    if router.vrid != spec.vrid {
        return Some("VRID");
    }
    if router.interface != spec.interface {
        return Some("interface");
    }
    if Family::of(master) != spec.family {
        return Some("address family");
    }
    let peers = &spec.advert_filter.peers;
    if peers.is_empty() {
        return None;
    }
    if peers.iter().all(|peer| peer.addr != master) {
        return Some("unicast_peer");
    }
    spec.source.zip(router.source).is_some_and(|(new, old)| new != old).then_some("unicast_src_ip")
}

/// Returns the setting because of which `new` rejects the advertisements that `old` accepts.
fn rule_mismatch<'a>(old: &'a AdvertRules, new: &AdvertRules) -> Option<&'a str> {
    for (name, digest) in &old.matching {
        if new.matching.get(name) != Some(digest) {
            return Some(name);
        }
    }
    let needs_common_key = old.requires_signature || new.requires_signature;
    (needs_common_key && old.keys.is_disjoint(&new.keys)).then_some("auth_hmac")
}

fn moved_vips(predecessor: Option<&Router>, spec: &Spec, owners: &Owners<'_>) -> Vec<Difference> {
    let kept: BTreeSet<_> = predecessor.into_iter().flat_map(addresses).collect();
    let mut moved = Vec::new();
    for vip in spec.vips.iter().map(|vip| vip.prefix.addr).filter(|vip| !kept.contains(vip)) {
        if let Some(owner) = owners.get(&vip) {
            moved.push(Difference::MovedVip { vip, from: owner.name.clone(), to: spec.name.clone() });
        }
    }
    moved
}

/// Finds the new VIPs from which this host advertises today. vrrpd would delete them whenever it is not master.
fn taken_sources(routers: &[Router], specs: &[Spec], owners: &Owners<'_>) -> Vec<Difference> {
    let sources: BTreeSet<_> = routers.iter().filter_map(|router| router.source).collect();
    let mut taken = Vec::new();
    for spec in specs.iter().filter(|spec| spec.params.priority != OWNER) {
        for vip in spec.vips.iter().map(|vip| vip.prefix.addr) {
            if sources.contains(&vip) && owners.get(&vip).is_none_or(|old| old.base_priority == OWNER) {
                taken.push(Difference::TakesSource { instance: spec.name.clone(), vip });
            }
        }
    }
    taken
}

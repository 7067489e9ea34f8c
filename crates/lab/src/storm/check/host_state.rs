//! Invariants about what vrrpd configures in the kernel: addresses, VMACs, routes, rules and sync daemons.

use std::net::IpAddr;

use lvs_core::addr::{Family, Mac};
use lvs_core::ipvs::plan::DaemonRole;

use super::{Expected, Invariant, Rule, Snapshot, Violation};
use crate::storm::plan::config::RULE_PRIORITY;
use crate::storm::plan::topology::{ALL_VIPS, NIC};
use crate::storm::plan::{Instance, Layout, Settings};

pub(super) fn check(expected: &Expected, snapshot: &Snapshot) -> Vec<Violation> {
    let settings = &expected.settings;
    if settings.runs_keepalived(snapshot.director) {
        return Vec::new();
    }
    let mut found = Vec::from_iter(check_sync(settings, snapshot));
    if settings.layout() != Layout::Announce {
        found.extend(ALL_VIPS.into_iter().filter_map(|vip| check_vip(settings, snapshot, vip)));
        found.extend(check_vmacs(settings, snapshot));
        found.extend(check_routes(settings, snapshot));
    }
    found
}

fn virtual_mac(settings: &Settings, instance: Instance) -> Option<Mac> {
    let mac = Mac::virtual_router(Family::of(instance.vip()), settings.vrid(instance));
    settings.uses_vmac(instance).then_some(mac)
}

fn check_vip(settings: &Settings, snapshot: &Snapshot, vip: IpAddr) -> Option<Violation> {
    let mut wanted = Vec::new();
    for instance in settings.instances().into_iter().filter(|i| snapshot.is_master(settings, *i)) {
        let interface = virtual_mac(settings, instance).map_or(NIC, |wanted| {
            snapshot.vmacs.iter().find(|(_, mac)| *mac == wanted).map_or("its VMAC", |(name, _)| name)
        });
        wanted.extend(settings.vips(instance).iter().filter(|p| p.addr == vip).map(|p| (interface, p.len)));
    }
    let actual = snapshot.placements(vip);
    Invariant::Vip.require(actual == wanted, || {
        format!("{} has {vip} at {actual:?}, expected {wanted:?}", snapshot.director)
    })
}

fn check_vmacs(settings: &Settings, snapshot: &Snapshot) -> Option<Violation> {
    let sorted = |macs: Vec<Mac>| {
        let mut macs: Vec<_> = macs.iter().map(Mac::to_string).collect();
        macs.sort();
        macs
    };
    let wanted = sorted(settings.instances().into_iter().filter_map(|i| virtual_mac(settings, i)).collect());
    let actual = sorted(snapshot.vmacs.iter().map(|(_, mac)| *mac).collect());
    Invariant::Vmac
        .require(actual == wanted, || format!("{} has {actual:?}, expected {wanted:?}", snapshot.director))
}

fn check_routes(settings: &Settings, snapshot: &Snapshot) -> Option<Violation> {
    let configured = settings.route_and_rule().filter(|_| snapshot.is_master(settings, Instance::A));
    let wanted = configured.map_or(Vec::new(), |(route, source)| {
        vec![format!("route {route}"), Rule { priority: RULE_PRIORITY, source: Some(source) }.to_string()]
    });
    let actual = snapshot.routes_and_rules();
    Invariant::Routes
        .require(actual == wanted, || format!("{} has {actual:?}, expected {wanted:?}", snapshot.director))
}

fn check_sync(settings: &Settings, snapshot: &Snapshot) -> Option<Violation> {
    let wanted: &[DaemonRole] = match settings.layout() {
        _ if !settings.has_sync() => &[],
        Layout::Announce => &[DaemonRole::Master, DaemonRole::Backup],
        _ if snapshot.is_master(settings, Instance::A) => &[DaemonRole::Master],
        _ => &[DaemonRole::Backup],
    };
    let Snapshot { director, sync_daemons, .. } = snapshot;
    // vrrpd(8), sync-connections: by default, the sync runs only while a service has a real server.
    let has_no_server = snapshot.table.services.values().all(|entry| entry.servers.is_empty());
    if settings.syncs_by_default() && has_no_server && sync_daemons.is_empty() {
        return None;
    }
    if sync_daemons != wanted {
        return Some(
            Invariant::Sync.violated(format!("{director} runs {sync_daemons:?}, expected {wanted:?}")),
        );
    }
    Invariant::Sync.require(!wanted.contains(&DaemonRole::Backup) || snapshot.in_sync_multicast_group, || {
        format!("the backup sync daemon on {director} is not in its multicast group")
    })
}

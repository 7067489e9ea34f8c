//! Invariants about what tcpcheck maintains: the IPVS table, its status output and announced VIPs.
//!
//! The expected table is computed from the rules in the manual, not with tcpcheck's own code.

use std::collections::{BTreeMap, BTreeSet};

use lvs_core::ipvs::table::ServiceEntry;

use super::expected::ManualChange;
use super::{Expected, Invariant, ServiceStatus, Snapshot, Violation};
use crate::storm::plan::config::PERSISTENCE_TIMEOUT;
use crate::storm::plan::topology::{ALL_VIPS, ANNOUNCE_INTERFACE, MAIN_PORT};
use crate::storm::plan::{Director, DrainMode, Layout, Node, Server, Software, VirtualService};

/// The weights of a service's real servers, by address and port.
type Weights = BTreeMap<String, u32>;

/// One allowed combination of the operator's requests for a real server.
#[derive(Clone, Copy)]
struct ServerCase {
    server: Server,
    drain: Option<DrainMode>,
    manual: ManualChange,
}

pub(super) fn check(expected: &Expected, snapshot: &Snapshot) -> Vec<Violation> {
    let (services, director) = (expected.settings.services(), snapshot.director);
    if services.is_empty() {
        return Vec::new();
    }
    let Some(statuses) = &snapshot.services else {
        return vec![Invariant::Daemon.violated(format!("tcpcheck on {director} does not answer"))];
    };
    let keys: BTreeSet<_> = snapshot.table.services.keys().copied().collect();
    if keys != services.iter().map(|service| service.key()).collect() {
        return vec![Invariant::Table.violated(format!("{director} has the services {keys:?}"))];
    }
    let (mut found, mut served_vips) = (Vec::new(), BTreeSet::new());
    for service in services {
        let entry = &snapshot.table.services[&service.key()];
        found.extend(check_options(expected, director, service, entry));
        let Some(status) = statuses.iter().find(|status| status.name == service.to_string()) else {
            found.push(Invariant::Status.violated(format!("{director} does not report {service}")));
            continue;
        };
        found.extend(check_weights(expected, director, service, entry, status));
        found.extend(check_status(expected, director, service, entry, status));
        served_vips.extend(status.quorum.then_some(service.vip.addr));
    }
    if expected.settings.layout() == Layout::Announce {
        for vip in ALL_VIPS {
            let actual: Vec<_> =
                snapshot.placements(vip).into_iter().map(|(interface, _)| interface).collect();
            let wanted = Vec::from_iter(served_vips.contains(&vip).then_some(ANNOUNCE_INTERFACE));
            let detail = || format!("{director} has {vip} on {actual:?}, expected {wanted:?}");
            found.extend(Invariant::Announce.require(actual == wanted, detail));
        }
    }
    found
}

fn check_options(
    expected: &Expected,
    director: Director,
    service: VirtualService,
    entry: &ServiceEntry,
) -> Option<Violation> {
    let settings = &expected.settings;
    let holds = entry.service.scheduler == settings.scheduler()
        && entry.service.persistence == settings.is_on("persistence").then_some(PERSISTENCE_TIMEOUT)
        && entry.servers.values().all(|server| server.forward == service.forward);
    Invariant::Table.require(holds, || format!("{service} on {director} has wrong options: {entry:?}"))
}

/// Returns the weights in the kernel. The last server of a running table stays although it has failed, and counts as out of service.
fn weights(expected: &Expected, service: VirtualService, entry: &ServiceEntry) -> Weights {
    let settings = &expected.settings;
    let mut weights: Weights =
        entry.servers.iter().map(|(endpoint, server)| (endpoint.to_string(), server.weight)).collect();
    if settings.layout() == Layout::Rules && weights.values().filter(|weight| **weight > 0).count() == 1 {
        for server in settings.servers().iter().filter(|server| !expected.is_up(**server)) {
            let failed = service.endpoint(settings.host_of(*server)).to_string();
            if settings.keeps_failed_servers() {
                weights.entry(failed).and_modify(|weight| *weight = 0);
            } else {
                weights.retain(|address, weight| *address != failed || *weight == 0);
            }
        }
    }
    weights
}

fn check_weights(
    expected: &Expected,
    director: Director,
    service: VirtualService,
    entry: &ServiceEntry,
    status: &ServiceStatus,
) -> Option<Violation> {
    let mut allowed = BTreeSet::new();
    for cases in combinations(expected, director, service) {
        let (has_quorum, weights) = quorum_and_weights(expected, director, service, &cases);
        if expected.settings.layout() == Layout::Rules && weights.values().all(|weight| *weight == 0) {
            // The last server may have failed before its drain, and then stays with weight 0.
            for case in &cases {
                let may_be_kept = expected.orders(director).may_have_failed_before_drain
                    [case.server as usize]
                    && case.manual != ManualChange::Deleted;
                if case.drain != Some(DrainMode::Graceful) || !may_be_kept {
                    continue;
                }
                let mut with_last = weights.clone();
                with_last.insert(service.endpoint(expected.settings.host_of(case.server)).to_string(), 0);
                allowed.insert((has_quorum, with_last));
            }
        }
        for weights in with_failed_drains(expected, service, &cases, weights) {
            allowed.insert((has_quorum, weights));
        }
    }
    let actual = (status.quorum, weights(expected, service, entry));
    Invariant::Table.require(allowed.contains(&actual), || {
        format!("{service} on {director} has (quorum, weights) {actual:?}, expected one of {allowed:?}")
    })
}

/// Returns `weights`, and its variants in which `--reset-after` has spared failed servers because they are drained.
fn with_failed_drains(
    expected: &Expected,
    service: VirtualService,
    cases: &[ServerCase],
    weights: Weights,
) -> Vec<Weights> {
    let settings = &expected.settings;
    let mut variants = vec![weights];
    for case in cases {
        let is_drained = case.drain == Some(DrainMode::Graceful) && case.manual != ManualChange::Deleted;
        if settings.has_reset_after() && is_drained && !expected.is_up(case.server) {
            for mut variant in variants.clone() {
                variant.insert(service.endpoint(settings.host_of(case.server)).to_string(), 0);
                variants.push(variant);
            }
        }
    }
    variants
}

/// Returns true if the failed servers, drains and manual changes allow a service to be below its quorum.
pub(super) fn may_lack_quorum(expected: &Expected, director: Director, service: VirtualService) -> bool {
    combinations(expected, director, service)
        .iter()
        .any(|cases| !quorum_and_weights(expected, director, service, cases).0)
}

/// Returns true if the failed servers, drains and manual changes allow a service to have no real server that gets new clients.
pub(super) fn may_lack_servers(expected: &Expected, director: Director, service: VirtualService) -> bool {
    combinations(expected, director, service).iter().any(|cases| {
        quorum_and_weights(expected, director, service, cases).1.values().all(|weight| *weight == 0)
    })
}

/// Returns every allowed combination of drains and manual changes, each with one entry per real server.
fn combinations(expected: &Expected, director: Director, service: VirtualService) -> Vec<Vec<ServerCase>> {
    let is_ipv4 = service.vip.addr.is_ipv4();
    let mut all = vec![Vec::new()];
    for server in expected.settings.configured_servers() {
        let mut drains = if is_ipv4 {
            expected.orders(director).drained[server as usize].0.clone()
        } else {
            [None].into()
        };
        let may_have_left =
            expected.may_be_evacuated[server as usize] && expected.settings.is_on("persistence");
        if may_have_left && drains.contains(&Some(DrainMode::Graceful)) {
            drains.insert(Some(DrainMode::Now));
        }
        let is_main = is_ipv4 && service.vip.port == MAIN_PORT;
        let changes =
            if is_main { expected.manual_changes(director, server) } else { [ManualChange::None].into() };
        let cases = drains
            .iter()
            .flat_map(|&drain| changes.iter().map(move |&manual| ServerCase { server, drain, manual }));
        all = cases
            .flat_map(|case| all.iter().map(move |others| [others.as_slice(), &[case]].concat()))
            .collect();
    }
    all
}

fn quorum_and_weights(
    expected: &Expected,
    director: Director,
    service: VirtualService,
    cases: &[ServerCase],
) -> (bool, Weights) {
    let settings = &expected.settings;
    let counts = |case: &&ServerCase| {
        let is_idle = matches!(case.manual, ManualChange::Weight(0) | ManualChange::Deleted)
            && settings.software(director) != Software::DropIn;
        expected.is_up(case.server) && case.drain.is_none() && !is_idle
    };
    let live_weight: u32 = cases.iter().filter(counts).map(|case| settings.weight(case.server)).sum();
    // A quorum above the sum of all weights is lowered to that sum.
    let total_weight: u32 = cases.iter().map(|case| settings.weight(case.server)).sum();
    let has_quorum = live_weight >= total_weight.min(settings.get("quorum"));
    let is_sorry = !has_quorum && settings.has_sorry_server();
    let out_of_service = settings.keeps_failed_servers().then_some(0);
    let weight = |case: &ServerCase| match (case.drain, case.manual) {
        (Some(DrainMode::Now), _) => None,
        (_, ManualChange::Deleted) if settings.layout() == Layout::Rules => None,
        _ if !expected.is_up(case.server) => out_of_service,
        (Some(DrainMode::Graceful), _) | (None, ManualChange::Weight(0)) => Some(0),
        (None, ManualChange::Deleted) => None,
        _ if is_sorry => out_of_service,
        (None, ManualChange::Weight(weight)) => Some(weight),
        (None, ManualChange::None) => Some(settings.weight(case.server)),
    };
    let servers = cases.iter().filter_map(|case| Some((settings.host_of(case.server), weight(case)?)));
    let servers = servers.chain(is_sorry.then_some((Node::Sorry, 1)));
    (has_quorum, servers.map(|(host, weight)| (service.endpoint(host).to_string(), weight)).collect())
}

fn check_status(
    expected: &Expected,
    director: Director,
    service: VirtualService,
    entry: &ServiceEntry,
    status: &ServiceStatus,
) -> Option<Violation> {
    let weights = weights(expected, service, entry);
    let is_correct = |server: Server| {
        let address = service.endpoint(expected.settings.host_of(server)).to_string();
        let may_be_gone = expected.settings.layout() == Layout::Rules
            && !weights.contains_key(&address)
            && expected.manual_changes(director, server).contains(&ManualChange::Deleted);
        status.servers.iter().find(|reported| reported.address == address).map_or(may_be_gone, |reported| {
            let in_use = reported.up && !reported.drained && !status.sorry;
            let weight = if in_use { reported.weight } else { 0 };
            reported.up == expected.is_up(server) && weight == weights.get(&address).copied().unwrap_or(0)
        })
    };
    Invariant::Status.require(expected.settings.configured_servers().into_iter().all(is_correct), || {
        format!("{director} reports {status:?}, and its table has {weights:?}")
    })
}

//! Builds whole services from the configuration and the planned entries, and adapts them to the host.

use std::collections::{BTreeMap, BTreeSet};

use lvs_core::conf::model::RealServer;
use lvs_core::desired::{self, ServerHealth};
use lvs_core::ipvs::table::{Server, ServiceEntry, ServiceKey, Table};
use lvs_protocol::running_table::closed_by_checks;

use super::entry::Entry;
use super::facts::{Drain, EntryId, Health};
use super::observation::Listings;
use super::sh_slots;
use super::watch_list::{WatchList, Watched};
use crate::config::entry_endpoint;
use crate::monitor::{Monitor, MonitoredService};
use crate::scale_out::by_vip::LocalVips;

/// The configured weights of the `mh` servers that have weight 0. The kernel gives them slots by their last weight above 0.
pub(crate) type IdleWeights = BTreeMap<EntryId, u32>;

/// What the table depends on apart from the plan. The default changes no service.
#[derive(Default)]
pub(crate) struct Layout<'a> {
    /// The kernel's lists of the [ordered services](super::Planner::ordered_services).
    pub listings: Listings,
    /// The VIPs that this host holds, with `--by-vip`.
    pub local_vips: Option<&'a LocalVips>,
    /// True with `--announce`.
    pub is_announcing: bool,
    /// True for the last write of a daemon that leaves its table in the kernel.
    pub is_stopping: bool,
}

/// The services to write to the kernel, and those to remove from it.
#[derive(Default)]
pub(crate) struct WantedTable {
    pub services: Table,
    pub gone: BTreeSet<ServiceKey>,
    pub idle_weights: IdleWeights,
}

/// Builds the services of these virtual servers. `is_first` is true for the first write of a daemon.
pub(super) fn build(
    monitor: &Monitor,
    watched: &WatchList,
    virtual_servers: impl Iterator<Item = u32>,
    gone: BTreeSet<ServiceKey>,
    layout: &Layout<'_>,
    is_first: bool,
) -> WantedTable {
    let mut wanted = WantedTable { gone, ..WantedTable::default() };
    for vs in virtual_servers.filter(|vs| !monitor.deferred.contains(*vs)) {
        let service = &monitor.services()[vs as usize];
        for key in service.keys() {
            let watched = watched.of(key);
            let mut entry = service_entry(service, key, watched);
            sh_slots::keep(monitor, service, key, watched, &mut entry, layout);
            // Such a server has its weight for a moment when it is added, so this is only for a director without clients.
            if layout.is_announcing || (is_first && monitor.options().is_editable) {
                keep_mh_slots(service, key, watched, &mut entry, &mut wanted.idle_weights);
            }
            wanted.services.services.insert(*key, entry);
        }
    }

    if let Some(local_vips) = layout.local_vips {
        local_vips.restrict(&mut wanted.services, &mut wanted.gone);
        if layout.is_stopping {
            local_vips.prepare_shutdown(&mut wanted.services);
        }
    }
    wanted
}

fn service_entry(service: &MonitoredService, key: &ServiceKey, watched: &[Watched]) -> ServiceEntry {
    let vs = service.config();
    let mut planned = watched.iter().peekable();
    let servers = service.servers().filter_map(|(id, config, server)| {
        let watched = planned.next_if(|watched| watched.id == id);
        Some((config, settings(config, server.health(), watched)?))
    });

    // The sorry server may also be a real server. If that is drained, it gets no clients in either role.
    let is_drained = |sorry| watched.iter().any(|s| s.configured == sorry && s.facts.state.drain.is_some());
    let has_sorry = vs.sorry.as_ref().is_some_and(|sorry| !is_drained(*sorry.endpoint));
    let sorry_weight = desired::sorry_weight(vs, service.quorum().is_reached).filter(|_| has_sorry);

    let mut entry = desired::entry(vs, key, servers, sorry_weight);
    service.apply_manual_edits(*key, &mut entry);
    if watched.iter().any(needs_fallback) {
        entry.service.enable_fallback();
    }
    entry
}

/// Returns the settings of a real server in the table, unless it is absent.
fn settings(config: &RealServer, health: &ServerHealth, watched: Option<&Watched>) -> Option<Server> {
    let with_weight = |weight| desired::server(config, weight);
    match watched.and_then(|server| Some((server.entry?, server.facts))) {
        None | Some((Entry::Serving, _)) => {
            Some(with_weight(ServerHealth { suspected: false, ..*health }.effective(config)))
        }
        Some((Entry::Closed, facts))
            if facts.is_editable && facts.state.has_weight && facts.state.drain.is_none() =>
        {
            Some(closed_by_checks(*config.forward))
        }
        Some((Entry::Closed, _)) => Some(with_weight(0)),
        Some((Entry::Absent, _)) => None,
    }
}

/// Returns true if `sh` and `mh` need their fallback flag, without which they refuse the clients of this server.
///
/// keepalived sets no flag for a weight of 0 in its file, or for `inhibit_on_failure`.
fn needs_fallback(server: &Watched) -> bool {
    let (facts, is_closed) = (&server.facts, server.entry == Some(Entry::Closed));
    match (facts.state.drain, facts.state.health) {
        (Some(drain), _) => drain != Drain::Out,
        (None, Health::Suspect) => true,
        (None, Health::Down) if facts.policy.quiesces() => is_closed,
        (None, _) => is_closed && facts.is_editable,
    }
}

/// Gives the servers of an `mh` service the slots that they have on the other directors.
///
/// An unchecked server is added with weight 0, so that the order does not depend on which responds first.
fn keep_mh_slots(
    service: &MonitoredService,
    key: &ServiceKey,
    watched: &[Watched],
    entry: &mut ServiceEntry,
    idle_weights: &mut IdleWeights,
) {
    if !entry.service.is_consistent() {
        return;
    }

    for server in watched.iter().filter(|server| server.facts.state.drain != Some(Drain::Out)) {
        let config = &service.config().real_servers[server.id.rs as usize];
        let is_unproven = service.server(server.id.rs).is_unproven();
        let endpoint = entry_endpoint(config, key);
        match entry.servers.get(&endpoint) {
            None if is_unproven => {
                entry.servers.insert(endpoint, desired::server(config, 0));
                entry.service.enable_fallback();
            }
            // With `--quiescent`, a server that fails its first check stays, as on a director that starts later.
            Some(found) if found.weight == 0 && (!is_unproven || server.facts.policy.quiescent) => {
                idle_weights.insert((*key, endpoint), *config.weight);
            }
            _ => {}
        }
    }
}

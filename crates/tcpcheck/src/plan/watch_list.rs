//! Collects the facts of the servers that are not simply in service, so that a cycle costs nothing for all others.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use lvs_core::addr::Endpoint;
use lvs_core::conf::model::RealServer;
use lvs_core::ipvs::table::ServiceKey;
use lvs_core::time::Time;
use lvs_protocol::tcpcheck::Drained;

use super::entry::Entry;
use super::facts::{Clients, Drain, EntryId, Health, Server, State};
use super::observation::Listings;
use crate::config::build_checks::ServerId;
use crate::config::entry_endpoint;
use crate::config::zero_weight::ZeroWeight;
use crate::drain::drain_list::selects;
use crate::monitor::{Monitor, MonitoredService};

/// What the commands that run on this host add to the drain list.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Moves {
    /// True while a roll or an evacuation runs.
    pub has_command: bool,
    /// The servers of that evacuation.
    pub evacuating: BTreeSet<Drained>,
    /// The servers whose roll is known to have ended.
    pub stopped: BTreeSet<Drained>,
}

/// A server in the list.
#[derive(Clone, Copy, Debug)]
pub(super) struct Watched {
    pub id: ServerId,
    /// Its address in the configuration, which drains select.
    pub configured: Endpoint,
    /// Its address in the kernel's table.
    pub endpoint: Endpoint,
    pub facts: Server,
    /// The result of the last plan. `None` for a server that was in service until now.
    pub entry: Option<Entry>,
}

/// The watched servers of each service, in the order of the configuration. No list is empty.
#[derive(Default)]
pub(super) struct WatchList(BTreeMap<ServiceKey, Vec<Watched>>);

impl WatchList {
    pub(super) fn iter(&self) -> impl Iterator<Item = (&ServiceKey, &Watched)> + Clone {
        self.0.iter().flat_map(|(key, servers)| servers.iter().map(move |server| (key, server)))
    }

    pub(super) fn iter_mut(&mut self) -> impl Iterator<Item = &mut Watched> {
        self.0.values_mut().flatten()
    }

    pub(super) fn of(&self, key: &ServiceKey) -> &[Watched] {
        self.0.get(key).map_or(&[], Vec::as_slice)
    }

    pub(super) fn remove(&mut self, key: &ServiceKey) {
        self.0.remove(key);
    }

    /// Collects the facts of a virtual server again. A server whose state is unchanged keeps its timer.
    pub(super) fn update(
        &mut self,
        monitor: &Monitor,
        service: &MonitoredService,
        moves: &Moves,
        is_listed: &impl Fn(&EntryId) -> bool,
        now: Time,
    ) {
        let mut states = Vec::new();
        for (id, config, _) in service.servers() {
            let state = state(monitor, id, config, moves);
            if state != State::IN_SERVICE {
                states.push((id, config, state));
            }
        }

        for key in service.keys() {
            let before = self.0.remove(key).unwrap_or_default();
            if states.is_empty() {
                continue;
            }

            let before: BTreeMap<_, _> = before.into_iter().map(|old| (old.configured, old)).collect();
            let effect = ZeroWeight::in_table(key, &service.options(key));
            let mut servers = Vec::new();
            for &(id, config, state) in &states {
                if !config.forward.reaches(key.family(), config.endpoint.addr) {
                    continue;
                }

                let (configured, endpoint) = (*config.endpoint, entry_endpoint(config, key));
                let (old, is_listed) = (before.get(&configured), is_listed(&(*key, endpoint)));
                let mut policy = monitor.failure_policy(service);
                // Open connections would keep getting the answers of a stale replica.
                if policy.is_default && monitor.is_rejected_by_agent(id) {
                    policy.reset_after = Some(Duration::ZERO);
                }
                let facts = Server {
                    service: effect,
                    policy,
                    inhibits: *config.inhibit_on_failure,
                    is_editable: monitor.options().is_editable,
                    state,
                    since: old.filter(|old| old.facts.state == state).map_or(now, |old| old.facts.since),
                    is_listed,
                    clients: old.filter(|_| is_listed).map(|old| old.facts.clients).unwrap_or_default(),
                };
                let entry = old.and_then(|old| old.entry);
                servers.push(Watched { id, configured, endpoint, facts, entry });
            }
            if !servers.is_empty() {
                self.0.insert(*key, servers);
            }
        }
    }

    /// Takes the counters of the services that have been read.
    pub(super) fn record_clients(&mut self, listings: &Listings) {
        for (key, listed) in listings {
            let Some(servers) = self.0.get_mut(key) else { continue };
            let mut clients: BTreeMap<_, _> =
                servers.iter().map(|s| (s.endpoint, Clients::default())).collect();
            for found in listed {
                clients.entry(found.endpoint).and_modify(|clients| *clients = found.clients);
            }
            for server in servers {
                server.facts.clients = clients[&server.endpoint];
            }
        }
    }
}

fn state(monitor: &Monitor, id: ServerId, config: &RealServer, moves: &Moves) -> State {
    let (service, server) = (&monitor.services()[id.vs as usize], monitor.server(id));
    let (drains, endpoint) = (monitor.drains(), *config.endpoint);

    let health = if !server.counts_as_up() {
        Health::Down
    } else if service.is_sorry_active() {
        Health::Replaced
    } else if server.health().suspected {
        Health::Suspect
    } else {
        Health::Up
    };

    let drain = server.health().drained.then(|| {
        if server.health().removed {
            Drain::Out
        } else if drains.is_evacuated(endpoint) {
            Drain::Evacuated
        } else if drains.is_rolled(endpoint) && selects(&moves.stopped, endpoint) {
            Drain::Stopped
        } else if drains.is_rolled(endpoint) {
            Drain::Rolling
        } else if selects(&moves.evacuating, endpoint) {
            Drain::Evacuating
        } else {
            Drain::Keep
        }
    });

    let weight = service.manual_weight(id.rs).or(server.health().weight).unwrap_or(*config.weight);
    State { health, drain, has_weight: weight > 0 }
}

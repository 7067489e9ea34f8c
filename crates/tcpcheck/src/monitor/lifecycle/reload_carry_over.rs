//! Switches the monitor to a new configuration, keeping the state of all servers and checks that remain.

use std::cell::LazyCell;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use lvs_core::conf::Config;
use lvs_core::conf::model::{RealServer, VirtualServer};
use lvs_core::desired;
use lvs_core::ipvs::table::{ServiceKey, Table};
use lvs_core::time::Time;

use super::initial_state::drop_checks;
use crate::config::build_checks::{ConfiguredCheck, ServerId, configured_checks, servers};
use crate::config::options::Options;
use crate::monitor::check::monitored_check::WasUp;
use crate::monitor::check::{changed_checks, standby_checks};
use crate::monitor::event::{Event, EventKind};
use crate::monitor::service::deferred_mh_services::DeferredServices;
use crate::monitor::{EngineCommand, Monitor, MonitoredCheck, MonitoredServer};

/// A snapshot of the active configuration and checks, for comparison during a reload.
pub(crate) struct CurrentConfig {
    pub config: Arc<Config>,
    pub checks: Vec<ConfiguredCheck>,
    pub options: Options,
}

/// A configuration that is ready to be applied. It is prepared in the background, because with 100,000 real servers the
/// preparation would delay the checks.
pub(crate) struct NextConfig {
    pub config: Config,
    pub keys: Vec<Vec<ServiceKey>>,
    pub checks: Vec<ConfiguredCheck>,
    /// The real servers that start as down if they are new.
    pub failed: BTreeSet<ServerId>,
    /// True if only the running table was edited, so that the file may still have the errors that it had at the start.
    pub is_edit: bool,
    /// Maps the new configuration's servers to the old one's.
    before: Counterparts,
    /// Maps the old configuration's servers to the new one's.
    after: Counterparts,
}

impl NextConfig {
    /// Prepares a configuration to replace the current one.
    pub(crate) fn new(current: &CurrentConfig, mut config: Config) -> Self {
        let (keys, old_keys) = (desired::keys(&config), desired::keys(&current.config));
        let (new, old) = ((&config, &keys[..]), (&*current.config, &old_keys[..]));
        let (before, after) = (Counterparts::new(new, old), Counterparts::new(old, new));
        let checks = configured_checks(&config, &current.options);
        drop_checks(&mut config);
        Self { config, keys, checks, failed: BTreeSet::new(), is_edit: false, before, after }
    }
}

impl Monitor {
    /// Returns the snapshot that a reload is compared with.
    pub(crate) fn current(&self) -> CurrentConfig {
        let checks =
            self.checks.iter().map(|c| ConfiguredCheck { key: c.key.clone(), servers: c.servers.clone() });
        CurrentConfig {
            config: Arc::clone(&self.config),
            checks: checks.collect(),
            options: self.options.clone(),
        }
    }

    /// Applies a new configuration and returns the commands for the engine. Servers and checks that remain keep their state.
    /// A newly added server gets a down event if it shares a check that is already down.
    pub(crate) fn reload(&mut self, next: NextConfig, seed: u64, now: Time) -> Vec<EngineCommand> {
        let NextConfig { config, keys, checks, failed, is_edit, before, .. } = next;
        // The indexes of virtual servers change, so the daemon must suspend checks again.
        let suspended = std::mem::take(&mut self.checks.suspended);
        self.deferred = DeferredServices::default();
        self.overdue_services.clear();
        let edits = self.services.manual_edits().map(|(op, weight)| (op.clone(), weight)).collect();
        let service_edits: Vec<_> = self.services.service_edits().cloned().collect();
        let on_trial: Vec<_> = self
            .services()
            .iter()
            .map(|service| changed_checks::is_on_trial(service, &self.checks))
            .collect();
        let old = self.services.take();
        let old_server = |id| before.real_server(id).map(|id| old[id.vs as usize].server(id.rs));
        let known = |id| match old_server(id) {
            Some(old) => Some(old.health().up),
            None => failed.contains(&id).then_some(false),
        };

        let mut commands = Vec::new();
        let checks = self.carry_over(checks, &suspended, &known, seed, now, &mut commands);
        // A reload accepts only a configuration without errors, so no block is skipped any more.
        if !is_edit {
            self.services.release_reserved();
        }
        let quorum =
            |vs, _: &[_]| before.virtual_server(vs).map(|vs| old[vs as usize].quorum()).unwrap_or_default();
        // With `--rules`, ipvsctl has already given clients to a new server, such as a kept one after `-C` and `-R`.
        let serves_at_once =
            self.options.keeps_last_server && !config.virtual_servers.iter().any(|vs| *vs.alpha);
        self.set_config(config, keys, quorum, |id| match old_server(id) {
            Some(server) => server.carried_over(),
            None => MonitoredServer::new(serves_at_once && !failed.contains(&id), false, now),
        });
        for vs in 0..self.services().len() as u32 {
            if let Some(old_vs) = before.virtual_server(vs) {
                self.services.edit(vs).continue_fail_open(&old[old_vs as usize]);
            }
        }
        self.services.restore_manual_edits(edits, &Table::default());
        self.services.restore_service_edits(service_edits);
        self.checks.reserve(checks.len());
        let kept: HashSet<u32> = checks.iter().filter_map(|(number, _)| *number).collect();
        let mut free = (0..).filter(|number| !kept.contains(number));
        for (number, mut watched) in checks {
            // A server that an edit adds gets the changed checks too, and must not end their trial without passing them.
            let is_on_trial =
                |id: &ServerId| before.virtual_server(id.vs).is_some_and(|vs| on_trial[vs as usize]);
            if !is_edit || number.is_none() && watched.servers.iter().any(is_on_trial) {
                watched.attempts.note_reload(number.is_none());
            }
            let start = number.or_else(|| free.next()).map(|n| self.add_check(n, watched));
            commands.extend(start.filter(|_| number.is_none()));
        }
        self.keep_weights(|_, id| old_server(id)?.health().weight);
        self.update_all(now);
        commands.extend(standby_checks::stop_unneeded(&mut self.checks, &self.services, now));
        self.slow_starts.renumber(before.real_servers());
        self.add_changes(&known, now);
        commands
    }

    /// Adds events for servers whose state changed in the reload, and for new servers that start as down.
    fn add_changes(&mut self, known: WasUp<'_>, now: Time) {
        let config = Arc::clone(&self.config);
        for (id, vs, server) in servers(&config) {
            // A new server that is up gets no event, unless `alpha` is set.
            let was = known(id).unwrap_or(!desired::starts_down(vs, server));
            if was != self.server(id).health().up && !self.server(id).is_unproven() {
                self.changed_state(id, now);
            }
        }
    }

    /// Returns the events for healthy servers and services that `next` removes. keepalived reports them as down. The events
    /// refer to the configuration that is still active.
    pub(crate) fn leaving_events(&self, next: &NextConfig) -> Vec<Event> {
        let mut events = Vec::new();
        for service in self.services() {
            for (id, config, server) in service.servers() {
                if next.after.real_server(id).is_none() && server.health().up && !server.is_unproven() {
                    events.push(service.event(EventKind::Left(id, *config.endpoint)));
                }
            }
            if next.after.virtual_server(service.index()).is_none() && service.quorum().is_reached {
                events.push(service.event(EventKind::QuorumLeft));
            }
        }
        events
    }

    /// Transfers the state of old checks to the new ones.
    ///
    /// An identical check keeps its number and its attempt in flight. A check with the same task keeps only its state.
    /// Changed, removed and suspended checks are stopped.
    fn carry_over(
        &mut self,
        wanted: Vec<ConfiguredCheck>,
        suspended: &BTreeSet<u32>,
        known: WasUp<'_>,
        seed: u64,
        now: Time,
        commands: &mut Vec<EngineCommand>,
    ) -> Vec<(Option<u32>, MonitoredCheck)> {
        let mut same = HashMap::new();
        let mut same_task: HashMap<_, Vec<MonitoredCheck>> = HashMap::new();
        let still: HashSet<_> = wanted.iter().map(|w| &w.key).collect();
        for (number, watched) in self.checks.take() {
            let is_suspended = watched.servers.iter().all(|s| suspended.contains(&s.vs));
            if watched.is_idle {
                // Its state is outdated, and the new configuration may use it as a regular check.
                commands.push(EngineCommand::Stop(number));
            } else if still.contains(&watched.key) && !is_suspended {
                same.insert(watched.key.clone(), (number, watched));
            } else {
                commands.push(EngineCommand::Stop(number));
                same_task.entry(watched.key.task.clone()).or_default().push(watched);
            }
        }

        let mut all = Vec::with_capacity(wanted.len());
        for ConfiguredCheck { key, servers } in wanted {
            if let Some((number, watched)) = same.remove(&key) {
                all.push((Some(number), MonitoredCheck { servers, ..watched }));
            } else if let Some(mut watched) = same_task.get_mut(&key.task).and_then(Vec::pop) {
                if watched.key.schedule != key.schedule {
                    watched.state.reschedule(Arc::clone(&key.schedule), now);
                }
                all.push((None, MonitoredCheck { key, servers, ..watched }));
            } else {
                all.push((None, MonitoredCheck::new(ConfiguredCheck { key, servers }, known, seed, now)));
            }
        }
        all
    }
}

/// A configuration, and the services of each of its virtual servers.
pub(super) type Keyed<'c> = (&'c Config, &'c [Vec<ServiceKey>]);

/// For each virtual server, its index in the other configuration and the indexes of its real servers there, if present.
pub(super) struct Counterparts(Vec<Option<(u32, Vec<Option<u32>>)>>);

impl Counterparts {
    /// Matches each virtual server by its identity, or else by a shared service. Several may match the same counterpart.
    pub(in crate::monitor) fn new((config, keys): Keyed<'_>, (other, other_keys): Keyed<'_>) -> Self {
        let by_id: HashMap<_, u32> = other.virtual_servers.iter().map(VirtualServer::id).zip(0..).collect();
        let by_service =
            crate::monitor::service::manual_edits::edit::owners(other_keys.iter().map(Vec::as_slice));
        let find = |(vs, keys): (&VirtualServer, &Vec<ServiceKey>)| {
            let index = *by_id.get(&vs.id()).or_else(|| keys.iter().find_map(|key| by_service.get(key)))?;
            Some((index, indexes(&vs.real_servers, &other.virtual_servers[index as usize].real_servers)))
        };
        Self(config.virtual_servers.iter().zip(keys).map(find).collect())
    }

    pub(in crate::monitor) fn virtual_server(&self, vs: u32) -> Option<u32> {
        self.0[vs as usize].as_ref().map(|(index, _)| *index)
    }

    pub(in crate::monitor) fn real_server(&self, id: ServerId) -> Option<ServerId> {
        let (vs, servers) = self.0[id.vs as usize].as_ref()?;
        Some(ServerId { vs: *vs, rs: servers[id.rs as usize]? })
    }

    /// Iterates over the real servers that are in both configurations, as (ID in this one, ID in the other) pairs.
    pub(in crate::monitor) fn real_servers(&self) -> impl Iterator<Item = (ServerId, ServerId)> {
        let counts = self.0.iter().map(|found| found.as_ref().map_or(0, |(_, servers)| servers.len() as u32));
        let ids = (0..).zip(counts).flat_map(|(vs, count)| (0..count).map(move |rs| ServerId { vs, rs }));
        ids.filter_map(|id| Some((id, self.real_server(id)?)))
    }
}

/// Returns the index of each server in `others`. The same index is tried first, because most servers do not move.
fn indexes(servers: &[RealServer], others: &[RealServer]) -> Vec<Option<u32>> {
    let all =
        LazyCell::new(|| others.iter().map(|other| *other.endpoint).zip(0..).collect::<HashMap<_, u32>>());
    let find = |(server, index): (&RealServer, u32)| match others.get(index as usize) {
        Some(other) if other.endpoint == server.endpoint => Some(index),
        _ => all.get(&*server.endpoint).copied(),
    };
    servers.iter().zip(0..).map(find).collect()
}

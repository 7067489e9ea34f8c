//! Initializes the monitor from the kernel's existing table and the state that the previous daemon saved.

use std::collections::BTreeSet;
use std::sync::Arc;

use lvs_core::addr::Endpoint;
use lvs_core::conf::Config;
use lvs_core::conf::model::VirtualServer;
use lvs_core::desired;
use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::table::{ServiceKey, Table};
use lvs_core::time::Time;
use lvs_protocol::tcpcheck::DrainMode;

use crate::checks::via_vip::VipTrust;
use crate::config::build_checks::{ServerId, configured_checks, servers};
use crate::config::options::Options;
use crate::config::server_order::ServerOrder;
use crate::drain::drain_list::DrainList;
use crate::monitor::check::standby_checks;
use crate::monitor::check::vip_probes::{Role, VipProbe};
use crate::monitor::service::manual_edits::edit;
use crate::monitor::service::services::Services;
use crate::monitor::service::virtual_server::Quorum;
use crate::monitor::{Monitor, MonitoredCheck, MonitoredServer, MonitoredService};

/// An instruction from the monitor to the engine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EngineCommand {
    /// Run the check with this number, starting at this time.
    Start(u32, Time),
    /// Stop the check with this number.
    Stop(u32),
}

/// The state that a new daemon takes over from the previous one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct SavedState {
    /// The services that the daemon owned, so that those no longer configured can be removed.
    pub owned: BTreeSet<ServiceKey>,
    /// The other services in the table. No notify script has run for them.
    pub foreign: BTreeSet<ServiceKey>,
    /// The real servers that start as down even if the kernel lacks their service.
    pub failed: BTreeSet<ServerId>,
    /// The list of drained servers.
    pub drains: DrainList,
    /// The manual edits in effect, each with the server's configured weight at that time.
    pub edits: Vec<(Op, Option<u32>)>,
    /// The servers that are in the table although they have failed, each with the first service of its virtual server.
    pub kept: BTreeSet<(ServiceKey, Endpoint)>,
    /// The servers whose `--via vip` probe is blocked, in the same form.
    pub blocked_probes: BTreeSet<(ServiceKey, Endpoint)>,
    /// The servers that an implicit check keeps out after it has passed before, in the same form.
    pub failed_probes: BTreeSet<(ServiceKey, Endpoint)>,
    /// The servers that such a check keeps out although it has never passed.
    pub presumed_probes: BTreeSet<(ServiceKey, Endpoint)>,
    /// The manual edits of services.
    pub service_edits: Vec<edit::ServiceChange>,
    /// The servers that were drained before the restart. Their weight of 0 was not requested by a check.
    pub drained_before: DrainList,
    /// True if any weight of 0 may be temporary, set by `--by-vip` or a vrrpd handover and not by a check.
    pub zero_weights_are_temporary: bool,
    /// True if the previous daemon gave failed servers weight 0.
    pub was_quiescent: bool,
}

impl SavedState {
    /// Removes and returns the owned services that are not in this configuration.
    pub(crate) fn forget_others(&mut self, config: &Config) -> Vec<ServiceKey> {
        let ours: BTreeSet<_> = desired::keys(config).into_iter().flatten().collect();
        let (ours, others) = std::mem::take(&mut self.owned).into_iter().partition(|key| ours.contains(key));
        self.owned = ours;
        BTreeSet::into_iter(others).collect()
    }
}

impl Monitor {
    /// Creates the monitor from the kernel's existing table `found`.
    ///
    /// Real servers in the table start as up, those missing from an existing service start as down, and those of other
    /// services are new. `seed` spreads the first attempts.
    pub(crate) fn start(
        mut config: Config,
        options: Options,
        saved_state: SavedState,
        found: &Table,
        seed: u64,
        now: Time,
    ) -> (Self, Vec<EngineCommand>) {
        let keys = desired::keys(&config);
        let quiesced = saved_state.quiesced(&config, &options, &keys, found);
        let reserved = desired::reserved(&config);
        let (reserved, gone) = saved_state.owned.into_iter().partition(|key| reserved.holds(key));
        let each = config.virtual_servers.iter().zip(&keys);
        let serving: Vec<_> = each.clone().map(|(vs, keys)| desired::serving(vs, keys, found)).collect();
        let weights: Vec<_> = each.map(|(vs, keys)| desired::table_weights(vs, keys, found)).collect();
        let services = Services::inherited(gone, reserved);
        let mut monitor = Self { services, options, drains: saved_state.drains, ..Self::default() };

        // A server that the administrator removed is missing from the table but is not down.
        let changed = manually_edited(&config, &keys, &saved_state.edits);
        let removed = &removed_by_drains(&config, &keys, &monitor.drains) | &changed;
        let serves = |id: ServerId| {
            serving[id.vs as usize].as_ref().is_some_and(|s| s[id.rs as usize]) && !quiesced.contains(&id)
        };
        let (mut kept, may_keep) = (BTreeSet::new(), monitor.options.keeps_last_server);
        for (id, _, server) in servers(&config).filter(|(id, ..)| may_keep && serves(*id)) {
            if saved_state.kept.contains(&(keys[id.vs as usize][0], *server.endpoint)) {
                kept.insert(id);
            }
        }

        let is_up = |id| serves(id) && !kept.contains(&id);
        let known = |id: ServerId| match serving[id.vs as usize] {
            Some(_) => Some(is_up(id) || removed.contains(&id)),
            None => saved_state.failed.contains(&id).then_some(false),
        };
        let with_quorum: BTreeSet<_> =
            servers(&config).filter(|(id, ..)| is_up(*id)).map(|(id, ..)| id.vs).collect();

        let wanted = configured_checks(&config, &monitor.options);
        drop_checks(&mut config);
        let checks: Vec<_> = wanted.into_iter().map(|w| MonitoredCheck::new(w, &known, seed, now)).collect();
        let quorum = |vs: u32, keys: &[ServiceKey]| Quorum {
            is_reached: with_quorum.contains(&vs),
            is_unreported: keys.iter().any(|key| saved_state.foreign.contains(key)),
        };
        monitor
            .set_config(config, keys, quorum, |id| MonitoredServer::new(serves(id), kept.contains(&id), now));

        monitor.restore_blocked_probes(&saved_state.blocked_probes);
        monitor.checks.reserve(checks.len());
        let mut commands: Vec<_> =
            (0..).zip(checks).map(|(number, w)| monitor.add_check(number, w)).collect();

        monitor.keep_weights(|monitor, id| {
            let is_own = !changed.contains(&id) && !monitor.drains.contains(monitor.endpoint(id));
            let weight = weights[id.vs as usize].as_ref()?[id.rs as usize]?;
            let is_temporary = saved_state.zero_weights_are_temporary
                || saved_state.drained_before.contains(monitor.endpoint(id));
            Some(weight).filter(|weight| is_own && serves(id) && !(is_temporary && *weight == 0))
        });

        monitor.restore_proofs(&saved_state.failed_probes, VipTrust::Trusted);
        monitor.restore_proofs(&saved_state.presumed_probes, VipTrust::presumed(now));
        monitor.update_all(now);
        commands.extend(standby_checks::stop_unneeded(&mut monitor.checks, &monitor.services, now));
        monitor.services.restore_manual_edits(saved_state.edits, found);
        monitor
            .services
            .restore_service_edits(saved_state.service_edits.into_iter().filter(|edit| edit.is_in(found)));
        monitor.restore_steadiness(now);
        monitor.continue_slow_starts(&weights, now);
        monitor.add_startup_events(&serving);
        (monitor, commands)
    }

    /// Returns the state for the next daemon. The owned services include those of skipped configuration blocks.
    pub(crate) fn saved_state(&self) -> SavedState {
        SavedState {
            kept: self.saved_names(|id| self.server(id).health().kept),
            blocked_probes: self.saved_names(|id| self.server(id).probe().role == Role::Blocked),
            failed_probes: self.saved_names(|id| self.trust_in_failed_probe(id) == Some(VipTrust::Trusted)),
            presumed_probes: self
                .saved_names(|id| matches!(self.trust_in_failed_probe(id), Some(VipTrust::PresumedUntil(_)))),
            owned: self.services.owned(),
            was_quiescent: self.options.quiesces(),
            drains: self.drains.clone(),
            edits: self.services.manual_edits().map(|(op, weight)| (op.clone(), weight)).collect(),
            service_edits: self.services.service_edits().cloned().collect(),
            ..SavedState::default()
        }
    }

    /// Returns the name of a real server in the saved state.
    fn saved_name(&self, id: ServerId) -> Option<(ServiceKey, Endpoint)> {
        Some((*self.services[id.vs].keys().first()?, self.endpoint(id)))
    }

    fn saved_names(&self, is_selected: impl Fn(ServerId) -> bool) -> BTreeSet<(ServiceKey, Endpoint)> {
        let selected = servers(&self.config).filter(|(id, ..)| is_selected(*id));
        selected.filter_map(|(id, ..)| self.saved_name(id)).collect()
    }

    fn restore_blocked_probes(&mut self, blocked: &BTreeSet<(ServiceKey, Endpoint)>) {
        for (id, ..) in servers(&Arc::clone(&self.config)) {
            if self.saved_name(id).is_some_and(|name| blocked.contains(&name)) {
                self.services.edit_server(id).set_probe(VipProbe::blocked());
            }
        }
    }

    fn restore_proofs(&mut self, failed: &BTreeSet<(ServiceKey, Endpoint)>, trust: VipTrust) {
        for (id, ..) in servers(&Arc::clone(&self.config)) {
            if self.saved_name(id).is_some_and(|name| failed.contains(&name)) {
                self.restore_proof(id, trust);
            }
        }
    }

    /// Adds a check under an unused number and returns the command that starts it.
    pub(in crate::monitor) fn add_check(&mut self, number: u32, watched: MonitoredCheck) -> EngineCommand {
        for id in watched.servers.iter() {
            self.services.edit_server(*id).add_check(number);
        }
        let due = watched.state.due();
        self.checks.insert(number, watched);
        EngineCommand::Start(number, due)
    }

    /// Makes a configuration active, with these initial states. The caller adds its checks afterwards.
    pub(super) fn set_config(
        &mut self,
        config: Config,
        keys: Vec<Vec<ServiceKey>>,
        quorum: impl Fn(u32, &[ServiceKey]) -> Quorum,
        server: impl Fn(ServerId) -> MonitoredServer,
    ) {
        if self.options.compatibility.adds_servers_in_file_order() {
            self.order = Arc::new(ServerOrder::of_file(&config, &keys));
        }
        self.config = Arc::new(config);
        let mut services = Vec::with_capacity(keys.len());
        for (vs, keys) in (0..).zip(keys) {
            let quorum = quorum(vs, &keys);
            services.push(MonitoredService::new(&self.config, vs, keys, &self.options, quorum, &server));
        }
        self.services.set(services);
    }

    /// Sets the state of every real server from its checks and the list of drained servers.
    pub(super) fn update_all(&mut self, now: Time) {
        let config = Arc::clone(&self.config);
        for (id, vs, server) in servers(&config) {
            self.mark_probes(id);
            let up = self.checks_of(id).all(|c| c.state.is_up());
            let unproven = self.checks_of(id).any(|c| c.state.is_unproven());
            let weight = self.weight(id);
            let mode = self.drains.mode_in(vs, self.services[id.vs].keys(), *server.endpoint);
            let state = self.services.edit_server(id);
            state.set_checked(up, weight, unproven);
            state.set_drain_mode(mode, now);
        }
    }
}

/// Returns the servers that a drain keeps out of the table.
fn removed_by_drains(config: &Config, keys: &[Vec<ServiceKey>], drains: &DrainList) -> BTreeSet<ServerId> {
    let mut removed = BTreeSet::new();
    for (id, vs, server) in servers(config) {
        if drains.mode_in(vs, &keys[id.vs as usize], *server.endpoint) == Some(DrainMode::Now) {
            removed.insert(id);
        }
    }
    removed
}

/// Frees the configuration's check blocks, which are most of its memory. Call it after [`configured_checks`].
pub(super) fn drop_checks(config: &mut Config) {
    config.virtual_servers.iter_mut().for_each(VirtualServer::drop_checks);
}

/// Returns the configured real servers that have manual edits.
pub(in crate::monitor) fn manually_edited(
    config: &Config,
    keys: &[Vec<ServiceKey>],
    changes: &[(Op, Option<u32>)],
) -> BTreeSet<ServerId> {
    let owners = edit::owners(keys.iter().map(Vec::as_slice));
    let places = changes.iter().filter_map(|(op, _)| edit::entry_key(op));
    let find = |entry_key: (ServiceKey, Endpoint)| {
        let vs = *owners.get(&entry_key.0)?;
        edit::find(&config.virtual_servers[vs as usize], vs, entry_key)
    };
    places.filter_map(find).collect()
}

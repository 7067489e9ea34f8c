//! Applies a reloaded configuration. Instances that remain configured keep their state.

use std::collections::BTreeSet;

use anyhow::{Result, anyhow};
use lvs_core::sys::clock;
use lvs_core::sys::process::memory;
use lvs_core::text::pluralize;
use lvs_core::time::Time;
use lvs_protocol::options_file::Scope;
use lvs_protocol::plan::Settings;

use super::Daemon;
use crate::config::{ConfigSource, DaemonConfig, Spec, summarize};
use crate::daemon::start_error::check_interfaces;
use crate::host::{sync_daemons, vip_subnets};
use crate::instance::{Deadlines, Instance, OwnerId};
use crate::notify::Event;
use crate::protocol::event::{Input, State};

/// Bounds the status of a host whose addresses change all the time.
const MAX_REMOVED_VIPS: usize = 256;

/// What a reload has read outside the event loop.
pub(crate) struct Reload<S> {
    /// The source with its new options. It replaces the daemon's source only if the configuration is accepted.
    source: S,
    config: DaemonConfig,
    settings: Settings,
    /// The lines of the response that concern the options.
    response: String,
}

impl<S: ConfigSource> Reload<S> {
    fn read(mut source: S, scope: Scope) -> Result<Self> {
        let response = source.reload_options(scope)?;
        let config = source.read()?;
        sync_daemons::load_module(&config);
        Ok(Self { source, settings: summarize(&config), config: config.with_programs(), response })
    }
}

impl<S: ConfigSource> Daemon<S> {
    /// Starts reading the configuration in the background.
    pub(super) fn start_reload(&mut self) {
        let (source, scope) = (self.source.clone(), std::mem::take(&mut self.process.reload_scope));
        self.runtime
            .load_config(clock::now(), move || Reload::read(source, scope).map_err(|e| format!("{e:#}")));
    }

    /// Applies a new configuration. If it is invalid, the current one stays in effect.
    pub(super) fn reload(&mut self, read: Result<Reload<S>>) -> Result<String> {
        let checked = read.and_then(|reload| {
            let is_running =
                |new: &Spec| self.instances.iter().any(|i| !i.retired && same_vrid(&i.spec, new));
            check_interfaces(&reload.config, &self.network.host, is_running)?;
            self.vrid_locks.take(reload.config.instances.iter())?;
            Ok(reload)
        });
        let Reload { source, config, settings, response } = checked
            .map_err(|e| anyhow!("the old configuration stays active, the new one is wrong:\n{e:#}"))?;
        (self.source, self.settings) = (source, settings);
        vip_subnets::log_warnings(&config, &self.network.host);
        self.record_removed_vips(&config);
        self.apply_config(config);
        let text = format!(
            "configuration reloaded: {}",
            pluralize(self.instances.iter().filter(|i| !i.retired).count(), "instance")
        );
        log::info!("{text}");
        Ok(response + &text)
    }

    /// Reports the result of a reload once its changes to the host are complete.
    pub(super) fn finish_reload(&mut self) {
        if let Some(result) = self.process.reload_result.take_if(|_| self.reconciler.is_settled()) {
            self.runtime.reloaded(&result.map_err(|e| e.to_string()));
            // Another reload may have been requested meanwhile.
            self.handle_runtime_events();
        }
    }

    /// Records the VIPs that `next` lacks, so that a repeated `vrrpd reload --all --strict` still warns about their services.
    fn record_removed_vips(&mut self, next: &DaemonConfig) {
        let wanted = next.instances.iter().flat_map(|spec| &spec.vips).chain(&next.static_config.addresses);
        let mut seen: BTreeSet<_> = wanted.map(|vip| vip.prefix.addr).collect();
        let current = self.instances.iter().flat_map(|instance| &instance.spec.vips);
        let former = current.map(|vip| vip.prefix.addr).chain(self.process.removed_vips.iter().copied());
        self.process.removed_vips = former.filter(|vip| seen.insert(*vip)).take(MAX_REMOVED_VIPS).collect();
    }

    fn apply_config(&mut self, mut config: DaemonConfig) {
        if let (Some(sync), Some(spec)) = (&self.implied_sync, config.instances.first_mut()) {
            spec.sync_daemon = sync.daemon(spec);
        }
        self.network.garp.set_intervals(config.garp_intervals);
        self.network.link_delays.set(config.link_delays);
        self.process.realtime.change(config.realtime);
        self.process.lifecycle_scripts = config.lifecycle_scripts;
        (self.loaded_config, self.dump_files) = (config.origin, config.dump_files);
        self.dumped_settings = config.dumped_settings;

        let now = clock::now();
        for Instance { spec, tracking, has_had_own_address, .. } in &mut self.instances {
            // A reload retries rejected addresses, because the admin may have fixed the cause.
            tracking.set_addresses_rejected(&spec.name, false);
            *has_had_own_address = false;
        }

        self.follow_renames(&config.instances);
        for at in 0..self.instances.len() {
            let keep = config.instances.iter().any(|new| same_router(&self.instances[at].spec, new));
            if !keep && !self.instances[at].retired {
                self.retire(at, &config.instances, now);
            }
        }

        let (mut changed, mut added) = (Vec::new(), Vec::new());
        for new in config.instances {
            match self.instances.iter().position(|i| !i.retired && same_router(&i.spec, &new)) {
                Some(at) if self.instances[at].spec == new => {}
                Some(at) => {
                    self.instances[at].spec = new;
                    changed.push(at);
                }
                None => added.push(new),
            }
        }

        let first_new = self.instances.len();
        added.into_iter().for_each(|new| self.add(new, now));
        self.reconciler.configure(&config.static_config, &self.instances, &mut self.network, now);
        for id in self.instances.iter().map(|instance| instance.id).chain([OwnerId::STATIC]) {
            self.reconciler.restore_untracked(id, &self.network, now);
        }
        let added: Vec<&Spec> = self.instances[first_new..].iter().map(|i| &i.spec).collect();
        self.reconciler.remove_stray_vips(&added, &mut self.network);
        changed.into_iter().for_each(|at| self.change(at));

        self.handover.configure(config.sync_daemon, config.balanced, &self.instances);
        self.update_sync_daemons();
        self.watch.configure(&config.tracked, now);
        self.notify_queue.notifier.configure(&config.notify);
        self.notify_queue.adopt_groups(&self.instances);

        self.restore_maintenance("reload", now);
        self.load_track_states();
        self.find_interfaces();
        self.recheck_groups(clock::now());
        if *config.notify.global.states_on_reload {
            self.notify_queue.repeat_states(&self.instances);
        }

        self.remove_stopped();
        memory::trim();
        memory::drop_code_pages();
    }

    /// Renames the instances whose interface, VRID and family now appear under another name. They keep their state and VIPs.
    fn follow_renames(&mut self, configured: &[Spec]) {
        for new in configured {
            if self.instances.iter().any(|i| !i.retired && same_router(&i.spec, new)) {
                continue;
            }
            let is_renamed = |i: &Instance| {
                !i.retired
                    && same_vrid(&i.spec, new)
                    && !configured.iter().any(|other| same_router(&i.spec, other))
            };
            let Some(at) = self.instances.iter().position(is_renamed) else { continue };
            let instance = &mut self.instances[at];
            log::info!("{} is renamed to {}", instance.spec.name, new.name);
            instance.spec.name.clone_from(&new.name);
            instance.renew_tracking();
            // Notify scripts and FIFO readers know instances by name.
            self.notify_queue.push_state(&self.instances, at, self.instances[at].router.state());
        }
    }

    /// Stops an instance that is no longer configured. A new instance with the same name is a different virtual router.
    fn retire(&mut self, at: usize, configured: &[Spec], now: Time) {
        let old = &self.instances[at].spec;
        let successor = configured.iter().find(|new| new.name == old.name);
        let why = match successor {
            Some(new) => format!("its name now refers to VRID {} on {}", new.vrid, new.interface),
            None => "no longer configured".to_owned(),
        };
        log::info!("{} ends: {why}", old.name);
        let has_successor = successor.is_some();
        self.instances[at].retired = true;
        let input = self.stop_input(now);
        self.handle_input(at, input, now);
        // Scripts identify instances by name, so the old one is reported as deleted before the new one starts.
        if has_successor && self.instances[at].router.state() != State::Stopped {
            self.notify_queue.push(&self.instances[at], Event::Deleted);
        }
    }

    fn add(&mut self, spec: Spec, now: Time) {
        self.instances.push(Instance::new(spec));
        self.deadlines.push(Deadlines::default());
        self.recording.new_router(&self.instances[self.instances.len() - 1], now);
    }

    /// Passes a changed configuration on to the router of an instance.
    fn change(&mut self, at: usize) {
        let params = Box::new(self.instances[at].spec.params.clone());
        self.instances[at].renew_tracking();
        // The multicast group or the size of the queue may have changed.
        self.open_sockets(at);
        let now = clock::now();
        self.recording.filter(&self.instances[at], now);
        self.handle_input(at, Input::Reload(params), now);
    }
}

/// Returns true if both configure the same instance, which then keeps its state across a reload.
fn same_router(a: &Spec, b: &Spec) -> bool {
    a.name == b.name && same_vrid(a, b)
}

/// Returns true if both have the same interface, VRID and address family.
fn same_vrid(a: &Spec, b: &Spec) -> bool {
    (&a.interface, a.vrid, a.family) == (&b.interface, b.vrid, b.family)
}

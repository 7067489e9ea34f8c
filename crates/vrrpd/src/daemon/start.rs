//! Starts the daemon: opens its sockets and files, and removes the leftovers of an earlier run.

use std::io;
use std::path::Path;

use anyhow::Context;
use lvs_core::compatibility::Compatibility;
use lvs_core::conf::model::SyncDaemon;
use lvs_core::runtime::daemon::control_socket::LineServer;
use lvs_core::runtime::daemon::events::{self, DaemonRuntime};
use lvs_core::sys::clock;
use lvs_core::sys::poll::{Interest, Poll};
use lvs_core::sys::process::memory;
use lvs_protocol::vrrpd::control_protocol::Response;
use lvs_protocol::vrrpd::run_dir::{self, RunDir};

use super::{Daemon, ProcessState, Wakeup};
use crate::config::notify::NotifyConfig;
use crate::config::{Balanced, ConfigSource, Safeguards, StaticConfig, summarize};
use crate::daemon::start_error::{StartError, check_interfaces};
use crate::daemon::sync_group_events::GroupChanges;
use crate::host::reconciler::Reconciler;
use crate::host::sockets::network_io::NetworkIo;
use crate::host::state_file::{SavedState, StateFile};
use crate::host::{sync_daemons, vip_subnets};
use crate::instance::{Deadlines, Instance, configured_specs};
use crate::notify::delivery_queue::NotifyQueue;
use crate::notify::notifier::Notifier;
use crate::peers::{self, Handover};
use crate::process::vrid_lock::VridLocks;
use crate::record::Recording;
use crate::record::writer::Recorder;
use crate::split_brain::Detector;
use crate::track::watch::{TrackWatcher, TrackedBlocks};

impl<S: ConfigSource> Daemon<S> {
    /// Reads the configuration, opens everything, removes what an earlier run left behind, and starts the routers.
    ///
    /// # Errors
    /// The daemon cannot start. The host is unchanged, except that leftovers of an earlier run may have been removed.
    pub fn start(mut source: S, name: &str, record: Option<&Path>) -> Result<Self, StartError> {
        let mut config = source.read()?;
        let settings = summarize(&config);
        config.continue_dual_role();

        // The lock comes first: two daemons would remove each other's addresses.
        let (control, state_file, saved) = lock_run_dir(name, config.compatibility)?;
        config.lifecycle_scripts.run_startup();
        sync_daemons::load_module(&config);

        let mut network =
            NetworkIo::open(config.garp_intervals.clone()).map_err(|e| StartError::io("open sockets", &e))?;
        check_interfaces(&config, &network.host, |_| false)?;
        vip_subnets::log_warnings(&config, &network.host);
        let disabled = peers::DisabledFeatures::of(&config);
        network.link_delays.set(config.link_delays);
        let mut vrid_locks = VridLocks::default();
        vrid_locks.take(config.instances.iter())?;
        peers::settle(&config.instances, &config.balanced, &mut network);
        let reconciler =
            Reconciler::new(name, state_file).map_err(|e| StartError::io("open the event loop", &e))?;

        let opened = (|| {
            let runtime = DaemonRuntime::new(control, Response::of, clock::now())?;
            let (poll, handover) = (Poll::new()?, Handover::new(disabled)?);
            let split_brain = Detector::new(config.split_brain)?;
            poll.add(&split_brain, Wakeup::SplitBrain.token(), Interest::Read)?;
            poll.add(&runtime, Wakeup::Runtime.token(), Interest::Read)?;
            poll.add(&handover, Wakeup::Handover.token(), Interest::Read)?;
            poll.add(&reconciler, Wakeup::Routes.token(), Interest::Read)?;
            poll.add(&network.monitor, Wakeup::HostChange.token(), Interest::Read)?;
            Ok::<_, io::Error>((poll, runtime, handover, split_brain, TrackWatcher::new()?, Notifier::new()?))
        })();
        let (poll, runtime, handover, split_brain, watch, notifier) =
            opened.map_err(|e| StartError::io("open the event loop", &e))?;

        let instances: Vec<Instance> = config.instances.into_iter().map(Instance::new).collect();
        let process = ProcessState::new(config.compatibility, config.lifecycle_scripts, config.realtime);
        let mut daemon = Self {
            source,
            settings,
            loaded_config: config.origin,
            dump_files: config.dump_files,
            dumped_settings: config.dumped_settings,
            poll,
            process,
            deadlines: vec![Deadlines::default(); instances.len()],
            instances,
            groups: GroupChanges::default(),
            network,
            reconciler,
            maintenance: saved.intent.maintenance(),
            watch,
            handover,
            implied_sync: None,
            runtime,
            split_brain,
            notify_queue: NotifyQueue::new(notifier),
            recording: Recording::new(record.map(record_to).transpose()?),
            vrid_locks,
        };

        daemon.prepare_host(saved, &config.static_config, config.safeguards)?;
        daemon.start_instances(&config.tracked, &config.notify, config.sync_daemon, config.balanced)?;
        daemon.runtime.systemd.ready();

        free_memory((config.tracked, config.notify));
        Ok(daemon)
    }

    /// Removes what the previous run left behind, and sets the VMACs and the static addresses, routes and rules.
    fn prepare_host(
        &mut self,
        saved: SavedState,
        static_config: &StaticConfig,
        safeguards: Option<Safeguards>,
    ) -> Result<(), StartError> {
        let specs = configured_specs(&self.instances);
        self.reconciler.recover(saved, static_config, &specs, &mut self.network, &mut self.vrid_locks)?;
        if Handover::clean(&mut self.network.rtnl).map_err(anyhow::Error::msg)? > 0 {
            log::warn!("removed the policy rules of a handover that an earlier run did not finish");
        }
        self.reconciler.configure(static_config, &self.instances, &mut self.network, clock::now());
        self.reconciler.settle(&mut self.network);
        self.start_implied_sync(safeguards);
        Ok(())
    }

    fn start_instances(
        &mut self,
        tracked: &TrackedBlocks,
        scripts: &NotifyConfig,
        sync_daemon: Option<SyncDaemon>,
        balanced: Balanced,
    ) -> Result<(), StartError> {
        let now = clock::now();
        (0..self.instances.len()).for_each(|at| self.recording.new_router(&self.instances[at], now));
        self.watch.configure(tracked, now);
        self.poll
            .add(&self.watch, Wakeup::TrackChange.token(), Interest::Read)
            .map_err(|e| StartError::io("watch what is tracked", &e))?;
        self.notify_queue.notifier.configure(scripts);
        self.poll
            .add(&self.notify_queue.notifier, Wakeup::ScriptEnd.token(), Interest::Read)
            .map_err(|e| StartError::io("watch scripts", &e))?;
        self.restore_maintenance("start", now);
        self.load_track_states();
        self.find_interfaces();
        self.handover.configure(sync_daemon, balanced, &self.instances);
        self.update_sync_daemons();
        Ok(())
    }
}

/// Frees the memory used for parsing and for the link dump. Code that a takeover needs stays in the page cache.
fn free_memory(parsed: (TrackedBlocks, NotifyConfig)) {
    drop(parsed);
    memory::trim();
    memory::drop_code_pages();
}

fn record_to(path: &Path) -> anyhow::Result<Recorder> {
    Recorder::create(path).with_context(|| format!("--record {}", path.display()))
}

/// Locks the daemon's name, opens the control socket, and reads the state file of the previous run.
fn lock_run_dir(
    name: &str,
    compatibility: Compatibility,
) -> Result<(Option<LineServer>, StateFile, SavedState), StartError> {
    let run_dir = RunDir::take(run_dir::shared(), name).map_err(|e| StartError::run_dir(name, &e))?;
    let control = events::listen(compatibility, &run_dir.socket)
        .map_err(|e| StartError::io("open the control socket", &e))?;
    let (state_file, saved) = StateFile::open(run_dir);
    Ok((control, state_file, saved))
}

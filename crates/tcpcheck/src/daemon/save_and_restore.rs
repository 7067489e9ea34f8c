//! When the daemon saves its state, and which parts of the saved state apply after a restart. The format is in
//! [`crate::kernel::state_file`].

use std::io;
use std::path::PathBuf;

use anyhow::{anyhow, ensure};
use log::Level;
use lvs_core::conf::Config;
use lvs_core::ipvs::table::Table;
use lvs_core::runtime::ownership::service_owner::ServiceOwner;
use lvs_core::sys::resolver::Hosts;
use lvs_core::sys::run_dir;
use lvs_core::time::Time;

use super::RETRY_DELAY;
use crate::config::run_file;
use crate::daemon::args::WatchArgs;
use crate::drain::drain_file::DrainFile;
use crate::drain::drain_list::DrainList;
use crate::drain::stored::{self, DrainStore};
use crate::kernel::backup_only::handover_may_zero_weights;
use crate::kernel::state_file;
use crate::kernel::state_file::{DaemonState, HostChanges};
use crate::log_lines::{LogLines, shortened};
use crate::monitor::{Monitor, SavedState};

/// Loads the state file of the previous daemon with the same `place`, the number that distinguishes the daemons of a
/// network namespace. Returns the state that still applies, with log messages.
pub(super) fn load_saved_state(
    args: &WatchArgs,
    (config, hosts): (&Config, &Hosts),
    drain_file: Option<DrainFile>,
    found: &Table,
    place: usize,
) -> io::Result<(SavedState, LogLines)> {
    let mut notes = Vec::new();
    let previous =
        if args.ipvs { state_file::load(&run_file(place, ".json")?) } else { Ok(DaemonState::default()) };
    let previous = previous.unwrap_or_else(|why| {
        notes.push((Level::Error, why.to_string()));
        DaemonState::default()
    });

    let mut saved_state = previous.saved_state;
    if !previous.config.is_empty() && previous.config != state_file::full_path(&args.config) {
        // The new configuration may be an experiment, so do not remove the services of the previous one.
        let others = saved_state.forget_others(config);
        let stays = others.iter().filter(|key| found.services.contains_key(key));
        let previous_path = &previous.config;
        let line = |key| {
            format!("{key}: stays in the table: it belongs to the previous configuration {previous_path}")
        };
        notes.extend(shortened(stays.map(line).collect()).map(|line| (Level::Warn, line)));
    }

    if args.stores_drains() && previous.config.is_empty() {
        saved_state.drains = drains_before_boot(config, hosts, &mut notes);
    }
    if let Some(file) = drain_file {
        saved_state.drains = file.replace(&saved_state.drains);
    } else {
        notes.extend(saved_state.drains.follow_names(hosts, config));
    }
    if args.announce.is_some() || args.by_vip || args.rules.is_some() {
        // All directors must have the same table, or the running table has the edits.
        saved_state.edits.clear();
        saved_state.service_edits.clear();
    }

    saved_state.zero_weights_are_temporary = args.by_vip || handover_may_zero_weights(config);
    saved_state.was_quiescent |= previous.checks.quiescent;
    saved_state.foreign =
        found.services.keys().filter(|key| !saved_state.owned.contains(key)).copied().collect();
    if *config.global.flush {
        saved_state.owned.extend(found.services.keys());
    }
    Ok((saved_state, notes))
}

/// Returns the stored drains of the configured servers. Any other server may have been replaced by now.
fn drains_before_boot(config: &Config, hosts: &Hosts, notes: &mut LogLines) -> DrainList {
    let mut stored = stored::load().unwrap_or_else(|why| {
        notes.push((
            Level::Error,
            format!("{why:#}; the drains from before the boot are lost, so repeat them"),
        ));
        DrainList::default()
    });
    notes.extend(stored.follow_names(hosts, config));
    // A rule that was skipped, perhaps for want of DNS, may have the server.
    let unknown = stored.unknown(config).filter(|_| config.left_out.is_empty());
    let drains = unknown.fold(stored.clone(), |drains, server| drains.without(server));
    let lines = drains.entries().map(|server| format!("{server} stays drained, as before the boot"));
    notes.extend(shortened(lines.collect()).map(|line| (Level::Info, line)));
    drains
}

/// The daemon's state file. Without `--ipvs`, there is none.
pub(super) struct StateFile {
    path: Option<PathBuf>,
    /// When to repeat a failed write.
    retry: Option<Time>,
    /// The copy of the drains that outlasts a reboot.
    pub stored_drains: Option<DrainStore>,
}

impl StateFile {
    pub(super) fn new(place: Option<usize>, args: &WatchArgs) -> io::Result<Self> {
        Ok(Self {
            path: place.map(|place| run_file(place, ".json")).transpose()?,
            retry: None,
            stored_drains: args.stores_drains().then(DrainStore::start).transpose()?,
        })
    }

    /// Returns when [`Self::save`] must be repeated.
    pub(super) fn deadline(&self) -> Option<Time> {
        self.retry
    }

    /// Returns true if the file must be created again. After a failure, that waits for the retry, because on a full disk
    /// each write deletes its temporary file.
    pub(super) fn is_missing(&self) -> bool {
        self.retry.is_none() && self.path.as_ref().is_some_and(|path| !path.exists())
    }

    /// Returns what the previous daemon has left outside the table.
    pub(super) fn host_changes(&self) -> HostChanges {
        self.path.as_deref().map(state_file::host_changes).unwrap_or_default()
    }

    /// Writes the file with this drain list. The error explains what a restart would lose.
    pub(super) fn write(
        &self,
        monitor: &Monitor,
        drains: &DrainList,
        args: &WatchArgs,
        host_changes: HostChanges,
    ) -> anyhow::Result<()> {
        let Some(path) = &self.path else { return Ok(()) };
        let state = with_options(SavedState { drains: drains.clone(), ..monitor.saved_state() }, args);
        state_file::save(path, state, host_changes).map_err(|e| {
            anyhow!(
                "{}: {e}; a restart would forget which services tcpcheck owns and which servers are drained",
                path.display()
            )
        })
    }

    pub(super) fn store_drains(&mut self, drains: &DrainList) {
        if let Some(store) = &mut self.stored_drains {
            store.save(drains);
        }
    }

    /// Writes the file and schedules a retry on failure. Only the first of consecutive errors is logged.
    pub(super) fn save(
        &mut self,
        monitor: &Monitor,
        args: &WatchArgs,
        host_changes: HostChanges,
        owner: &ServiceOwner,
        now: Time,
    ) {
        self.store_drains(monitor.drains());
        let written = self.write(monitor, monitor.drains(), args, host_changes);
        let failed = self.retry.take().is_some();
        match written.and_then(|()| record_claim(owner, monitor)) {
            Ok(()) if failed => log::info!("the state file can be written again"),
            Ok(()) => {}
            Err(why) => {
                if !failed {
                    log::error!("{why}");
                }
                self.retry = Some(now + RETRY_DELAY);
            }
        }
    }

    /// Saves an empty list of owned services after the table has been cleared, so that the next start removes none.
    pub(super) fn save_without_services(&self, monitor: &Monitor, args: &WatchArgs) {
        let Some(path) = &self.path else { return };
        let SavedState { drains, mut edits, .. } = monitor.saved_state();
        if !args.compatibility().manual_edits_outlast_table() {
            edits.clear();
        }

        let state = with_options(SavedState { drains, edits, ..SavedState::default() }, args);
        if let Err(e) = state_file::save(path, state, HostChanges::default()) {
            log::error!("{}: {e}", path.display());
        }
    }
}

/// Adds the daemon's options to the monitor's part of the state file.
fn with_options(saved_state: SavedState, args: &WatchArgs) -> DaemonState {
    DaemonState { saved_state, config: state_file::full_path(&args.config), checks: args.checks.clone() }
}

/// Records the owned services in the lock file, if /run was full when they were claimed.
fn record_claim(owner: &ServiceOwner, monitor: &Monitor) -> anyhow::Result<()> {
    if !owner.is_recorded() {
        owner.change(monitor.services.all_keys().collect())?;
    }
    ensure!(
        owner.is_recorded(),
        "{} is full; no other tcpcheck can start until there is space",
        run_dir::LVS.path().display()
    );
    Ok(())
}

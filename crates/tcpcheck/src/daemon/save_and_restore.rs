//! When the daemon saves its state, and which parts of the saved state apply after a restart. The format is in
//! `table::state_file`.

use std::io;

use log::Level;
use lvs_core::conf::Config;
use lvs_core::ipvs::table::Table;

use anyhow::{anyhow, ensure};
use lvs_core::sys::clock;
use lvs_core::sys::run_dir;
use lvs_core::time::Time;

use super::{Daemon, RETRY_DELAY};
use crate::config::run_file;
use crate::daemon::args::WatchArgs;
use crate::drain::drain_file::DrainFile;
use crate::drain::drain_list::DrainList;
use crate::log_lines::{LogLines, shortened};
use crate::monitor::SavedState;
use crate::table::backup_only::handover_may_zero_weights;
use crate::table::state_file::{self, DaemonState, HostChanges};

/// Loads the state file of the previous daemon with the same `place`, the number that distinguishes the daemons of a
/// network namespace. Returns the state that still applies, with log messages.
pub(super) fn load_saved_state(
    args: &WatchArgs,
    config: &Config,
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

    if let Some(file) = drain_file {
        saved_state.drains = file.replace(&saved_state.drains);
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

impl Daemon {
    /// Adds the daemon's options to the monitor's part of the state file.
    pub(super) fn state_with(&self, saved_state: SavedState) -> DaemonState {
        let config = state_file::full_path(&self.args.config);
        DaemonState { saved_state, config, checks: self.args.checks.clone() }
    }

    /// Writes the state file with this drain list. The error explains what a restart would lose.
    pub(super) fn write_state(&self, drains: &DrainList) -> anyhow::Result<()> {
        let Some(table) = &self.table else { return Ok(()) };
        let announced = self.announcer.as_ref().map(|a| a.interface.clone());
        let host_changes = HostChanges { announced, sync_id: self.sync.sync_id() };
        let state = self.state_with(SavedState { drains: drains.clone(), ..self.monitor.saved_state() });
        state_file::save(&table.state_file, state, host_changes).map_err(|e| {
            anyhow!(
                "{}: {e}; a restart would forget which services tcpcheck owns and which servers are drained",
                table.state_file.display()
            )
        })
    }

    /// Records the owned services in the lock file, if /run was full when they were claimed.
    fn record_claim(&self) -> anyhow::Result<()> {
        let Some(table) = self.table.as_ref().filter(|table| !table.owner.is_recorded()) else {
            return Ok(());
        };
        table.owner.change(self.monitor.all_keys().collect())?;
        ensure!(
            table.owner.is_recorded(),
            "{} is full; no other tcpcheck can start until there is space",
            run_dir::LVS.path().display()
        );
        Ok(())
    }

    /// Writes the state file and schedules a retry on failure. Only the first of consecutive errors is logged.
    pub(super) fn save_state(&mut self, now: Time) {
        let result = self.write_state(self.monitor.drains()).and_then(|()| self.record_claim());
        let failed = self.state_retry.take().is_some();
        match result {
            Ok(()) if failed => log::info!("the state file can be written again"),
            Ok(()) => {}
            Err(why) => {
                if !failed {
                    log::error!("{why}");
                }
                self.state_retry = Some(now + RETRY_DELAY);
            }
        }
    }

    /// Recreates deleted files in /run/lvs. Without the lock file, a second daemon could claim the same services.
    pub(super) fn restore_files(&mut self) {
        let Some(table) = &mut self.table else { return };
        if let Err(e) = table.owner.renew(self.monitor.all_keys().collect()) {
            log::error!("the daemon's lock file was deleted and cannot be recreated: {e}");
        }
        table.writer().sysctls.restore_files();
        if let Some(rules) = &mut self.rules {
            rules.restore_files();
        }
        if let Some(sharing) = &mut self.sharing {
            sharing.relays.listen();
        }
        let now = clock::now();
        // After a failure, wait for the scheduled retry. On a full disk each write deletes its temporary file, which leads here.
        if self.state_retry.is_none() && !table.state_file.exists() {
            self.save_state(now);
        }
        self.served.forget_missing(self.served_path(), now);
    }
}

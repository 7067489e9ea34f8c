//! Combines the rules file and the running table at a start or reload.
//!
//! Neither may merge what the file held before a save, because that would undo the saved edits without a report.

use std::collections::BTreeSet;
use std::io;
use std::path::{self, PathBuf};

use anyhow::{anyhow, bail, ensure};
use log::Level;
use lvs_core::conf::model::Target;
use lvs_core::conf::{Config, Parsed};
use lvs_core::desired;
use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::table::{ServiceKey, Table};
use lvs_core::rule::NoNames;
use lvs_core::sys::resolver::Hosts;
use lvs_core::table_file::TableFile;
use lvs_core::text::pluralize;
use lvs_protocol::candidates::{self, Kind};
use lvs_protocol::running_table::{Access, DaemonClaim, EmptyFile, RunningTable, Store};

use super::edits::EditSchedule;
use super::outside_edits::adopt_restored_weights;
use super::replica::{Replica, Superseded};
use super::withheld::WithheldServers;
use super::{Resolved, Rules, rules_file};
use crate::config::build_checks::ServerId;
use crate::error::UsageError;
use crate::log_lines::{LogLines, shortened};

/// The daemon's options that concern the running table.
pub(crate) struct Settings {
    /// The rules file, as it was given.
    pub file: String,
    /// False if the table must match that of other directors.
    pub is_editable: bool,
}

impl Settings {
    fn empty_table(&self) -> io::Result<RunningTable> {
        Ok(RunningTable::new(path::absolute(&self.file)?.display().to_string(), self.is_editable))
    }
}

/// The services on this host that tell which of a file's services belong to other programs.
#[derive(Default)]
pub(crate) struct HostServices {
    pub in_kernel: BTreeSet<ServiceKey>,
    pub of_other_daemons: BTreeSet<ServiceKey>,
}

/// A valid rules file that has been read for a reload, with the lock of the running table.
pub(crate) struct RulesReload {
    resolved: Resolved,
    store: Store,
    /// The running table as it was stored when the lock was taken, unless it was unreadable.
    stored: Option<RunningTable>,
    access: Access,
    /// True if the file may drop unsaved edits.
    is_forced: bool,
}

/// Loading the file would drop unsaved edits.
#[derive(Debug, thiserror::Error)]
#[error(
    "{file} has changed, and loading it would drop {}:\n{}\n\
     help: to keep the changes of both, run 'ipvsctl save' first; to drop these edits, add --force, as in: tcpcheck reload --force",
    pluralize(edits.len(), "unsaved edit"),
    shortened(edits.iter().map(Op::to_string).collect()).collect::<Vec<_>>().join("\n")
)]
struct UnsavedEdits {
    file: String,
    edits: Vec<Op>,
}

impl RulesReload {
    /// Reads the file, and waits for a running edit. Call it outside the event loop.
    pub(crate) fn read(mut store: Store, path: &str, is_forced: bool) -> anyhow::Result<Self> {
        // The file is read without the lock, which a blocked read would hold forever.
        loop {
            let before = store.read().unwrap_or_default();
            let resolved = rules_file::read_valid(path)?;
            let access = store.lock()?;
            let stored = store.read().unwrap_or_default();
            if before.zip(stored.as_ref()).is_none_or(|(before, stored)| stored.has_same_save_as(&before)) {
                return Ok(Self { resolved, store, stored, access, is_forced });
            }
        }
    }

    /// Returns the table of the file.
    pub(crate) fn table(&self) -> &Table {
        &self.resolved.file.table
    }

    /// Returns the access under which the edits before the reload are applied.
    pub(crate) fn access(&self) -> &Access {
        &self.access
    }

    /// Returns true if ipvsctl has stopped waiting for the lock, and has saved the table after the file was read.
    fn is_stale(&self, current: &RunningTable) -> bool {
        self.store.is_outdated()
            && self.stored.as_ref().is_some_and(|stored| !current.has_same_save_as(stored))
    }
}

impl Rules {
    /// Returns the state and configuration to start with, and messages for the log. It stores nothing yet.
    pub(crate) fn start(
        store: Store,
        claim: DaemonClaim,
        settings: Settings,
        host: &HostServices,
        read_kernel: impl FnOnce() -> Table,
    ) -> anyhow::Result<(Self, Parsed, LogLines)> {
        let access = store.lock()?;
        let mut notes = describe_access(&access);
        // Without the previous daemon's file, the kernel's table shows which servers were down.
        let withheld = WithheldServers::new(store.read_withheld().unwrap_or_default());
        let mut replica = Replica::new(store, claim, settings.empty_table()?);
        if let Err(e) = replica.refresh() {
            notes.push((Level::Error, format!("{e}; unsaved edits of the table are lost")));
        }
        let mut table = replica.running().table();
        let has_zero =
            table.services.values().flat_map(|entry| entry.servers.values()).any(|s| s.weight == 0);
        if has_zero && settings.is_editable && adopt_restored_weights(&mut table, &read_kernel()) {
            replica.change().detect_save(&NoNames);
            replica.change().set_table(&table);
        }
        drop(table);

        let file = merge_at_start(replica.change(), &settings.file, host, &mut notes)?;
        let mut rules = Self {
            settings,
            replica,
            withheld,
            schedule: EditSchedule::default(),
            timeouts: file.timeouts,
            start_access: Some(access),
            skipped_services: Vec::new(),
        };
        let parsed = rules.config(file);
        for left_out in &parsed.config.left_out {
            if let Some((Target::Addr(vip), protocol)) = left_out.service {
                rules.skipped_services.push(ServiceKey::Addr { protocol, vip });
            }
        }
        Ok((rules, parsed, notes))
    }

    /// Sets the control socket through which ipvsctl announces its edits.
    pub(crate) fn set_socket(&mut self, socket: PathBuf) {
        self.replica.change().socket = socket;
    }

    /// Stores the running table, and lets ipvsctl edit it. Returns false if an edit has overtaken the start, in which case the
    /// caller must reload, because the stored table lacks the file's changes.
    #[must_use]
    pub(crate) fn finish_start(&mut self) -> bool {
        self.start_access.take().is_none_or(|access| self.replica.write_changes(&access).is_ok())
    }

    /// Loads the file, and returns the new configuration and messages for the admin. The caller has applied the stored edits.
    /// `claim` takes ownership of the new services. After an error, the running table is unchanged.
    pub(crate) fn reload(
        &mut self,
        reload: &mut RulesReload,
        host: &HostServices,
        claim: impl FnOnce(Table) -> anyhow::Result<()>,
    ) -> anyhow::Result<(Parsed, LogLines)> {
        ensure!(!reload.is_stale(self.running()), Superseded);
        let Resolved { mut file, hosts, .. } = std::mem::take(&mut reload.resolved);
        let mut running = self.running().clone();
        running.follow_hosts(&file.table, &hosts);
        let mut notes = describe_access(&reload.access);
        let (lines, dropped) = merge(&mut running, &mut file, host)?;
        if !dropped.is_empty() && !reload.is_forced && self.settings.is_editable {
            bail!(UnsavedEdits { file: running.file, edits: dropped });
        }
        notes.extend(lines);
        claim(running.table())?;
        self.replica.replace(running, &reload.access)?;
        self.timeouts = file.timeouts;
        self.schedule.cancel_restore();
        self.skipped_services.clear();
        Ok((self.config(file), notes))
    }
}

/// Merges the file and returns it. An unusable file is an error only if there is no running table to continue with.
fn merge_at_start(
    running: &mut RunningTable,
    path: &str,
    host: &HostServices,
    notes: &mut LogLines,
) -> anyhow::Result<TableFile> {
    running.undo_clear();
    let merged = Resolved::read(path).and_then(|Resolved { mut file, hosts, .. }| {
        running.follow_hosts(&file.table, &hosts);
        notes.extend(merge(running, &mut file, host)?.0);
        Ok(file)
    });
    match merged {
        Ok(file) => Ok(file),
        // After any other status than that of a usage error, systemd starts the daemon again. If it ran without a service
        // instead, `vrrpd --follow-checks` would see no failure, and could take the VIP.
        Err(why) if running.rules().is_empty() && why.is::<rules_file::Unresolved>() => Err(why),
        Err(why) if running.rules().is_empty() => Err(UsageError(why.to_string()).into()),
        Err(why) => {
            notes.push((Level::Error, format!("continuing with the running table: {why}")));
            notes.extend(describe_merge(running, &[]));
            Ok(TableFile::default())
        }
    }
}

/// Merges the file without the services of other daemons, which a save includes. Returns messages for the admin, and the
/// edits that are dropped.
fn merge(
    running: &mut RunningTable,
    file: &mut TableFile,
    host: &HostServices,
) -> Result<(LogLines, Vec<Op>), EmptyFile> {
    let services = &mut file.table.services;
    let mut omitted: Vec<_> =
        services.keys().copied().filter(|key| host.of_other_daemons.contains(key)).collect();
    // The owner of all these services, or of one that is running, may be this daemon's predecessor. The claim waits for it.
    if omitted.len() == services.len() {
        omitted.clear();
    } else if !omitted.is_empty() {
        let table = running.table();
        omitted.retain(|key| !table.services.contains_key(key));
    }
    let mut lines = Vec::new();
    for key in omitted {
        services.remove(&key);
        lines.push(format!(
            "{key} is not loaded, because another tcpcheck manages it; delete it from {}",
            running.file
        ));
    }
    let mut notes: LogLines = shortened(lines).map(|line| (Level::Warn, line)).collect();
    let dropped = running.merge(file, &host.in_kernel)?;
    notes.extend(describe_merge(running, &dropped));
    Ok((notes, dropped))
}

fn describe_access(access: &Access) -> LogLines {
    match access {
        Access::Locked(_) => Vec::new(),
        Access::WithoutLock => {
            vec![(Level::Warn, "not waiting any longer for an ipvsctl that is editing the table".to_owned())]
        }
    }
}

fn describe_merge(running: &RunningTable, dropped: &[Op]) -> LogLines {
    let file = &running.file;
    let lines = dropped.iter().map(|op| format!("{file} has changed, so an unsaved edit is dropped: {op}"));
    let mut notes: LogLines = shortened(lines.collect()).map(|line| (Level::Warn, line)).collect();
    let kept = running.unsaved_edits().len();
    if kept > 0 {
        let kept = pluralize(kept, "unsaved change");
        notes.push((Level::Warn, format!("keeping {kept}; to undo: ipvsctl apply --prune {file}")));
    }
    notes
}

/// The effect of loading the rules file.
pub(crate) struct Preview {
    pub parsed: Parsed,
    /// The addresses that the host names would have.
    pub hosts: Hosts,
    /// True if the running table would change.
    pub has_changed: bool,
    pub dropped_edits: Vec<Op>,
    /// The edits that a reload would keep.
    pub kept_edits: Vec<Op>,
}

/// Returns the effect of a start, without claiming or changing the running table.
pub(crate) fn preview(settings: &Settings, host: &HostServices) -> anyhow::Result<Preview> {
    preview_merge(Resolved::read(&settings.file)?, settings, host)
}

/// Like [`preview`] for a reload, which fails on any bad rule.
pub(crate) fn preview_reload(settings: &Settings, host: &HostServices) -> anyhow::Result<Preview> {
    preview_merge(rules_file::read_valid(&settings.file)?, settings, host)
}

fn preview_merge(resolved: Resolved, settings: &Settings, host: &HostServices) -> anyhow::Result<Preview> {
    let Resolved { mut file, hosts, .. } = resolved;
    let mut running = settings.empty_table()?;
    if let Some(stored) = Store::read_existing()? {
        running.take_rules_of(stored);
    }
    let old_rules = running.rules().to_owned();
    running.follow_hosts(&file.table, &hosts);

    let before = running.clone();
    merge(&mut running, &mut file, host).map_err(|empty| match Kind::Rules.substitute() {
        Some(path) => {
            anyhow!("{path} has no rules; if another command wrote it, see whether that has failed")
        }
        None => empty.into(),
    })?;

    let kept_edits = running.unsaved_edits();
    if candidates::restores_table() {
        running.drop_unsaved_edits();
    }

    file.table = running.table();
    let (has_changed, dropped_edits) = (running.rules() != old_rules, before.edits_missing_from(&file.table));
    Ok(Preview { parsed: file.into_config(&settings.file), hosts, has_changed, dropped_edits, kept_edits })
}

/// Returns the real servers of `config` that a start would take to have failed.
pub(crate) fn preview_failed_servers(config: &Config) -> BTreeSet<ServerId> {
    let Ok(Some(store)) = Store::existing() else { return BTreeSet::new() };
    WithheldServers::new(store.read_withheld().unwrap_or_default()).failed_servers(config)
}

/// Deletes the running table if a daemon without `--rules` takes over one of its services.
pub(crate) fn discard_for(config: &Config) -> io::Result<()> {
    let Some(mut store) = Store::existing()? else { return Ok(()) };
    let Some(running) = store.read()? else { return Ok(()) };
    let services = running.table().services;
    let is_superseded =
        services.is_empty() || desired::keys(config).concat().iter().any(|k| services.contains_key(k));
    if is_superseded && store.discard()? {
        log::warn!("started without --rules: discarding the running table of {}", running.file);
    }
    Ok(())
}

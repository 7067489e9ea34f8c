//! With `--rules`: applies the edits that ipvsctl has stored, and stores those that other programs have made.

use std::time::Duration;

use lvs_core::conf::schema::Tool;
use lvs_core::ipvs::plan::{Op, step};
use lvs_core::ipvs::table::{Server, Table};
use lvs_core::rule::NoNames;
use lvs_core::runtime::loaded_config::LoadedConfig;
use lvs_core::sys::clock;
use lvs_core::table_file::TableFile;
use lvs_core::time::Time;
use lvs_protocol::running_table::{SharedFile, rule_text};

use super::Daemon;
use crate::rules::merge::{edits_missing_from, undo_clear};
use crate::table::KernelTable;
use crate::table::backup_only::host_allows_dual_role;

/// The minimum time for which the edits of a script are collected before they are applied together.
const EDIT_DELAY: Duration = Duration::from_millis(50);
/// With a large table, edits are collected for this many times as long as it takes to apply them.
const EDIT_DELAY_FACTOR: u32 = 4;

impl Daemon {
    /// Returns when [`Self::follow_edits`] should run next.
    pub(super) fn edits_due(&self) -> Option<Time> {
        self.rules.as_ref().and_then(|rules| rules.edits_due.or(rules.restore_due))
    }

    /// Schedules the edits of ipvsctl if it has made any.
    pub(super) fn schedule_edits(&mut self, now: Time) {
        if let Some(rules) = self.rules.as_mut().filter(|rules| rules.store.is_outdated()) {
            rules.edits_due.get_or_insert(now + EDIT_DELAY.max(rules.apply_time * EDIT_DELAY_FACTOR));
        }
    }

    /// Adopts the edits of other programs at once, unless those of ipvsctl are still to be applied.
    pub(super) fn sync_rules(&mut self, now: Time) {
        let Some(rules) = &self.rules else { return };
        if !rules.store.running.is_editable || rules.store.is_outdated() {
            return;
        }
        self.resync_rules(now);
        if self.table.as_ref().is_some_and(KernelTable::is_decision_deferred)
            && !host_allows_dual_role(self.config())
        {
            self.resync_rules(now);
        }
    }

    /// Applies the edits of ipvsctl, or tries again soon if another one is in progress.
    pub(super) fn follow_edits(&mut self, now: Time) {
        let Some(rules) = &mut self.rules else { return };
        let lock = SharedFile::EditLock.lock(Duration::ZERO);
        if matches!(lock, Ok(None)) {
            rules.edits_due = Some(now + EDIT_DELAY);
            return;
        }
        self.follow_edits_locked(now);
    }

    /// Like [`Self::follow_edits`], for a caller that holds the edit lock.
    pub(super) fn follow_edits_locked(&mut self, now: Time) {
        let (Some(rules), Some(kernel)) = (&mut self.rules, &self.table) else { return };
        rules.edits_due = None;
        let is_restore_due = rules.restore_due.is_some_and(|due| due <= now);
        if !rules.store.is_outdated() && !is_restore_due {
            return;
        }
        if let Err(e) = rules.store.refresh() {
            log::error!("{e}; replacing it with the last known table");
        }
        let running = &mut rules.store.running;
        if is_restore_due && running.cleared.is_some() {
            log::warn!(
                "the table was cleared and has stayed empty: restoring it; 'ipvsctl -D' deletes a service"
            );
            undo_clear(running);
        }
        let restore_due = rules.restore_due.unwrap_or(now + kernel.interval);
        rules.restore_due = running.cleared.is_some().then_some(restore_due);
        // `-C` and `-R` may have brought in the services of another tcpcheck.
        let (mut table, others) = (running.table(), kernel.owner.services_of_others());
        table.services.retain(|key, _| !others.contains(key));
        running.rules = rule_text(&table);
        self.apply_edits(now);
    }

    /// Runs a resync, unless ipvsctl is changing the kernel's table.
    pub(super) fn resync_rules(&mut self, now: Time) {
        let lock = SharedFile::EditLock.lock(Duration::ZERO);
        if let (Ok(None), Some(table)) = (&lock, &mut self.table) {
            table.next_resync = now + EDIT_DELAY;
            return;
        }
        self.follow_edits_locked(now);
        self.apply_changes(now);
        let before = self.rules.as_ref().map(|rules| rules.store.running.rules.clone());
        self.resync(now);
        let Some(rules) = &mut self.rules else { return };
        rules.withheld.update(&self.monitor, now);
        if before.as_ref() != Some(&rules.store.running.rules) {
            self.apply_edits(now);
        } else if rules.store.running.detect_save(&NoNames) {
            rules.store.write();
        } else {
            rules.store.retry_write();
        }
    }

    /// Enters the edits that a resync found into the running table. Returns `want` with them, so that they are not reverted.
    pub(super) fn adopt_into_rules(&mut self, changes: &[Op], want: &Table) -> Option<Table> {
        let may_be_handover = host_allows_dual_role(self.config());
        let store = &mut self.rules.as_mut()?.store;
        if !store.running.is_editable || store.is_outdated() {
            return None;
        }
        store.running.detect_save(&NoNames);
        let (mut table, mut want) = (store.running.table(), want.clone());
        for op in changes {
            let is_handover_weight =
                may_be_handover && matches!(op, Op::EditServer(.., Server { weight: 0, .. }));
            if !is_handover_weight && step(&mut table, op) {
                step(&mut want, op);
            }
        }
        let before = std::mem::replace(&mut store.running.rules, rule_text(&table));
        (before != store.running.rules).then_some(want)
    }

    fn apply_edits(&mut self, now: Time) {
        if let Err(why) = self.apply_running_table(TableFile::default(), None, now) {
            log::error!("the edited table cannot be applied: {why}");
        }
        if let Some(rules) = &mut self.rules {
            rules.apply_time = clock::now() - now;
        }
    }

    /// Returns the number of edits that the rules file lacks. A file to which the table was saved needs no reload, so it
    /// counts as loaded from now on.
    pub(super) fn compare_with_rules_file(&mut self) -> Option<usize> {
        let running = &self.rules.as_ref()?.store.running;
        let loaded = LoadedConfig::read(running.file.as_ref(), Tool::Tcpcheck);
        let in_file = running.rules_in_file(&NoNames);
        if in_file.as_ref().is_some_and(|rules| *rules == running.rules || *rules == running.saved) {
            self.loaded_config = Some(loaded);
        }
        Some(edits_missing_from(running, in_file.as_ref().unwrap_or(&running.saved)).len())
    }
}

//! Takes the edits that ipvsctl has stored, and stores those that other programs have made in the kernel.

use std::collections::BTreeSet;
use std::time::Duration;

use lvs_core::conf::Parsed;
use lvs_core::ipvs::plan::step;
use lvs_core::ipvs::table::{ServiceKey, Table};
use lvs_core::rule::NoNames;
use lvs_core::table_file::TableFile;
use lvs_core::time::Time;
use lvs_protocol::running_table::{Access, Save};

use super::Rules;
use super::outside_edits::{OutsideEdits, may_come_from_ipvsctl};

/// The minimum time for which the edits of a script are collected before they are applied together. It is also the time after
/// which the daemon tries again to get the lock.
const EDIT_DELAY: Duration = Duration::from_millis(50);
/// With a large table, edits are collected for this many times as long as it takes to apply them.
const EDIT_DELAY_FACTOR: u32 = 4;

/// When the daemon must look at the running table next.
#[derive(Default)]
pub(super) struct EditSchedule {
    /// When to apply the edits that ipvsctl has stored.
    edits_due: Option<Time>,
    /// When to undo a `-C` that nothing has followed.
    restore_due: Option<Time>,
    /// How long it took to apply the previous edits.
    apply_time: Duration,
}

impl EditSchedule {
    pub(super) fn cancel_restore(&mut self) {
        self.restore_due = None;
    }
}

impl Rules {
    /// Returns when [`Self::take_stored_edits`] should run next.
    pub(crate) fn edits_due(&self) -> Option<Time> {
        self.schedule.edits_due.or(self.schedule.restore_due)
    }

    /// Schedules the edits of ipvsctl if it has made any.
    pub(crate) fn schedule_stored_edits(&mut self, now: Time) {
        if self.replica.is_outdated() {
            let delay = EDIT_DELAY.max(self.schedule.apply_time * EDIT_DELAY_FACTOR);
            self.schedule.edits_due.get_or_insert(now + delay);
        }
    }

    /// Records how long it took to apply a configuration that was returned for edits.
    pub(crate) fn record_apply_time(&mut self, time: Duration) {
        self.schedule.apply_time = time;
    }

    /// Returns exclusive access. If an edit is in progress, the error is the time at which to try again.
    pub(crate) fn try_lock(&mut self, now: Time) -> Result<Access, Time> {
        let Some(access) = self.replica.try_lock() else {
            self.schedule.edits_due = Some(now + EDIT_DELAY);
            return Err(now + EDIT_DELAY);
        };
        Ok(access)
    }

    /// Returns true if ipvsctl has stored edits, or a cleared table must be restored.
    pub(crate) fn has_stored_edits(&self, now: Time) -> bool {
        self.replica.is_outdated() || self.schedule.restore_due.is_some_and(|due| due <= now)
    }

    /// Makes the stored edits due now. Returns false if there are none.
    pub(crate) fn hurry_stored_edits(&mut self, now: Time) -> bool {
        let has_edits = self.has_stored_edits(now);
        if has_edits {
            self.schedule.edits_due = Some(now);
        }
        has_edits
    }

    /// Records that nothing waits to be applied.
    pub(crate) fn cancel_stored_edits(&mut self) {
        self.schedule.edits_due = None;
    }

    /// Reads the edits of ipvsctl, and adds the `outside` ones that the kernel shows beside them. Returns the new
    /// configuration.
    ///
    /// A table that has stayed empty for `restore_delay` since a `-C` is restored. `services_of_others` are those of other daemons.
    pub(crate) fn take_stored_edits(
        &mut self,
        access: &Access,
        outside: OutsideEdits<'_>,
        (restore_delay, services_of_others): (Duration, BTreeSet<ServiceKey>),
        now: Time,
    ) -> Option<Parsed> {
        let is_restore_due = self.schedule.restore_due.is_some_and(|due| due <= now);
        if let Err(e) = self.replica.refresh() {
            log::error!("{e}; replacing it with the last known table");
        }
        let running = self.replica.change();
        if is_restore_due && running.is_cleared() {
            log::warn!(
                "the table was cleared and has stayed empty: restoring it; 'ipvsctl -D' deletes a service"
            );
            running.undo_clear();
        }
        let restore_due = self.schedule.restore_due.unwrap_or(now + restore_delay);
        self.schedule.restore_due = running.is_cleared().then_some(restore_due);

        // `-C` and `-R` may have brought in the services of another tcpcheck.
        let mut table = running.table();
        table.services.retain(|key, _| !services_of_others.contains(key));
        let is_withheld = |key: &_, server| self.withheld.has_just_withheld(key, server, now);
        let outside = outside.without(|op| may_come_from_ipvsctl(op, &table, is_withheld));
        self.enter(outside, &mut table);
        self.replica.change().set_table(&table);
        self.store_changes(access, now).then(|| self.config(TableFile::default()))
    }

    /// Returns true if changes in the kernel's table can be entered into the running table now.
    pub(crate) fn accepts_outside_edits(&self) -> bool {
        self.settings.is_editable && !self.replica.is_outdated()
    }

    /// Enters the edits of other programs into the running table, and stores it. Returns the new configuration if it has changed.
    pub(crate) fn adopt(&mut self, access: &Access, outside: OutsideEdits<'_>, now: Time) -> Option<Parsed> {
        let mut has_adopted = false;
        if !outside.edits.is_empty() && self.accepts_outside_edits() {
            let mut table = self.running().table();
            has_adopted = self.enter(outside, &mut table) && self.replica.change().set_table(&table);
        }
        (self.store_changes(access, now) && has_adopted).then(|| self.config(TableFile::default()))
    }

    /// Applies the edits of other programs to a copy of the running table. Returns false if there are none.
    fn enter(&mut self, outside: OutsideEdits<'_>, table: &mut Table) -> bool {
        let ops = outside.for_running_table(table);
        if ops.is_empty() || !self.settings.is_editable {
            return false;
        }

        // After the edit, the file would no longer be recognized as a save. This is rare enough to read it here.
        self.replica.change().detect_save(&NoNames);
        for op in &ops {
            step(table, op);
        }
        true
    }

    /// Records a save that a comparison with the file has found. If ipvsctl is editing the table, it finds the save itself.
    pub(crate) fn record_save(&mut self, save: Save, now: Time) {
        let Some(access) = self.replica.try_lock().filter(|_| !self.replica.is_outdated()) else { return };
        self.replica.change().record_save(save);
        self.store_changes(&access, now);
    }

    /// Returns false if ipvsctl has stored a newer table, which is then scheduled in place of this one.
    fn store_changes(&mut self, access: &Access, now: Time) -> bool {
        let is_current = self.replica.write_changes(access).is_ok();
        if !is_current {
            self.schedule_stored_edits(now);
        }
        is_current
    }
}

//! Takes the edits that ipvsctl has stored, and stores those that other programs have made in the kernel.

use std::collections::BTreeSet;
use std::time::Duration;

use lvs_core::conf::Parsed;
use lvs_core::ipvs::plan::{Op, step};
use lvs_core::ipvs::table::{Server, ServiceKey, Table};
use lvs_core::rule::NoNames;
use lvs_core::table_file::TableFile;
use lvs_core::time::Time;
use lvs_protocol::running_table::{Access, Save};

use super::Rules;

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
    /// True if a resync has adopted edits that the monitor does not have yet.
    has_adopted: bool,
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

    /// Reads the edits of ipvsctl, and returns the new configuration if there are any. A table that has stayed empty for
    /// `restore_delay` since a `-C` is restored. `services_of_others` returns the services that other daemons own.
    pub(crate) fn take_stored_edits(
        &mut self,
        access: &Access,
        restore_delay: Duration,
        services_of_others: impl FnOnce() -> BTreeSet<ServiceKey>,
        now: Time,
    ) -> Option<Parsed> {
        self.schedule.edits_due = None;
        let is_restore_due = self.schedule.restore_due.is_some_and(|due| due <= now);
        if !self.replica.is_outdated() && !is_restore_due {
            return None;
        }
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
        let (mut table, others) = (running.table(), services_of_others());
        table.services.retain(|key, _| !others.contains(key));
        running.set_table(&table);
        self.store_changes(access, now).then(|| self.config(TableFile::default()))
    }

    /// Returns true if changes in the kernel's table can be entered into the running table now.
    pub(crate) fn accepts_outside_edits(&self) -> bool {
        self.settings.is_editable && !self.replica.is_outdated()
    }

    /// Enters the edits that a resync found into the running table. Returns `want` with them, so that they are not reverted.
    /// With `may_be_handover`, a weight of 0 is no edit.
    pub(crate) fn adopt_outside_edits(
        &mut self,
        edits: &[Op],
        want: &Table,
        may_be_handover: bool,
    ) -> Option<Table> {
        if !self.accepts_outside_edits() {
            return None;
        }
        // After the edit, the file would no longer be recognized as a save. This is rare enough to read it here.
        self.replica.change().detect_save(&NoNames);
        let (mut table, mut want) = (self.running().table(), want.clone());
        for op in edits {
            let Some(edit) = as_edit_of(&table, op, &want, may_be_handover) else { continue };
            if step(&mut table, &edit) {
                step(&mut want, op);
            }
        }
        self.schedule.has_adopted = self.replica.change().set_table(&table);
        self.schedule.has_adopted.then_some(want)
    }

    /// Stores what has changed during a resync. Returns the new configuration if the resync has adopted edits.
    pub(crate) fn finish_resync(&mut self, access: &Access, now: Time) -> Option<Parsed> {
        let has_adopted = std::mem::take(&mut self.schedule.has_adopted);
        (self.store_changes(access, now) && has_adopted).then(|| self.config(TableFile::default()))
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

/// Returns the edit of the `running` table that a change in the kernel stands for, if any.
fn as_edit_of(running: &Table, op: &Op, want: &Table, may_be_handover: bool) -> Option<Op> {
    let (Op::AddServer(key, endpoint, server) | Op::EditServer(key, endpoint, server)) = *op else {
        return Some(op.clone());
    };
    let weight_in = |table: &Table| Some(table.services.get(&key)?.servers.get(&endpoint)?.weight);

    if matches!(op, Op::AddServer(..)) {
        // The running table has the server already if only its checks or a drain had removed it.
        let is_known = weight_in(running).is_some();
        return Some(if is_known { Op::EditServer(key, endpoint, server) } else { op.clone() });
    }
    if weight_in(want) == Some(server.weight) {
        // Only other settings have changed. The weight in the kernel may be that of a drain or a slow start.
        return Some(Op::EditServer(key, endpoint, Server { weight: weight_in(running)?, ..server }));
    }
    (server.weight > 0 || !may_be_handover).then(|| op.clone())
}

//! The first step of a cycle: adopts the edits of ipvsctl and of other programs, which the write would otherwise undo.
//!
//! With `--rules`, they enter the running table. Otherwise, the monitor keeps them as manual edits.

use lvs_core::conf::{Config, Parsed};
use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::table::Server;
use lvs_core::time::Time;
use lvs_protocol::running_table::Access;

use super::Daemon;
use crate::kernel::backup_only::{handover_may_zero_weights, host_allows_dual_role};
use crate::kernel::competitors::competitors;
use crate::log_lines::shortened;
use crate::monitor::Monitor;
use crate::monitor::service::manual_edits::detect::Edit;
use crate::monitor::service::manual_edits::edit::{EditEffect, may_be_kept};
use crate::rules::{OutsideEdits, Trust};

impl Daemon {
    /// Reads as much of the table as is due, and adopts its edits. Returns the lock of the running table if it was needed.
    pub(super) fn adopt(&mut self, now: Time) -> Option<Access> {
        let kernel = self.kernel.as_mut()?;
        let is_resync_due = kernel.resync.deadline() <= now;
        if is_resync_due && self.announcement.is_some() {
            // The resync also announces the VIPs again that could not be added before.
            kernel.resync.require_by(now);
        }

        let Some(rules) = &mut self.rules else {
            if is_resync_due {
                let edits = kernel.resync(|| host_allows_dual_role(self.monitor.config()), now);
                self.adopt_manual_edits(&edits);
            }
            return None;
        };
        if !is_resync_due && rules.edits_due().is_none_or(|due| now < due) {
            return self.adopt_before_write(now);
        }

        // ipvsctl may be changing the kernel's table.
        let access =
            rules.try_lock(now).inspect_err(|retry| kernel.resync.postpone_if_due(*retry, now)).ok()?;
        self.adopt_all(&access, now);
        Some(access)
    }

    /// With `--rules`: adopts the stored edits of ipvsctl, or else runs the resync if that is due.
    pub(super) fn adopt_all(&mut self, access: &Access, now: Time) {
        let (Some(rules), Some(kernel)) = (&mut self.rules, &mut self.kernel) else { return };
        let trust = &|| trust(self.monitor.config());
        let parsed = if rules.has_stored_edits(now) {
            let outside = OutsideEdits { edits: kernel.read_after_edit(now), trust };
            rules.take_stored_edits(
                access,
                outside,
                (kernel.resync.interval(), kernel.owner.services_of_others()),
                now,
            )
        } else if kernel.resync.deadline() <= now {
            // The table may have been saved through a pipe.
            if rules.running().has_unsaved_edits() {
                self.rules_file.start(rules, &self.checks.engine, now);
            }
            rules.publish_withheld(&self.monitor, now);
            let edits = kernel.resync(|| host_allows_dual_role(self.monitor.config()), now);
            rules.adopt(access, OutsideEdits { edits, trust }, now)
        } else {
            None
        };

        rules.cancel_stored_edits();
        rules.schedule_stored_edits(now);
        self.use_running_table(parsed, now);
    }

    /// Adopts the edits in the services that are about to be written. No resync would see them afterwards.
    fn adopt_before_write(&mut self, now: Time) -> Option<Access> {
        let (rules, kernel) = (self.rules.as_mut()?, self.kernel.as_mut()?);
        let mut keys =
            self.monitor.services.changing_keys().chain(self.planner.expiring(now)).copied().peekable();
        if keys.peek().is_none() || !rules.accepts_outside_edits() {
            return None;
        }
        let (found, edits) = kernel.read_services(keys.collect());
        if edits.is_empty() {
            return None;
        }

        // If ipvsctl holds the lock, the edits may be its own.
        let access = rules.try_lock(now).ok()?;
        let parsed =
            rules.adopt(&access, OutsideEdits { edits, trust: &|| trust(self.monitor.config()) }, now)?;
        kernel.accept(found, now);
        self.use_running_table(Some(parsed), now);
        Some(access)
    }

    fn use_running_table(&mut self, parsed: Option<Parsed>, now: Time) {
        if let Some(Err(why)) = parsed.map(|parsed| self.configure_from_rules(parsed, None, now)) {
            log::error!("the edited table cannot be applied: {why}");
        }
    }

    /// Applies the edits that ipvsctl has stored now, if there are any.
    pub(super) fn apply_stored_edits(&mut self, now: Time) {
        if self.rules.as_mut().is_some_and(|rules| rules.hurry_stored_edits(now)) {
            self.cycle(now);
        }
    }

    /// Adopts the edits of other programs without waiting for the next resync, unless those of ipvsctl are still to be applied.
    pub(super) fn adopt_outside_edits_now(&mut self, now: Time) {
        if let (Some(rules), Some(kernel)) = (&self.rules, &mut self.kernel) {
            if rules.accepts_outside_edits() {
                kernel.resync.require_by(now);
                self.cycle(now);
            }
        }
    }

    /// Stores the edits that no resync has seen at a stop, because the next daemon would undo them. The kernel stays as it is.
    pub(super) fn store_outside_edits(&mut self, now: Time) {
        let Some(kernel) = &mut self.kernel else { return };
        let access = self.rules.as_mut().and_then(|rules| rules.try_lock(now).ok());
        let (_, edits) = kernel.read_services(self.monitor.services.all_keys().collect());
        if edits.is_empty() {
            return;
        }

        match (&mut self.rules, access) {
            (Some(rules), Some(access)) => {
                rules.adopt(&access, OutsideEdits { edits, trust: &|| trust(self.monitor.config()) }, now);
            }
            // The edits may be those of the ipvsctl that holds the lock.
            (Some(_), None) => {}
            (None, _) => {
                self.adopt_manual_edits(&edits);
                self.save_state(now);
            }
        }
    }

    fn adopt_manual_edits(&mut self, edits: &[Edit]) {
        if !edits.is_empty() && !self.source.args.must_match_other_directors() && competitors().is_none() {
            record_manual_edits(&mut self.monitor, edits);
        }
    }

    /// Handles an edit that `ipvsctl` reports. Returns a note on its effect, which may be empty.
    pub(super) fn handle_reported_edit(&mut self, op: &Op, now: Time) -> String {
        let shares = self.source.args.must_match_other_directors();
        if let Some(rules) = self.rules.as_ref().filter(|_| !shares) {
            return rules.note_on(op);
        }

        let Some(kernel) = &mut self.kernel else { return String::new() };
        let is_ours = |key: &_| self.monitor.services.all_keys().any(|own| own == *key);
        let is_reverted = match op {
            Op::Flush => self.monitor.services.all_keys().next().is_some(),
            Op::DelService(key) => is_ours(key),
            _ => shares && may_be_kept(op) && op.service().is_some_and(is_ours),
        };
        if is_reverted {
            // Give a script that recreates the services a full resync interval.
            kernel.record_cleared(op, now);
            let (soon, file) = (kernel.resync.interval().as_secs_f64(), &self.source.args.config);
            return format!(
                "the configured state comes back within {soon} s: edit {file} and run 'lvs-apply' \
                 (or the untested 'tcpcheck reload'), or stop tcpcheck first"
            );
        }

        if !may_be_kept(op) {
            return String::new();
        }
        kernel.note(op, now);
        let effect = self.monitor.services.record_manual_edit(op);
        effect.iter().for_each(|effect| log::info!("{}", log_line(op, *effect)));
        self.cycle(now);
        effect
            .filter(|effect| *effect != EditEffect::AsConfigured)
            .map(|effect| effect.to_string())
            .unwrap_or_default()
    }
}

fn trust(config: &Config) -> Trust {
    if competitors().is_some() {
        Trust::None
    } else if host_allows_dual_role(config) {
        Trust::AllButWeight0
    } else {
        Trust::All
    }
}

fn record_manual_edits(monitor: &mut Monitor, edits: &[Edit]) {
    // vrrpd may have set weights to 0 for a handover and crashed before restoring them.
    let may_be_handover = handover_may_zero_weights(monitor.config());
    let is_handover_weight =
        |op: &&Op| may_be_handover && matches!(op, Op::EditServer(.., Server { weight: 0, .. }));
    let kept = edits.iter().map(|edit| &edit.op).filter(|op| !is_handover_weight(op));
    let lines = kept.filter_map(|op| Some(log_line(op, monitor.services.record_manual_edit(op)?))).collect();
    shortened(lines).for_each(|line| log::info!("{line}"));
}

fn log_line(op: &Op, effect: EditEffect) -> String {
    format!("changed by hand: {op}: {effect}")
}

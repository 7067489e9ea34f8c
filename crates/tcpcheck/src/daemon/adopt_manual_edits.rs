//! Adopts manual edits of the IPVS table. `ipvsctl` reports its edits immediately, and the next resync finds all others.

use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::table::{Server, Table};
use lvs_core::sys::clock;

use crate::daemon::Daemon;
use crate::log_lines::shortened;
use crate::monitor::service::manual_edits::edit::{EditEffect, may_be_kept};
use crate::table::backup_only::handover_may_zero_weights;

impl Daemon {
    /// Adopts the edits that a resync found. Returns the new desired table, or `None` if all edits must be reverted.
    pub(crate) fn adopt_manual_edits(&mut self, changes: &[Op]) -> Option<Table> {
        if self.must_match_other_directors() {
            return None;
        }
        // vrrpd may have set weights to 0 for a handover and crashed before restoring them.
        let may_be_handover = handover_may_zero_weights(self.monitor.config());
        let is_handover_weight =
            |op: &&Op| may_be_handover && matches!(op, Op::EditServer(.., Server { weight: 0, .. }));
        let kept = changes.iter().filter(|op| !is_handover_weight(op));
        let kept = kept.filter_map(|op| Some(log_line(op, self.monitor.record_manual_edit(op)?))).collect();
        shortened(kept).for_each(|line| log::info!("{line}"));
        Some(self.wanted_table().services)
    }

    /// Returns true with `--announce` or `--by-vip`, where the table must be consistent with other directors.
    fn must_match_other_directors(&self) -> bool {
        self.announcer.is_some() || self.local_vips.is_some()
    }

    /// Handles an edit that `ipvsctl` reports. Returns a note on its effect, which may be empty.
    pub(crate) fn handle_reported_edit(&mut self, op: &Op) -> String {
        let shares = self.must_match_other_directors();
        if let Some(rules) = self.rules.as_ref().filter(|_| !shares) {
            return rules.note_on(op);
        }

        let Some(table) = &mut self.table else { return String::new() };
        let now = clock::now();
        let is_ours = match op {
            Op::Flush => self.monitor.all_keys().next().is_some(),
            Op::AddServer(key, ..)
            | Op::EditServer(key, ..)
            | Op::DelServer(key, _)
            | Op::EditService(key, _)
                if shares =>
            {
                self.monitor.all_keys().any(|own| own == *key)
            }
            Op::DelService(key) => self.monitor.all_keys().any(|own| own == *key),
            _ => false,
        };

        if is_ours {
            table.record_cleared(op);
            // Give a script that recreates the services a full resync interval.
            table.next_resync = now + table.interval;
            let (soon, file) = (table.interval.as_secs_f64(), &self.args.config);
            return format!(
                "the configured state comes back within {soon} s: edit {file} and run 'lvs-apply --strict' \
                 (or the untested 'tcpcheck reload'), or stop tcpcheck first"
            );
        }

        if !may_be_kept(op) {
            return String::new();
        }
        table.note(op);
        let effect = self.monitor.record_manual_edit(op);
        effect.iter().for_each(|effect| log::info!("{}", log_line(op, *effect)));
        self.apply_changes(now);
        effect
            .filter(|effect| *effect != EditEffect::AsConfigured)
            .map(|effect| effect.to_string())
            .unwrap_or_default()
    }
}

fn log_line(op: &Op, effect: EditEffect) -> String {
    format!("changed by hand: {op}: {effect}")
}

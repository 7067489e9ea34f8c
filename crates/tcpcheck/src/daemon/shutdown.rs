//! Stops the daemon: `--clear-on-exit`, `lvs_flush_on_stop` and `omega`.

use std::collections::BTreeSet;

use lvs_core::conf::model::FlushOnStop;
use lvs_core::ipvs::table::Table;
use lvs_core::sys::clock;
use lvs_core::time::Time;

use super::Daemon;
use crate::monitor::{MonitoredService, SavedState};
use crate::table::backup_only::host_allows_dual_role;
use crate::table::state_file::{self, HostChanges};
use crate::table::{HostState, WantedTable};

impl Daemon {
    /// Shuts down. The table stays unless `--clear-on-exit` or `lvs_flush_on_stop` is set, in which case `omega` applies too.
    pub(super) fn shut_down(&mut self) {
        self.restore_overdue_servers(clock::now());
        self.store_outside_edits(clock::now());
        self.runtime.begin_shutdown("the daemon is shutting down and cannot reload");
        self.engine.terminate_commands();
        self.notify.begin_shutdown(clock::now());
        let flush = *self.monitor.config().global.flush_on_stop;
        let clear = self.args.clear_on_exit || flush != FlushOnStop::Nothing;
        self.end_announcing();
        if self.local_vips.is_some() && !clear {
            let desired = self.monitor.table();
            let host = HostState { is_stopping: true, ..self.host_state(&desired) };
            let wanted = WantedTable::build(&self.monitor, desired, BTreeSet::new(), &host);
            self.write_table(wanted, clock::now());
        }
        let config = self.monitor.config();
        if let Some(table) = self.table.as_mut().filter(|_| clear) {
            let services = self.monitor.all_keys().collect();
            match flush {
                FlushOnStop::All => table.clear(&services),
                _ => table.apply(Table::default(), &services, clock::now()),
            }
            table.set_timeouts(None);
            table.writer().sysctls.clear();
            self.notify.run_omega(config, self.monitor.services(), clock::now());
            // Save an empty list of owned services, so that the next start removes none.
            let path = table.state_file.clone();
            let SavedState { drains, mut edits, .. } = self.monitor.saved_state();
            if !self.args.compatibility().manual_edits_outlast_table() {
                edits.clear();
            }
            let state = self.state_with(SavedState { drains, edits, ..SavedState::default() });
            if let Err(e) = state_file::save(&path, state, HostChanges::default()) {
                log::error!("{}: {e}", path.display());
            }
            self.publish_nothing_served(clock::now());
        }
        self.notify.finish();
    }

    /// Gives the servers that `--suspect-after` has diverted their weights back. They have failed no check, but the next
    /// daemon could not distinguish them from failed servers.
    fn restore_overdue_servers(&mut self, now: Time) {
        if self.monitor.has_overdue_server() {
            self.monitor.forget_overdue_checks();
            self.adopt_edits_before_write(None, now);
            self.apply_changes(now);
        }
    }

    /// Stores the edits of other programs that no resync has seen, because the next daemon would undo them. Unlike a
    /// resync, it leaves the kernel's table as it is.
    fn store_outside_edits(&mut self, now: Time) {
        let Some(kernel) = &mut self.table else { return };
        let access = self.rules.as_mut().and_then(|rules| rules.try_lock(now).ok());
        let edits = kernel.outside_edits(self.monitor.services().iter().flat_map(MonitoredService::keys));
        if edits.is_empty() {
            return;
        }

        match (&mut self.rules, access) {
            (Some(rules), Some(access)) => {
                let may_be_handover = host_allows_dual_role(self.monitor.config());
                rules.adopt_outside_edits(&edits, kernel.contents(), may_be_handover);
                rules.finish_resync(&access, now);
            }
            // The edits may be those of the ipvsctl that holds the lock.
            (Some(_), None) => {}
            (None, _) => {
                self.adopt_manual_edits(&edits);
                self.save_state(now);
            }
        }
    }
}

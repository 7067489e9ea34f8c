//! Applies the monitor's changes to the table, the log and the notifications.

mod reset_sysctls;

use std::collections::BTreeSet;

use lvs_core::ipvs::table::Table;
use lvs_core::runtime::daemon::log::keepalived_line;
use lvs_core::time::Time;

use super::Daemon;
use crate::checks::outcome::Reason;
use crate::compat::log_lines;
use crate::control::status_json::silent_vip;
use crate::monitor::effects::{Changes, Reports};
use crate::monitor::event::{Event, EventKind};
use crate::scale_out::announce_interface::Announcer;
use crate::table::{HostState, KernelTable, WantedTable};

impl Daemon {
    /// Returns when [`Self::apply_changes`] should run next.
    pub(super) fn changes_due(&self) -> Option<Time> {
        let has_changes =
            self.monitor.has_changes() || self.announcer.as_ref().is_some_and(Announcer::is_complete);
        let changes = self.debounce.due(has_changes, self.table.as_ref().map(|table| table.next_resync));
        [changes, self.table.as_ref().and_then(KernelTable::sysctls_due)].into_iter().flatten().min()
    }

    /// Writes the monitor's pending changes to the table, then reports its events.
    pub(crate) fn apply_changes(&mut self, now: Time) {
        self.debounce.written(now);
        self.monitor.advance_reset_timers(now);
        let Changes { services, is_unsaved, mut reports } = self.monitor.settle();
        let wanted = services.map(|(desired, gone)| {
            let host = self.host_state(&desired);
            WantedTable::build(&self.monitor, desired, gone, &host)
        });

        let vips_changed = self.vips_may_have_changed(wanted.as_ref().map(|wanted| &wanted.gone));
        if let Some(wanted) = wanted.as_ref().filter(|_| vips_changed) {
            self.withdraw(&wanted.gone);
        }

        let has_services = wanted.is_some();
        if let Some(rules) = self.rules.as_mut().filter(|_| has_services) {
            rules.publish_withheld(&self.monitor, now);
        }
        let mut printed = None;
        if let Some(wanted) = wanted {
            printed = self.notify.prints_table().then(|| (wanted.services.clone(), wanted.gone.clone()));
            self.write_table(wanted, now);
        }
        reports.reset_notes.extend(self.update_sysctls(now));

        if vips_changed {
            self.announce(now);
        }
        if has_services {
            self.publish_served(now);
        }
        if is_unsaved {
            self.save_state(now);
        }

        self.notify.print_table(printed, || self.monitor.table());
        let has_events = !reports.events.is_empty();
        self.report_all(reports, now);

        if has_services || has_events {
            self.update_systemd();
        }
    }

    /// Applies the desired state of all services to the IPVS table.
    pub(super) fn rewrite_table(&mut self, now: Time) {
        self.write_table(self.wanted_table(), now);
    }

    /// Writes the wanted services to the IPVS table, if this daemon manages it.
    pub(super) fn write_table(&mut self, wanted: WantedTable, now: Time) {
        if let Some(table) = &mut self.table {
            table.set_order(self.monitor.order(), wanted.idle_weights);
            table.apply(wanted.services, &wanted.gone, now);
            table.writer().sysctls.request_update(now);
        }
    }

    /// Reads the IPVS table, and adopts or reverts the changes of other programs.
    pub(super) fn resync(&mut self, now: Time) {
        let Some(mut table) = self.table.take() else { return };
        if self.announcer.is_some() || !table.can_skip_resync(now) {
            let WantedTable { services: want, gone, idle_weights } = self.wanted_table();
            table.set_order(self.monitor.order(), idle_weights);
            table.resync(&want, &gone, now, &mut |changes| match self.rules {
                Some(_) => self.adopt_into_rules(changes, &want),
                None => self.adopt_manual_edits(changes),
            });
        }
        table.writer().sysctls.request_update(now);
        self.table = Some(table);
        self.announce(now);
    }

    /// Returns all services as the kernel should have them.
    pub(super) fn wanted_table(&self) -> WantedTable {
        let desired = self.monitor.table();
        let host = self.host_state(&desired);
        WantedTable::build(&self.monitor, desired, BTreeSet::new(), &host)
    }

    /// Returns the state of this host, as far as the `desired` services depend on it.
    pub(super) fn host_state(&self, desired: &Table) -> HostState<'_> {
        let mut host = HostState {
            local_vips: self.local_vips.as_ref(),
            is_announcing: self.announcer.is_some(),
            ..HostState::default()
        };
        if self.args.ipvs {
            host.read_kernel(&self.monitor, desired);
        }
        host
    }

    /// Logs and notifies. The table must already have the changes.
    fn report_all(&mut self, reports: Reports, now: Time) {
        let Reports { first_passes, events, reset_notes } = reports;
        for id in first_passes {
            let event = self.monitor.first_pass_event(id);
            self.notify.report(self.monitor.config(), self.monitor.services(), &event, now);
        }
        for event in &events {
            self.report(event, now);
        }
        for line in reset_notes {
            log::info!("{line}");
        }

        if self.args.compatibility().logs_keepalived_lines() {
            // These come last, so that they are the ones that a full log queue drops.
            for line in events.iter().flat_map(|event| log_lines::of_event(&self.monitor, event)) {
                keepalived_line(format_args!("{line}"));
            }
        }
    }

    fn report(&mut self, event: &Event, now: Time) {
        if self.table.is_some() {
            log::info!("{event}");
            if let EventKind::Down(id, _, Reason::TimedOut) = event.kind {
                if let Some(silent) = silent_vip(&self.monitor, id, now) {
                    log::info!("hint: {silent}");
                }
            }
        }
        self.notify.report(self.monitor.config(), self.monitor.services(), event, now);
    }
}

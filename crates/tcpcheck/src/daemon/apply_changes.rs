//! Applies the monitor's changes to the table, the log and the notifications.

use std::collections::BTreeSet;

use lvs_core::ipvs::table::{ServiceKey, Table};
use lvs_core::runtime::daemon::log::keepalived_line;
use lvs_core::time::Time;

use super::Daemon;
use crate::compat::log_lines;
use crate::monitor::event::Event;
use crate::scale_out::announce_interface::Announcer;
use crate::table::adapt_to_drains;

impl Daemon {
    /// Returns when [`Self::apply_changes`] should run next.
    pub(super) fn changes_due(&self) -> Option<Time> {
        let has_changes =
            self.monitor.has_changes() || self.announcer.as_ref().is_some_and(Announcer::is_complete);
        self.debounce.due(has_changes, self.table.as_ref().map(|table| table.next_resync))
    }

    /// Writes the monitor's pending changes to the table, then reports its events.
    pub(crate) fn apply_changes(&mut self, now: Time) {
        self.debounce.written(now);
        let mut services = self.monitor.settle();
        if let Some((want, gone)) = &mut services {
            self.adapt_to_host(want, gone);
        }
        let vips_changed = self.vips_may_have_changed(services.as_ref().map(|(_, gone)| gone));
        if let Some((_, gone)) = services.as_ref().filter(|_| vips_changed) {
            self.withdraw(gone);
        }
        let has_services = services.is_some();
        if let Some(rules) = self.rules.as_mut().filter(|_| has_services) {
            rules.withheld.update(&self.monitor, now);
        }
        let mut printed = None;
        if let Some((mut want, gone)) = services {
            if let Some(table) = self.table.as_mut().filter(|_| self.announcer.is_some()) {
                table.set_idle_weights(self.monitor.order_for_mh(&mut want));
            }
            printed = self.notify.prints_table().then(|| (want.clone(), gone.clone()));
            if let Some(table) = &mut self.table {
                table.set_order(self.monitor.order());
                table.apply(want, &gone, now);
            }
        }
        if vips_changed {
            self.announce(now);
        }
        if has_services {
            self.publish_served(now);
        }
        if self.monitor.take_unsaved() {
            self.save_state(now);
        }
        self.notify.print_table(printed, || self.monitor.table());
        let notify = &mut self.notify;
        self.monitor.take_first_passes(|monitor, event| {
            notify.report(monitor.config(), monitor.services(), event, now);
        });
        let events = self.monitor.take_events();
        events.iter().for_each(|event| self.report(event, now));
        if self.args.compatibility().logs_keepalived_lines() {
            // These come last, so that they are the ones that a full log queue drops.
            let lines = events.iter().flat_map(|event| log_lines::of_event(&self.monitor, event));
            lines.for_each(|line| keepalived_line(format_args!("{line}")));
        }
        if has_services || !events.is_empty() {
            self.update_systemd();
        }
    }

    /// Applies the desired state of all services to the IPVS table.
    pub(super) fn rewrite_table(&mut self, now: Time) {
        let (mut want, mut gone) = (self.monitor.table(), BTreeSet::new());
        self.adapt_to_host(&mut want, &mut gone);
        if let Some(table) = &mut self.table {
            table.set_order(self.monitor.order());
            table.apply(want, &gone, now);
        }
    }

    /// Reads the IPVS table, and adopts or reverts the changes of other programs.
    pub(super) fn resync(&mut self, now: Time) {
        let Some(mut table) = self.table.take() else { return };
        if self.announcer.is_some() || !table.can_skip_resync(now) {
            let (mut want, mut gone) = (self.monitor.table(), BTreeSet::new());
            self.adapt_to_host(&mut want, &mut gone);
            if self.announcer.is_some() {
                table.set_idle_weights(self.monitor.order_for_mh(&mut want));
            }
            table.resync(&want, &gone, now, &mut |changes| match self.rules {
                Some(_) => self.adopt_into_rules(changes, &want),
                None => self.adopt_manual_edits(changes),
            });
        }
        self.table = Some(table);
        self.announce(now);
    }

    /// Adapts the wanted services to this host: to its kernel's table, and to the VIPs that it holds (`--by-vip`).
    pub(super) fn adapt_to_host(&self, want: &mut Table, gone: &mut BTreeSet<ServiceKey>) {
        if self.args.ipvs {
            adapt_to_drains(&self.monitor, want);
        }
        if let Some(local_vips) = &self.local_vips {
            local_vips.restrict(want, gone);
        }
    }

    fn report(&mut self, event: &Event, now: Time) {
        if self.table.is_some() {
            log::info!("{event}");
        }
        self.notify.report(self.monitor.config(), self.monitor.services(), event, now);
    }
}

//! Connects the sysctls of `--reset-after` with the monitor.

use lvs_core::time::Time;
use lvs_protocol::ipvs_sysctl::IpvsSysctl;

use crate::config::zero_weight::StickyClients;
use crate::daemon::Daemon;
use crate::monitor::MonitoredService;

impl Daemon {
    /// Applies the option at the start and in a reload. That must precede the write of the table.
    pub(in crate::daemon) fn configure_sysctls(&mut self, now: Time) {
        let Some(table) = &mut self.table else { return };
        let moves_clients = |service: &MonitoredService| {
            service.config().persistence.is_some()
                && self.monitor.failure_policy(service).sticky_clients() == StickyClients::Move
        };
        let has_sticky_services = self.monitor.services().iter().any(moves_clients);

        let writer = table.writer();
        writer.sysctls.configure(
            self.monitor.resets_connections(),
            has_sticky_services,
            &mut writer.client,
            now,
        );
    }

    /// Sets the sysctls, if that is due. Returns the log lines about the grace periods that this has ended.
    ///
    /// The table must have all of the monitor's changes. Otherwise, a server that has just recovered would look drained.
    pub(super) fn update_sysctls(&mut self, now: Time) -> Vec<String> {
        let Some(table) = &mut self.table else { return Vec::new() };
        if table.sysctls_due().is_none_or(|due| now < due) {
            return Vec::new();
        }

        let unhealthy = self.monitor.unhealthy_servers(self.args.share_drains);
        let protects_rolled = || !unhealthy.rolled.is_empty() && IpvsSysctl::ExpireQuiescentTemplate.is_on();
        let protected_rolled = protects_rolled();
        let followup = table.update_sysctls(&unhealthy, now);

        // Without the sysctl, sticky clients return to a rolled server for as long as it is listed.
        if protected_rolled && !protects_rolled() {
            self.monitor.review_rolling_servers();
            self.evacuation_poll = Some(now);
        }

        self.monitor.spare_sticky_suspects(followup.spares_sticky_suspects);
        if followup.has_raised_weight && self.rules.is_some() {
            table.next_resync = now;
        }

        let mut notes = Vec::new();
        if !followup.stranding.is_empty() {
            let writer = table.writer();
            notes = self.monitor.end_grace_periods(
                &followup.stranding,
                writer.sysctls.removal(&mut writer.client),
                now,
            );
        }

        // While the sysctl is on, weak evidence no longer justifies weight 0.
        if !unhealthy.suspected.is_empty() {
            self.monitor.set_keeps_bound_clients(IpvsSysctl::ExpireQuiescentTemplate.is_off());
        }
        notes
    }
}

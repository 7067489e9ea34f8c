//! The summary line that `systemctl status` shows.

use lvs_core::text::pluralize;

use super::Daemon;
use crate::monitor::MonitoredService;

impl Daemon {
    /// Sets the line that `systemctl status` shows.
    pub(super) fn update_systemd(&mut self) {
        self.runtime.systemd.status(|| summary(self.monitor.services()));
    }
}

fn summary(services: &[MonitoredService]) -> String {
    let servers = services.iter().flat_map(MonitoredService::servers).map(|(.., server)| server.health());
    let (all, up) = servers.fold((0, 0), |(all, up), s| (all + 1, up + usize::from(s.up)));
    let lost = services.iter().filter(|s| !s.quorum().is_reached).count();
    let lost = if lost == 0 { String::new() } else { format!(", {lost} without quorum") };
    format!(
        "{up} of {} up, {}{lost}",
        pluralize(all, "real server"),
        pluralize(services.len(), "virtual server")
    )
}

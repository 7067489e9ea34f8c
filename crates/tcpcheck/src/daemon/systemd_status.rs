//! The summary line that `systemctl status` shows.

use lvs_core::conf::findings::report::pluralize;
use lvs_core::desired::Health;

use super::Daemon;

impl Daemon {
    /// Sets the line that `systemctl status` shows.
    pub(super) fn update_systemd(&mut self) {
        let health = self.monitor.health();
        self.runtime.systemd.status(|| summary(health));
    }
}

fn summary(health: &Health) -> String {
    let servers = health.services.iter().flat_map(|s| &s.servers);
    let (all, up) = servers.fold((0, 0), |(all, up), s| (all + 1, up + usize::from(s.up)));
    let lost = health.services.iter().filter(|s| !s.quorum).count();
    let lost = if lost == 0 { String::new() } else { format!(", {lost} without quorum") };
    format!(
        "{up} of {} up, {}{lost}",
        pluralize(all, "real server"),
        pluralize(health.services.len(), "virtual server")
    )
}

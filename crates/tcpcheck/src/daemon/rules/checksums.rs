//! With `--rules`: publishes the checksums that vrrpd compares with those of the other directors.

use lvs_core::time::Time;
use lvs_protocol::checksums::ComparedState;
use lvs_protocol::running_table::CHECKSUMS_INTERVAL;

use crate::daemon::Daemon;
use crate::daemon::args::WatchArgs;
use crate::sysctls::roll;

/// What the daemon keeps between two publications.
pub(in crate::daemon) struct ChecksumPublisher {
    /// The options that the directors should share.
    options: Vec<String>,
    /// When to publish the checksums next.
    pub(in crate::daemon) due: Option<Time>,
}

impl ChecksumPublisher {
    pub(in crate::daemon) fn new(args: &WatchArgs) -> Self {
        Self { options: args.compared_options(std::env::var_os), due: None }
    }
}

impl Daemon {
    /// Returns what the directors should have in common, or `None` without `--rules`.
    pub(in crate::daemon) fn compared_state(&self) -> Option<ComparedState> {
        let (table, drains) = (self.rules.as_ref()?.checksum(), self.monitor.drains());
        // The drain of a failed roll counts, because a failover would send clients to a partly updated server.
        // A shared one always counts, because the other directors have it too.
        let is_rolling = !self.args.share_drains && !drains.of_rolls().is_empty() && roll::is_running();
        let drains = drains.compared(self.config(), is_rolling).to_string();
        Some(ComparedState::new(
            table,
            drains.lines().map(str::to_owned).collect(),
            self.checksums.options.clone(),
        ))
    }

    /// Publishes the checksums, and schedules the repetition that shows vrrpd that this daemon is alive.
    pub(in crate::daemon) fn publish_checksums(&mut self, now: Time) {
        let (Some(rules), Some(state)) = (&self.rules, self.compared_state()) else { return };
        rules.publish_checksums(state.checksums, now);
        self.checksums.due = Some(now + CHECKSUMS_INTERVAL);
    }
}

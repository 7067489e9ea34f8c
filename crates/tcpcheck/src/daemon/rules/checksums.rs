//! With `--rules`: publishes the checksums that vrrpd compares with those of the other directors.

use lvs_core::time::Time;
use lvs_protocol::checksums::ComparedState;
use lvs_protocol::running_table::CHECKSUMS_INTERVAL;

use crate::daemon::args::WatchArgs;
use crate::monitor::Monitor;
use crate::rules::Rules;

/// What the daemon keeps between two publications.
pub(in crate::daemon) struct ChecksumPublisher {
    /// The options that the directors should share.
    options: Vec<String>,
    shares_drains: bool,
    due: Option<Time>,
}

impl ChecksumPublisher {
    pub(in crate::daemon) fn new(args: &WatchArgs) -> Self {
        Self {
            options: args.compared_options(std::env::var_os),
            shares_drains: args.shares_drains(),
            due: None,
        }
    }

    /// Returns when [`Self::publish`] must be repeated, to show vrrpd that this daemon is alive.
    pub(in crate::daemon) fn deadline(&self) -> Option<Time> {
        self.due
    }

    /// Returns what the directors should have in common. `has_roll` is true while a roll runs here.
    pub(in crate::daemon) fn compared_state(
        &self,
        rules: &Rules,
        monitor: &Monitor,
        has_roll: bool,
    ) -> ComparedState {
        // The drain of a failed roll counts, because a failover would send clients to a partly updated server.
        // A shared one always counts, because the other directors have it too.
        let drains = monitor.drains().compared(monitor.config(), has_roll && !self.shares_drains).to_string();
        ComparedState::new(
            rules.checksum(),
            drains.lines().map(str::to_owned).collect(),
            self.options.clone(),
        )
    }

    pub(in crate::daemon) fn publish(&mut self, rules: &Rules, monitor: &Monitor, has_roll: bool, now: Time) {
        rules.publish_checksums(self.compared_state(rules, monitor, has_roll).checksums, now);
        self.due = Some(now + CHECKSUMS_INTERVAL);
    }
}

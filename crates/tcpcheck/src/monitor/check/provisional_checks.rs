//! Keeps a broken MISC_CHECK from removing all servers of a service.
//!
//! A provisional check is one that keepalived does not run, so it may always have failed. Its failures count once the same
//! check has passed for any server of the virtual server. A command that cannot start removes no server, and restores none
//! that has failed.

use std::collections::BTreeSet;
use std::time::Duration;

use lvs_core::conf::Config;

use crate::allowed_scripts::Programs;
use crate::checks::outcome::Outcome;
use crate::checks::{MiscCheck, Task};
use crate::config::build_checks::ServerId;
use crate::config::service_names::name;
use crate::monitor::Monitor;

/// Identifies the same check on all servers of a virtual server, across reloads. The arguments differ between servers.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct SameCheck {
    service: String,
    program: String,
    position: usize,
}

/// The provisional checks that have passed.
#[derive(Default)]
pub(crate) struct ProvenCommands(BTreeSet<SameCheck>);

impl ProvenCommands {
    /// Returns the outcome that counts for an attempt. A failure that does not count is kept for the status.
    pub(crate) fn excuse_broken_command(
        &mut self,
        monitor: &mut Monitor,
        number: u32,
        outcome: Outcome,
        programs: &Programs,
    ) -> Outcome {
        let Some(check) = monitor.checks.get(number) else { return outcome };
        let Task::Misc(misc) = &*check.key.task else { return outcome };
        let mut provisional = Vec::new();
        if programs.job(&misc.command).is_some_and(|job| job.must_succeed_first()) {
            provisional.extend(check.servers.iter().map(|id| same_check(monitor.config(), misc, *id)));
        }
        let is_proven = provisional.is_empty() || provisional.iter().any(|same| self.0.contains(same));
        let has_removed_server = check.attempts.failed() > 0 && !check.state.is_up();
        if matches!(outcome, Outcome::Pass { .. }) {
            self.0.extend(provisional);
        }
        let (outcome, excused) = match outcome {
            Outcome::Fail(why) if !is_proven || why.is_not_started() && !has_removed_server => {
                (Outcome::pass(Duration::ZERO), Some(Box::new(why)))
            }
            outcome => (outcome, None),
        };
        if let Some(check) = monitor.checks.get_mut(number) {
            check.excused = excused;
        }
        outcome
    }
}

fn same_check(config: &Config, misc: &MiscCheck, server: ServerId) -> SameCheck {
    let service = name(&config.virtual_servers[server.vs as usize]);
    SameCheck { service, program: misc.program().to_owned(), position: misc.position }
}

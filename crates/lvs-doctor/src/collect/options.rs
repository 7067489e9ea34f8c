//! Has the daemons' programs validate the options for their next start.

use lvs_core::sys::process::deployment::Deployment;
use lvs_core::time::Time;
use lvs_protocol::options_file::{self, Daemon};

use crate::evidence::{CheckStatus, ConfigFinding, Daemons, Evidence, Options};
use crate::observe::programs::Privileges;
use crate::subprocess::Job;

/// A running `check --options` for each daemon that has options in the file, or had them at its start.
pub(super) struct OptionChecks(Vec<(Daemon, Job<ConfigFinding>)>);

impl OptionChecks {
    pub(super) fn start(
        Evidence { config, daemons, is_director, .. }: &Evidence,
        checks: Option<&CheckStatus>,
    ) -> Self {
        let is_separate =
            matches!(daemons.deployment, Deployment::SeparateUnits | Deployment::SeparateCommands);
        // Another user may be unable to read the files that the options name.
        let can_validate = *is_director && is_separate && daemons.privileges == Privileges::ThisUser;
        let mut jobs = Vec::new();
        for (daemon, checksum) in [
            (Daemon::Tcpcheck, checks.and_then(|status| status.options_checksum.as_ref())),
            (Daemon::Vrrpd, daemons.vrrp_before.as_ref().and_then(|status| status.options_checksum.as_ref())),
        ] {
            let name = daemon.name();
            let uses_unit = if daemons.running.contains(name) {
                daemons.units.active.contains(format!("{name}.service").as_str())
            } else {
                config.needs(name)
            };
            if can_validate && (checksum.is_some() || uses_unit && options_file::is_mentioned(daemon)) {
                jobs.push((daemon, Job::start(name, &["check", "--options"])));
            }
        }
        Self(jobs)
    }

    pub(super) fn finish(self, daemons: &Daemons, deadline: Time) -> Vec<Options> {
        let mut results = Vec::new();
        for (daemon, job) in self.0 {
            let has_changed = daemons
                .options_checksum(daemon)
                .is_some_and(|running| options_file::has_changed(daemon, running));
            let needs_restart = restart_checksum(daemons, daemon)
                .is_some_and(|refused| !options_file::has_changed(daemon, refused));
            results.push(Options {
                daemon,
                findings: job.finish_lines(deadline).into(),
                has_changed,
                needs_restart,
            });
        }
        results
    }
}

fn restart_checksum(daemons: &Daemons, daemon: Daemon) -> Option<&str> {
    match daemon {
        Daemon::Vrrpd => daemons.vrrp.get()?.restart_checksum.as_deref(),
        Daemon::Tcpcheck => daemons.checks.get()?.restart_checksum.as_deref(),
    }
}

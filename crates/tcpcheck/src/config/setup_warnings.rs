//! Warnings about a setup that is valid, but cannot do what the admin expects.

use lvs_core::compatibility::Compatibility;
use lvs_core::conf::model::{Check, CheckKind, RealServer, VirtualServer};
use lvs_core::conf::{Config, Parsed};
use lvs_core::text::pluralize;

use super::service_names::name;

/// The schedulers to which all weights above 0 are the same.
const UNWEIGHTED_SCHEDULERS: [&str; 3] = ["rr", "lc", "dh"];

/// Warns if the file at `path` gives neither daemon any work, as after a save of a table that another program had cleared.
pub(crate) fn no_service(parsed: &Parsed, path: &str) -> Option<String> {
    let Parsed { config, compatibility, is_table, .. } = parsed;
    // Without `--rules`, an empty file is read as a keepalived.conf.
    let may_be_table = *is_table || config.instances.is_empty() && *compatibility == Compatibility::Native;
    (may_be_table && config.virtual_servers.is_empty()).then(|| {
        format!("{path} has no service, so nothing is checked; if it is a saved table, the save has failed or the table was empty")
    })
}

/// Warns about the services on which `--slow-start` has no effect.
pub(crate) fn ineffective_slow_start(config: &Config) -> Vec<String> {
    let ignores_weights =
        |service: &VirtualServer| UNWEIGHTED_SCHEDULERS.contains(&service.scheduler.as_str());
    let has_low_weights = |service: &VirtualServer| {
        !ignores_weights(service)
            && !service.real_servers.is_empty()
            && !service.real_servers.iter().any(can_ramp)
    };
    let mut lines = Vec::new();
    if let Some((first, names)) = services(config, ignores_weights) {
        lines.push(format!(
            "{names}: --slow-start has no effect, because the scheduler {} ignores weights; \
             use wrr or wlc, with weights such as 100",
            *first.scheduler
        ));
    }
    if let Some((_, names)) = services(config, has_low_weights) {
        lines.push(format!(
            "{names}: --slow-start has no effect, because no weight is above 1; use weights such as 100"
        ));
    }
    lines
}

fn can_ramp(server: &RealServer) -> bool {
    let sets_weight = |check: &Check| match &check.kind {
        CheckKind::Misc(misc) => *misc.dynamic,
        kind => matches!(kind, CheckKind::File(_)),
    };
    *server.weight > 1 || server.checks.iter().any(sets_weight)
}

/// Returns the first affected service, and a short description of all of them.
fn services(
    config: &Config,
    is_affected: impl Fn(&VirtualServer) -> bool,
) -> Option<(&VirtualServer, String)> {
    describe(config.virtual_servers.iter().filter(|service| is_affected(service)))
}

/// Returns the first of some services, and a short description of all of them.
pub(super) fn describe<'a>(
    mut affected: impl Iterator<Item = &'a VirtualServer>,
) -> Option<(&'a VirtualServer, String)> {
    let first = affected.next()?;
    let names = match affected.count() {
        0 => name(first),
        more => format!("{} and {}", name(first), pluralize(more, "other service")),
    };
    Some((first, names))
}

#[cfg(test)]
mod tests {
    use clap::Parser;
    use lvs_core::rule::NoNames;
    use lvs_core::table_file::TableFile;

    use super::*;
    use crate::config::check_options::CheckOptions;

    #[derive(Parser)]
    struct Watch {
        #[command(flatten)]
        checks: CheckOptions,
    }

    /// Returns a table with one service, whose two servers have these options.
    fn table(service: &str, scheduler: &str, server: &str) -> Parsed {
        let servers = [1, 2].map(|n| format!("-a {service} -r 10.0.0.{n} {server}\n")).concat();
        TableFile::parse("rules", &format!("-A {service} -s {scheduler}\n{servers}"), &NoNames)
            .into_config("rules")
    }

    #[test]
    fn slow_start_needs_weights_and_a_scheduler_that_uses_them() {
        let warnings =
            |scheduler, weight| ineffective_slow_start(&table("-t 10.0.0.9:80", scheduler, weight).config);
        assert!(matches!(&warnings("rr", "-w 100")[..], [line] if line.contains("rr ignores weights")));
        assert!(matches!(&warnings("wlc", "-w 1")[..], [line] if line.contains("no weight is above 1")));
        assert_eq!(warnings("wrr", "-w 2"), [""; 0]);
    }
}

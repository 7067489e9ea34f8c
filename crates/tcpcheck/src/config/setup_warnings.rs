//! Warnings about a setup that is valid, but cannot do what the admin expects.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use lvs_core::compatibility::Compatibility;
use lvs_core::conf::model::{Check, CheckKind, RealServer, Target, VirtualServer};
use lvs_core::conf::{Config, Parsed};
use lvs_core::ipvs::table::Forward;
use lvs_core::text::pluralize;

use super::service_names::name;

/// How long the kernel waits for an ARP or neighbor reply before it reports a host as unreachable.
const NEIGHBOR_TIMEOUT: Duration = Duration::from_secs(3);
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

/// Warns about the services of a saved table whose checks all pass while a server has no power.
pub(crate) fn silent_udp_checks(config: &Config) -> Option<String> {
    let misses_dead_host = |check: &Check| {
        matches!(&check.kind, CheckKind::Udp(udp) if udp.reply.is_none())
            && *check.probe.timeout <= NEIGHBOR_TIMEOUT
    };
    let is_affected =
        |server: &RealServer| !server.checks.is_empty() && server.checks.iter().all(misses_dead_host);
    let (first, names) = services(config, |service| service.real_servers.iter().any(is_affected))?;
    let service = match &*first.target {
        Target::Addr(vip) => vip.to_string(),
        Target::Mark(mark) => format!("fwmark:{mark}"),
        Target::Group(_) => return None,
    };
    Some(format!(
        "{names}: a udp:// check passes without a reply, and its timeout is too short to notice a dead host; \
         add --check {service}=ping://"
    ))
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

/// Warns if this host, which has `addresses` and forwards even as a backup, is one of several real servers in a saved table.
/// Firewall marks are left out, because their rules can exclude the packets from another director.
pub(crate) fn forwarding_loop(config: &Config, addresses: &BTreeSet<IpAddr>) -> Option<String> {
    let is_own = |server: &RealServer| addresses.contains(&server.endpoint.addr);
    let (_, names) = services(config, |service| {
        let servers = &service.real_servers;
        matches!(*service.target, Target::Addr(_))
            && servers.iter().any(|server| is_own(server) && *server.forward != Forward::Masq)
            && !servers.iter().all(is_own)
    })?;
    Some(format!(
        "{names}: this director is also a real server, and if the other director is one too, connections loop between them; \
         on both, set net.ipv4.vs.backup_only=1, keep it with 'rs-prep persist --format sysctl.d --write', \
         and give vrrpd --sync-connections"
    ))
}

/// Returns the first affected service, and a short description of all of them.
fn services(
    config: &Config,
    is_affected: impl Fn(&VirtualServer) -> bool,
) -> Option<(&VirtualServer, String)> {
    let mut affected = config.virtual_servers.iter().filter(|service| is_affected(service));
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
    fn silent_udp_check_needs_a_long_timeout_or_another_check() {
        let warning = |flags: &str| {
            let mut parsed = table("-u 10.0.0.9:514", "rr", "-g");
            let line = format!("watch --check udp://10.0.0.9:514{flags}");
            Watch::parse_from(line.split(' ')).checks.apply(&mut parsed).unwrap();
            silent_udp_checks(&parsed.config)
        };
        assert!(warning(" --timeout 1s").unwrap().ends_with("add --check 10.0.0.9:514=ping://"));
        assert!(warning("").is_some(), "the default timeout is too short");
        for flags in [" --timeout 5s", " --check 10.0.0.9:514=ping://", "/00ff"] {
            assert_eq!(warning(flags), None, "{flags}");
        }
    }

    #[test]
    fn slow_start_needs_weights_and_a_scheduler_that_uses_them() {
        let warnings =
            |scheduler, weight| ineffective_slow_start(&table("-t 10.0.0.9:80", scheduler, weight).config);
        assert!(matches!(&warnings("rr", "-w 100")[..], [line] if line.contains("rr ignores weights")));
        assert!(matches!(&warnings("wlc", "-w 1")[..], [line] if line.contains("no weight is above 1")));
        assert_eq!(warnings("wrr", "-w 2"), [""; 0]);
    }

    #[test]
    fn loop_needs_this_host_and_another_without_nat() {
        let warns = |service, method, own: &[u8]| {
            let addresses = own.iter().map(|n| IpAddr::from([10, 0, 0, *n])).collect();
            forwarding_loop(&table(service, "rr", method).config, &addresses).is_some()
        };
        let web = "-t 10.0.0.9:80";
        assert!(warns(web, "-g", &[1]) && warns(web, "-i", &[2]));
        assert!(!warns(web, "-m", &[1]) && !warns("-f 1", "-g", &[1]));
        assert!(!warns(web, "-g", &[3]) && !warns(web, "-g", &[1, 2]));
    }
}

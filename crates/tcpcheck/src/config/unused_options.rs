//! Finds the options that can have no effect on a service that exists. No I/O.

use lvs_core::conf::Config;
use lvs_core::conf::model::{Check, CheckKind, RealServer, VirtualServer};
use lvs_core::desired;
use std::time::Duration;

use super::per_service::PerService;
use super::setup_warnings::describe;

/// Returns one warning for each reason why `--suspect-after` diverts no client from a server.
pub(crate) fn suspect_after(config: &Config, limits: &PerService<Duration>) -> Vec<String> {
    let mut affected: [Vec<&VirtualServer>; OBSTACLES.len()] = Default::default();
    for (service, keys) in config.virtual_servers.iter().zip(desired::keys(config)) {
        let Some(limit) = limits.get(&keys).filter(|_| !service.real_servers.is_empty()) else { continue };
        // A long time of its own is the way to exempt a service.
        if limits.own(&keys).is_some()
            && exceeds_timeouts(service, limit)
            && requests(service).next().is_some()
        {
            continue;
        }
        if let Some(index) = OBSTACLES.iter().position(|(applies, _)| applies(service, limit)) {
            affected[index].push(service);
        }
    }
    let lines = affected.iter().zip(OBSTACLES).filter_map(|(services, (_, why))| {
        Some(format!("{}: --suspect-after has no effect {why}", describe(services.iter().copied())?.1))
    });
    lines.collect()
}

type Obstacle = fn(&VirtualServer, Duration) -> bool;

const OBSTACLES: [(Obstacle, &str); 4] = [
    (
        |service, _| requests(service).next().is_none(),
        "without a check that sends a request, because a hung application still accepts connections; add a --check",
    ),
    (
        |service, _| matches!(service.scheduler.as_str(), "sh" | "mh" | "dh"),
        "with a hashing scheduler, because the directors would hash differently; remove it, or use wrr or wlc",
    ),
    (exceeds_timeouts, "unless it is shorter than the timeout of the check; lower it"),
    (
        |service, _| has_dominant_server(&service.real_servers),
        "on a server with more than half of the weight; add servers, or even out the weights",
    ),
];

/// Iterates over the checks that wait for the application.
fn requests(service: &VirtualServer) -> impl Iterator<Item = &Check> {
    let checks = service.real_servers.iter().flat_map(|server| &server.checks);
    checks.filter(|check| match &check.kind {
        CheckKind::Http(_)
        | CheckKind::Ssl(_)
        | CheckKind::Smtp(_)
        | CheckKind::Dns(_)
        | CheckKind::Misc(_) => true,
        CheckKind::Udp(udp) => udp.reply.is_some(),
        CheckKind::Tcp | CheckKind::Ping | CheckKind::File(_) | CheckKind::Bfd(_) => false,
    })
}

fn exceeds_timeouts(service: &VirtualServer, limit: Duration) -> bool {
    requests(service).all(|check| limit >= *check.probe.timeout)
}

fn has_dominant_server(servers: &[RealServer]) -> bool {
    let weights = servers.iter().map(|server| u64::from(*server.weight));
    weights.clone().max().is_some_and(|largest| 2 * largest > weights.sum())
}

#[cfg(test)]
mod tests {
    use lvs_core::rule::NoNames;
    use lvs_core::table_file::TableFile;

    use super::*;
    use crate::config::check_options::CheckOptions;

    fn warning(scheduler: &str, weight: u32, check: Option<&str>, seconds: u64) -> String {
        let rules = format!(
            "-A -t 10.0.0.9:80 -s {scheduler}\n-a -t 10.0.0.9:80 -r 10.0.0.1\n-a -t 10.0.0.9:80 -r 10.0.0.2 -w {weight}"
        );
        let mut parsed = TableFile::parse("rules", &rules, &NoNames).into_config("rules");
        let targets = Vec::from_iter(check.map(str::to_owned));
        CheckOptions { targets, ..CheckOptions::default() }.apply(&mut parsed).unwrap();
        suspect_after(&parsed.config, &Some(Duration::from_secs(seconds)).into()).concat()
    }

    #[test]
    fn each_obstacle_of_suspect_after_is_named() {
        let page = Some("http://10.0.0.9/");
        assert_eq!(warning("wrr", 1, page, 1), "");
        assert!(warning("wrr", 1, None, 1).contains("add a --check"));
        assert!(warning("mh", 1, page, 1).contains("hashing"));
        assert!(warning("wrr", 1, page, 3).contains("timeout"));
        assert!(warning("wrr", 2, page, 1).contains("half of the weight"));
    }
}

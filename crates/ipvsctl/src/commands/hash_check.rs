//! `ipvsctl hash-check`: a checksum of the inputs of the `mh` and `sh` schedulers, for comparing directors.

use std::hash::Hasher;

use fnv::FnvHasher;
use lvs_core::ipvs::{ServerState, ServiceState};
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::text::pluralize;
use serde_json::json;

use crate::error::Failure;
use crate::output::Results;

/// The options of `hash-check`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Also print a checksum per service, to find the one that differs
    #[arg(long)]
    services: bool,
    /// Print all checksums as one JSON object
    #[arg(long)]
    json: bool,
}

/// Prints the checksum of this host's table.
pub(super) fn run(args: &Args) -> Result<u8, Failure> {
    let mut client = Client::open()?;
    let mut services = Vec::new();
    client.services(|s| services.push(s))?;
    services.retain(|s| s.service.hashing().is_some());
    services.sort_by_key(|s| s.key);
    let mut all = Vec::with_capacity(services.len());
    for service in services {
        let mut servers = Vec::new();
        client.servers(&service.key, |s| servers.push(s))?;
        all.push((service, servers));
    }
    Results::print(&if args.json { json(&all) } else { text(&all, args.services) });
    Ok(0)
}

fn json(all: &[(ServiceState, Vec<ServerState>)]) -> String {
    let lines: Vec<_> = all.iter().map(|(service, servers)| hash_inputs(service, servers)).collect();
    let each = all.iter().zip(&lines).map(|((service, servers), line)| {
        let sum = format!("{:016x}", sum(line));
        json!({ "service": service.key.to_string(), "sum": sum, "real_servers": servers.len() })
    });
    let whole = (!all.is_empty()).then(|| format!("{:016x}", sum(&lines.concat())));
    format!("{}\n", json!({ "sum": whole, "services": each.collect::<Vec<_>>() }))
}

fn text(all: &[(ServiceState, Vec<ServerState>)], each: bool) -> String {
    if all.is_empty() {
        return "no service uses sh or mh; use scheduler mh to make directors choose the same servers\n"
            .to_owned();
    }
    let lines: Vec<_> = all.iter().map(|(service, servers)| hash_inputs(service, servers)).collect();
    let servers = all.iter().map(|(_, servers)| servers.len()).sum();
    let (services, servers) = (pluralize(all.len(), "service"), pluralize(servers, "real server"));
    let mut text = format!("{:016x}  {services}, {servers}\n", sum(&lines.concat()));
    for ((service, servers), line) in all.iter().zip(&lines).filter(|_| each) {
        text +=
            &format!("{:016x}  {}, {}\n", sum(line), service.key, pluralize(servers.len(), "real server"));
    }
    text
}

/// Serializes the inputs of a service's hash table, including the order of its servers.
fn hash_inputs(service: &ServiceState, servers: &[ServerState]) -> String {
    let s = &service.service;
    let servers = servers.iter().map(|s| format!(" {} {}", s.endpoint, s.server.weight));
    format!("{} {} {}{}\n", service.key, s.scheduler, s.flags.0, servers.collect::<String>())
}

/// Computes FNV-1a, which is stable across releases. It need not resist deliberate collisions.
fn sum(text: &str) -> u64 {
    let mut hasher = FnvHasher::default();
    hasher.write(text.as_bytes());
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use lvs_core::addr::{Endpoint, Family};
    use lvs_core::ipvs::table::{Forward, Server, Service, ServiceKey};

    use super::*;

    fn table(servers: &[(u8, u32)]) -> Vec<(ServiceState, Vec<ServerState>)> {
        let key = ServiceKey::tcp([198, 51, 100, 1], 80);
        let service =
            ServiceState { key, service: Service::new("mh", Family::Inet), stats: Default::default() };
        let server = |(last, weight): &(u8, u32)| ServerState {
            endpoint: Endpoint::new([10, 1, 0, *last], 80),
            server: Server::new(Forward::Route, *weight),
            active: u32::from(*last),
            inactive: 0,
            persistent: 0,
            stats: Default::default(),
        };
        vec![(service, servers.iter().map(server).collect())]
    }

    #[test]
    fn checksum_covers_order_and_weight_but_not_counters() {
        assert_eq!(sum("a"), 0xaf63_dc4c_8601_ec8c, "the known value of FNV-1a");
        let line = text(&table(&[(21, 1), (22, 1)]), false);
        assert!(line.ends_with("  1 service, 2 real servers\n") && line.lines().count() == 1, "{line}");
        let mut busy = table(&[(21, 1), (22, 1)]);
        busy[0].1[0].active = 9;
        assert_eq!(text(&busy, false), line);
        let sum = line.split(' ').next().unwrap();
        assert!(json(&table(&[(21, 1), (22, 1)])).contains(&format!("\"sum\":\"{sum}\"")));
        assert!(json(&[]).contains("\"sum\":null"));
        for other in [&[(22, 1), (21, 1)][..], &[(21, 1), (22, 0)], &[(21, 1)]] {
            assert_ne!(text(&table(other), false), line);
        }
        let each = text(&table(&[(21, 1)]), true);
        assert!(
            each.ends_with("  -t 198.51.100.1:80, 1 real server\n") && each.lines().count() == 2,
            "{each}"
        );
    }
}

//! `probe-paths` rates paths that are not in the IPVS table.

use std::net::SocketAddr;

use lab::{Host, SECONDS};
use lvs_core::sys::clock;
use lvs_protocol::paths::Method::{self, Direct, Gue, Ipip, Nat};
use lvs_protocol::paths::{Observation, Path, PathQuery, PathReport, Target, Transport};

use crate::site::{Site, VIP, VIP6};

pub(crate) fn path(vip: &str, rip: &str, method: Method) -> Path {
    let [address, server] = [vip, rip].map(|addr| SocketAddr::new(addr.parse().unwrap(), 80));
    Path { target: Target { address, protocol: Transport::Tcp }, server, method }
}

fn udp(path: Path) -> Path {
    Path { target: Target { protocol: Transport::Udp, ..path.target }, ..path }
}

fn observe(director: &Host, paths: &[Path], master: &str) -> Vec<Observation> {
    let query =
        PathQuery { paths: paths.to_vec(), masters: vec![master.parse().unwrap()], ..PathQuery::default() };
    let (query, start) = (serde_json::to_string(&query).unwrap(), clock::now());
    let output = director.input("rs-prep probe-paths", &query);
    assert!(clock::now() < start + 4 * SECONDS, "it took {:?}", clock::now().since(start));
    serde_json::from_str::<PathReport>(&output.stdout).unwrap_or_else(|_| panic!("{output}")).paths
}

fn kind(observation: &Observation) -> &'static str {
    match observation {
        Observation::Serves => "serves",
        Observation::ListenerNotTested => "listener not tested",
        Observation::Bypasses(_) => "bypasses",
        Observation::Fails(_) => "fails",
        Observation::Silent(_) => "silent",
        Observation::NotListening(_) => "not listening",
        Observation::Unreachable(_) => "unreachable",
        Observation::NotTested(_) => "not tested",
    }
}

pub(crate) fn kinds(director: &Host, paths: &[Path]) -> Vec<&'static str> {
    observe(director, paths, "10.0.0.1").iter().map(kind).collect()
}

#[track_caller]
fn assert_kinds(director: &Host, expected: &[(Path, &str)]) {
    let paths: Vec<_> = expected.iter().map(|(path, _)| *path).collect();
    let found = observe(director, &paths, "10.0.0.1");
    assert_eq!(found.len(), expected.len());
    for (found, (path, wanted)) in found.iter().zip(expected) {
        assert_eq!(kind(found), *wanted, "on {}: {path:?}: {found:?}", director.name());
    }
}

#[test]
fn either_director_rates_direct_routing_and_tunnels() {
    let site = Site::new();
    let _servers = [
        site.server(11, "rs-prep up 10.0.0.100 10.0.0.101 fd00::100", "[::]:80"),
        site.server(12, ":", "[::]:80"),
        site.server(13, "rs-prep up 10.0.0.100", "10.0.0.13:80"),
        site.server(14, "rs-prep up 10.0.0.100", "10.0.0.100:80"),
        site.server(15, "rs-prep up 10.0.0.100", "81"),
        site.server(16, "ip address add 10.0.0.100 dev lo; ip address add 10.0.0.101 dev lo", "80"),
        site.server(17, "rs-prep up 10.0.0.100 fd00::100 --tunnel", "[::]:80"),
    ];
    let expected = [
        (path(VIP, "10.0.0.11", Direct), "serves"),
        (path("10.0.0.101", "10.0.0.11", Direct), "serves"),
        (path(VIP6, "fd00::11", Direct), "serves"),
        (udp(path(VIP, "10.0.0.11", Direct)), "listener not tested"),
        (path(VIP, "10.0.0.12", Direct), "silent"),
        (path(VIP6, "fd00::12", Direct), "silent"),
        (udp(path("10.0.0.101", "10.0.0.12", Direct)), "silent"),
        (path(VIP, "10.0.0.13", Direct), "fails"),
        (path(VIP, "10.0.0.14", Direct), "serves"),
        (path(VIP, "10.0.0.15", Direct), "not listening"),
        (path(VIP, "10.0.0.16", Direct), "bypasses"),
        (path(VIP, "10.0.0.99", Direct), "unreachable"),
        (path(VIP, "10.0.0.17", Ipip), "serves"),
        (path(VIP6, "fd00::17", Ipip), "serves"),
        (udp(path(VIP, "10.0.0.17", Ipip)), "listener not tested"),
        (path(VIP, "10.0.0.12", Ipip), "silent"),
        (udp(path(VIP, "10.0.0.12", Ipip)), "silent"),
        (path(VIP, "10.0.0.99", Ipip), "unreachable"),
        (path(VIP6, "10.0.0.17", Ipip), "not tested"),
        (path(VIP, "10.0.0.17", Gue), "not tested"),
        (path(VIP, "10.0.0.1", Direct), "not tested"),
        (path(VIP, "10.0.0.11", Nat), "fails"),
    ];
    assert_kinds(&site.master, &expected);
    assert_kinds(&site.backup, &expected);
    assert_kinds(&site.backup, &[(path("10.0.0.101", "10.0.0.16", Direct), "bypasses")]);
}

#[test]
fn advice_repairs_the_server() {
    let site = Site::new();
    for (last, script, method) in [
        (11, ":", Direct),
        (12, "ip address add 10.0.0.100 dev lo", Direct),
        (13, ":", Ipip),
        (14, "ip address add 10.0.0.100 dev lo scope host", Direct),
    ] {
        let (server, _service) = site.server(last, script, "80");
        let path = path(VIP, &format!("10.0.0.{last}"), method);
        let found = observe(&site.master, &[path], "10.0.0.1");
        let [Observation::Silent(finding) | Observation::Bypasses(finding)] = &found[..] else {
            panic!("{found:?}")
        };
        // These hosts have no init system.
        server.ok(finding.advice[0].split_once(": ").unwrap().1);
        assert_kinds(&site.master, &[(path, "serves")]);
    }
}

#[test]
fn server_is_not_blamed_for_what_only_the_master_knows() {
    let site = Site::new();
    // The master advertises from an address on another network, so the backup cannot recognize it.
    let found = observe(&site.backup, &[path(VIP, "10.0.0.1", Direct)], "10.9.0.1");
    assert_eq!(kind(&found[0]), "not tested", "{found:?}");
    for (director, wanted) in [(&site.master, "fails"), (&site.backup, "unreachable")] {
        director.ok("ip route add default via 10.0.0.254");
        assert_kinds(director, &[(path(VIP, "10.8.0.11", Direct), wanted)]);
    }
}

#[test]
fn nat_replies_are_probed_where_the_vip_is_held() {
    let site = Site::new();
    let (inside, _service) = site.server(11, ":", "80");
    let _others = [site.server(12, ":", "80"), site.server(13, ":", "81")];
    site.lab.segment("inside");
    for (host, address) in
        [(&site.master, "10.1.0.1/24"), (&site.backup, "10.1.0.2/24"), (&inside, "10.1.0.11/24")]
    {
        host.nic_on("inside", "ens224", &[address]);
        host.write("/proc/sys/net/ipv4/ip_forward", "1");
    }
    inside.ok("ip route replace default via 10.1.0.1");
    let mut paths =
        ["10.1.0.11", "10.0.0.12", "10.0.0.13", "10.1.0.99"].map(|rip| path(VIP, rip, Nat)).to_vec();
    paths.push(udp(paths[0]));
    assert_eq!(
        kinds(&site.master, &paths),
        ["serves", "silent", "not listening", "unreachable", "listener not tested"]
    );
    assert_eq!(
        kinds(&site.backup, &paths),
        ["not tested", "not tested", "not listening", "unreachable", "not tested"]
    );
}

#[test]
fn large_queries_end_in_time() {
    let site = Site::new();
    let _server = site.thousand_servers("80");
    let address = |network: usize, n: usize| format!("10.0.{}.{}", network + n / 256, n % 256);
    for (vip, network, wanted) in [(VIP, 4, "serves"), ("10.0.0.101", 4, "silent"), (VIP, 8, "unreachable")] {
        assert_kinds(
            &site.master,
            &Vec::from_iter((0..1000).map(|n| (path(vip, &address(network, n), Direct), wanted))),
        );
    }
    let of_100_vips = |n: usize| path(&address(12, n % 100), &address(4, n / 100), Direct);
    assert_kinds(&site.master, &Vec::from_iter((0..400).map(|n| (of_100_vips(n), "silent"))));
    let mut found = kinds(&site.master, &Vec::from_iter((0..12_000).map(of_100_vips)));
    found.retain(|kind| *kind != "silent");
    found.dedup();
    assert_eq!(found, ["not tested"]);
}

#[test]
fn invalid_query_is_a_usage_error() {
    let output = Site::new().master.input("rs-prep probe-paths", "{");
    assert_eq!((output.status, output.stdout.as_str()), (2, ""), "{output}");
}

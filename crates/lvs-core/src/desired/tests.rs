//! Tests of the services, weights and quorums that follow from a configuration.

use std::net::Ipv4Addr;
use std::time::Duration;

use super::*;
use crate::addr::{Endpoint, Family};
use crate::conf::model::{
    Check, CheckKind, GroupEntry, Probe, RealServer, ServerGroup, Target, VirtualServer,
};
use crate::conf::{At, Config};
use crate::ipvs::table::{Forward, Protocol, Server, Service, ServiceEntry, ServiceFlags, ServiceKey, Table};

fn at<T>(value: T) -> At<T> {
    At::assumed(value)
}

fn endpoint(last: u8) -> Endpoint {
    Endpoint::new(Ipv4Addr::new(10, 0, 0, last), 80)
}

fn check(to: Endpoint) -> Check {
    let probe = Probe {
        connect_to: at(to),
        bind_addr: None,
        bind_port: None,
        bind_if: None,
        mark: at(0),
        timeout: at(Duration::from_secs(5)),
    };
    Check {
        place: At::assumed(()),
        kind: CheckKind::Tcp,
        probe,
        retry: at(1),
        retry_delay: at(Duration::from_secs(1)),
        interval: at(Duration::from_secs(6)),
        warmup: at(Duration::from_secs(6)),
        alpha: at(false),
        log_all_failures: at(false),
    }
}

fn real(last: u8) -> RealServer {
    RealServer {
        endpoint: at(endpoint(last)),
        written_port: 80,
        weight: at(1),
        forward: at(Forward::Route),
        upper: at(0),
        lower: at(0),
        inhibit_on_failure: at(false),
        alpha: at(false),
        notify_up: None,
        notify_down: None,
        mail: None,
        checks: vec![check(endpoint(last))],
    }
}

/// A virtual server with real servers .1 and .2 and quorum 1.
fn pair() -> VirtualServer {
    VirtualServer {
        target: at(Target::Addr(endpoint(100))),
        family: Family::Inet,
        mark_family: Family::Inet,
        protocol: at(Protocol::Tcp),
        delay_loop: at(Duration::from_secs(6)),
        scheduler: at("rr".to_owned()),
        flags: at(ServiceFlags::default()),
        forward: at(Forward::Route),
        persistence: None,
        granularity: at(u32::MAX),
        engine: None,
        sorry: None,
        alpha: at(false),
        omega: at(false),
        quorum: at(1),
        hysteresis: at(0),
        quorum_up: None,
        quorum_down: None,
        mail: None,
        ha_suspend: at(false),
        virtualhost: None,
        real_servers: vec![real(1), real(2)],
    }
}

fn config(vs: VirtualServer) -> Config {
    Config { virtual_servers: vec![vs], ..Config::default() }
}

/// Direct routing does not rewrite the port, so the server gets each service's port. Measured with keepalived.
#[test]
fn server_port_follows_service_without_nat() {
    let text = "virtual_server_group g {\n10.0.1.1 80\n10.0.1.1 443\nfwmark 9\n}\n\
                virtual_server group g {\nprotocol TCP\nlb_kind DR\nreal_server 10.0.0.2 8080 {\n}\nreal_server 10.0.0.3 {\n}\n\
                real_server 10.0.0.4 8080 {\nlvs_method NAT\n}\n}\n";
    let (config, _) =
        crate::conf::parse("f", text.as_bytes(), &mut crate::conf::NoFiles, &crate::conf::Env::default());
    let vs = &config.virtual_servers[0];
    let table = with_all_alive(&config);
    let rows: Vec<String> = table
        .services
        .iter()
        .map(|(key, entry)| {
            let servers: Vec<String> = entry.servers.keys().map(ToString::to_string).collect();
            format!("{key}: {}", servers.join(" "))
        })
        .collect();
    assert_eq!(
        rows,
        [
            "-t 10.0.1.1:80: 10.0.0.2:80 10.0.0.3:80 10.0.0.4:8080",
            "-t 10.0.1.1:443: 10.0.0.2:443 10.0.0.3:443 10.0.0.4:8080",
            "-f 9: 10.0.0.2:0 10.0.0.3:0 10.0.0.4:8080",
        ]
    );
    assert_eq!(serving(vs, &keys(&config)[0], &table), Some(vec![true, true, true]));
}

#[test]
fn quorum_has_hysteresis() {
    let mut vs = VirtualServer { quorum: at(3), hysteresis: at(1), ..pair() };
    vs.real_servers = (1..=5).map(real).collect();
    let mut health = ServiceHealth::assumed(&vs);
    let mut with = |alive: usize| {
        health.servers.iter_mut().enumerate().for_each(|(i, h)| h.up = i < alive);
        health.update_quorum(&vs)
    };
    assert_eq!(
        [5, 3, 2, 1, 2, 3, 4, 2, 0].map(&mut with),
        [None, None, None, Some(false), None, None, Some(true), None, Some(false)]
    );
}

#[test]
fn effective_weight_combines_overrides() {
    let server = RealServer { weight: at(10), ..real(1) };
    let h = ServerHealth::new(true);
    assert_eq!(h.effective(&server), 10);
    assert_eq!(ServerHealth { share: 250, ..h }.effective(&server), 2);
    assert_eq!(ServerHealth { share: 1, ..h }.effective(&server), 1, "slow start begins at weight 1");
    assert_eq!(ServerHealth { weight: Some(40), share: 500, ..h }.effective(&server), 20);
    assert_eq!(ServerHealth { drained: true, ..h }.effective(&server), 0);
    assert_eq!(h.effective(&RealServer { weight: at(0), ..real(1) }), 0, "0 is kept as 0");
}

#[test]
fn unchecked_server_ignores_alpha() {
    let mut vs = VirtualServer { alpha: at(true), ..pair() };
    vs.real_servers[0].checks.clear();
    assert_eq!(Vec::from_iter(ServiceHealth::assumed(&vs).servers.iter().map(|s| s.up)), [true, false]);
}

#[test]
fn group_expands_to_services() {
    let entries = vec![
        at(GroupEntry::Range {
            first: "10.0.0.100".parse().unwrap(),
            last: "10.0.0.102".parse().unwrap(),
            port: 80,
        }),
        at(GroupEntry::Mark { mark: 7, family: None }),
    ];
    let mut config = config(VirtualServer { target: at(Target::Group("web".to_owned())), ..pair() });
    config.server_groups.push(ServerGroup { name: at("web".to_owned()), entries });
    // A second virtual server on one of the addresses: the first one owns it.
    config.virtual_servers.push(VirtualServer { real_servers: vec![], ..pair() });
    let table = with_all_alive(&config);
    let names: Vec<_> = table.services.keys().copied().collect();
    let tcp = |n| ServiceKey::tcp(Ipv4Addr::new(10, 0, 0, n), 80);
    assert_eq!(names, [tcp(100), tcp(101), tcp(102), ServiceKey::Mark { mark: 7, family: Family::Inet }]);
    assert!(table.services.values().all(|e| e.servers.len() == 2));
}

#[test]
fn netmask_does_not_apply_to_a_group() {
    let mut vs = VirtualServer { granularity: at(0xffff_ff00), persistence: Some(at(50)), ..pair() };
    vs.target = at(Target::Group("g".to_owned()));
    assert_eq!(service(&vs, Family::Inet).netmask, u32::MAX);
}

#[test]
fn netmask_requires_persistence() {
    let plain = VirtualServer { granularity: at(0xffff_ff00), ..pair() };
    assert_eq!(service(&plain, Family::Inet).netmask, u32::MAX);
    let sticky = VirtualServer { persistence: Some(at(3600)), ..plain };
    assert_eq!(service(&sticky, Family::Inet).netmask, 0xffff_ff00);
    assert_eq!(service(&sticky, Family::Inet6).netmask, 128);
}

#[test]
fn dual_stack_group_places_servers_by_family() {
    let text = |kind: &str, more: &str| {
        format!(
            "virtual_server_group G {{\nfd00::a0 80\n10.0.0.100 80\nfwmark 11\n}}\nvirtual_server group G {{\n\
             protocol TCP\nlb_kind {kind}\n{more}\nreal_server 10.0.0.1 80 {{\n}}\n}}\n"
        )
    };
    let read = |kind: &str, more: &str| {
        crate::conf::parse("f", text(kind, more).as_bytes(), &mut crate::conf::NoFiles, &Default::default())
    };
    let mark =
        |config: &Config| keys(config)[0].iter().copied().find(|k| matches!(k, ServiceKey::Mark { .. }));
    let (config, findings) = read("DR", "");
    assert_eq!(mark(&config), Some(ServiceKey::Mark { mark: 11, family: Family::Inet }));
    let reported: Vec<_> = findings.iter().filter(|d| d.code == "family-differs").collect();
    assert_eq!(reported.len(), 1, "{findings:?}");
    assert_eq!((reported[0].line(), reported[0].related[0].1.place.line), (10, 2));
    let made = with_all_alive(&config);
    let has_server = |key: &ServiceKey| made.services[key].servers.len() == 1;
    assert_eq!(keys(&config)[0].iter().map(has_server).collect::<Vec<_>>(), [false, true, true]);
    assert_eq!(serving(&config.virtual_servers[0], &keys(&config)[0], &made), Some(vec![true]));

    let (config, findings) = read("TUN", "ip_family inet6");
    assert_eq!(mark(&config), Some(ServiceKey::Mark { mark: 11, family: Family::Inet6 }));
    assert!(!findings.iter().any(|d| d.code == "family-differs"), "{findings:?}");
}

#[test]
fn health_is_inferred_from_table() {
    let mut vs = pair();
    vs.real_servers[1].inhibit_on_failure = at(true);
    let keys = [ServiceKey::tcp(Ipv4Addr::new(10, 0, 0, 100), 80)];
    let of = |servers: &[(u8, u32)]| {
        let servers = servers.iter().map(|(n, w)| (endpoint(*n), Server::new(Forward::Route, *w))).collect();
        let entry = ServiceEntry { service: Service::new("rr", Family::Inet), servers };
        Table { services: [(keys[0], entry)].into() }
    };
    assert_eq!(serving(&vs, &keys, &Table::default()), None);
    assert_eq!(serving(&vs, &keys, &of(&[])), Some(vec![false, false]));
    assert_eq!(serving(&vs, &keys, &of(&[(1, 1), (2, 0)])), Some(vec![true, false]));
    assert_eq!(serving(&vs, &keys, &of(&[(1, 0), (2, 1)])), Some(vec![true, true]));
}

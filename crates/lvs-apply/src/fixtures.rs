//! Directors for the unit tests. All addresses are in 10.0.0.0/24, and are named by their last byte.

use std::net::{IpAddr, SocketAddr};

use lvs_protocol::paths::{Method, Transport};
use lvs_protocol::plan::{Check, Health, Plan, Server, Service, Vip};

use crate::director::Director;
use crate::verdicts::Verdict;

pub(crate) fn address(last: u8) -> IpAddr {
    IpAddr::from([10, 0, 0, last])
}

pub(crate) fn server(last: u8) -> Server {
    let address = SocketAddr::new(address(last), 80);
    Server {
        address,
        weight: 1,
        is_direct: true,
        method: Method::Direct,
        is_drained: false,
        is_kept: false,
        has_timeouts: false,
        has_just_failed: false,
        connections: 0,
        is_evacuated: false,
        health: Health::Passes,
        checks: vec![Check {
            what: format!("connect to {address}"),
            digest: last.into(),
            only_connects: true,
            health: Health::Passes,
        }],
    }
}

/// Returns a service with the servers 1 and 2.
pub(crate) fn service(last: u8) -> Service {
    let vip = SocketAddr::new(address(last), 80);
    let servers = vec![server(1), server(2)];
    Service {
        name: vip.to_string(),
        addresses: vec![vip],
        has_mark: false,
        is_tcp: true,
        protocol: Transport::Tcp,
        marks: Vec::new(),
        scheduler: "rr".to_owned(),
        lacks_fallback: false,
        sorry_server: None,
        servers,
    }
}

fn vip(last: u8) -> Vip {
    Vip {
        address: address(last),
        interface: "eth0".to_owned(),
        vrid: 51,
        master: None,
        instance: "VI_1".to_owned(),
    }
}

pub(crate) fn add_vip(director: &mut Director, last: u8) {
    director.vips.planned.push(vip(last));
}

/// Returns a director that runs its files, with one service on the VIP 111.
pub(crate) fn cluster() -> Director {
    fn unchanged<T: Clone>(item: T) -> Plan<T> {
        Plan { is_running: true, running: vec![item.clone()], planned: vec![item], ..Plan::default() }
    }
    Director { services: unchanged(service(111)), vips: unchanged(vip(111)), ..Director::default() }
}

/// Returns the label and the code of each verdict, such as `failed checks`.
pub(crate) fn summary(verdicts: &[Verdict]) -> Vec<String> {
    let field = |verdict, key| serde_json::to_value(verdict).unwrap()[key].as_str().unwrap().to_owned();
    verdicts
        .iter()
        .map(|verdict| format!("{} {}", verdict.label().to_lowercase(), field(verdict, "code")))
        .collect()
}

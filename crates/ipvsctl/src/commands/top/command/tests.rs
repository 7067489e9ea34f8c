//! Helpers for the tests of `top`.
mod layout;
mod live_screen;
mod rates_and_sorting;

use lvs_core::addr::Family;
use lvs_core::ipvs::table::{Forward, Server, Service, ServiceKey};
use lvs_core::ipvs::{ServerState, ServiceState, Stats};

use super::*;
use crate::commands::top::columns;
use crate::commands::top::rates_and_sorting::{Rates, Row};
use crate::snapshot::Entry;

fn server(last: u8, active: u32, stats: Stats) -> ServerState {
    let endpoint = lvs_core::addr::Endpoint::new([192, 168, 15, last], 443);
    let server = Server::new(Forward::Route, 2);
    ServerState { endpoint, server, active, inactive: 1, persistent: 0, stats }
}

fn entry(last: u8, stats: Stats, servers: Vec<ServerState>) -> Entry {
    let key = ServiceKey::tcp([192, 168, 15, last], 443);
    Entry { service: ServiceState { key, service: Service::new("rr", Family::Inet), stats }, servers }
}

fn traffic(connections: u64, packets: u64, bytes: u64) -> Stats {
    Stats { connections, packets_in: packets, bytes_in: bytes, ..Stats::default() }
}

fn sample(seconds: u64, entries: Vec<Entry>) -> Sample {
    Sample { at: Time::from_nanos(seconds * 1_000_000_000), entries, down: Default::default() }
}

fn cluster(seconds: u64, n: u64) -> Sample {
    let quiet = entry(111, Stats::default(), vec![server(109, 5, Stats::default())]);
    let servers = vec![server(102, 1, traffic(n, n * 2, n * 100)), server(103, 9, traffic(2 * n, 0, 0))];
    sample(seconds, vec![quiet, entry(112, traffic(3 * n, n * 2, n * 100), servers)])
}

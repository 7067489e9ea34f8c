//! Helpers for the tests of `drain` and `resume`.
mod end_conditions;
mod hash_adjustments;
mod output;
mod saved_weights;
mod selection;

use lvs_core::addr::Family;
use lvs_core::ipvs::table::{Forward, Server, Service, ServiceFlags};
use lvs_core::ipvs::{ServiceState, Stats};
use lvs_core::time::Time;

use super::*;
use crate::commands::drain::resume::{ResumeAction, resume_action};
use crate::drain_hash_adjustments::Adjustments;
use crate::snapshot::Entry;

const SECOND: Duration = Duration::from_secs(1);

fn state(endpoint: &str, weight: u32, [active, inactive, persistent]: [u32; 3]) -> ServerState {
    let server = Server { upper: 50, lower: 40, ..Server::new(Forward::Route, weight) };
    let endpoint = endpoint.parse().unwrap();
    ServerState { endpoint, server, active, inactive, persistent, stats: Stats::default() }
}

fn key(port: u16) -> ServiceKey {
    ServiceKey::tcp([192, 168, 15, 111], port)
}

fn entry(port: u16, servers: Vec<ServerState>) -> Entry {
    let service = Service { persistence: Some(3600), ..Service::new("rr", Family::Inet) };
    Entry { service: ServiceState { key: key(port), service, stats: Stats::default() }, servers }
}

fn cluster() -> Vec<Entry> {
    let both = |port| ["102", "103"].map(|n| state(&format!("192.168.15.{n}:{port}"), 5, [3, 2, 1])).into();
    vec![entry(443, both(443)), entry(7885, both(7885))]
}

fn real(text: &str) -> RealServer {
    text.parse().unwrap()
}

fn start_drain(targets: Vec<Target>, timeout: Option<Duration>) -> Drain {
    Drain::new(targets, Limits { timeout, skip_inactive: false, skip_persistent: false }, Time::ZERO)
}

fn one() -> Vec<Target> {
    targets::select(&cluster(), Some(key(7885)), [real("192.168.15.102")]).unwrap()
}

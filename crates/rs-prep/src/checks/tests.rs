//! Fixtures shared by the tests of the checks.

mod arp_leaks;
mod default_gateway;
mod firewall_rules;
mod listener;
mod local_ipvs_table;
mod next_boot;
mod rp_filter;
mod tunnel;
mod vip_address;

use std::net::IpAddr;
use std::path::Path;

use super::run_all;
use crate::cluster::expected::Expected;
use crate::cluster::manual_tunnels::TunnelVip;
use crate::cluster::role::VipService;
use crate::cluster::vip::Vip;
use crate::finding::Finding;
use crate::finding::ready;
use crate::firewall::Rules;
use crate::host::HostState;
use crate::host::testing::{bare_host, held, nic, with};
use crate::host::{Nic, Route, Settings};
use crate::observe::Observed;
use crate::observe::boot_config::BootConfig;
use crate::observe::route_lookups::{FilteredClients, PacketRoutes, ReplyRoute};
use crate::plan::boot_files::{self, Format, Program};
use crate::plan::up_steps;
use crate::plan::up_validation::UpOptions;
use lvs_core::addr::{Endpoint, Family};
use lvs_core::ipvs::table::{Protocol, Table, Tunnel, TunnelChecksum};
use lvs_protocol::findings::Severity;

const VIP: &str = "192.168.15.111";
const RIP: &str = "192.168.15.102";

fn vip() -> Vip {
    Vip::direct(VIP.parse().unwrap())
}

fn expected() -> Expected {
    Expected { vips: vec![vip()], named: true, ..Expected::default() }
}

/// A correctly configured real server whose default route bypasses the director.
fn good() -> HostState {
    let mut host = with(bare_host(), &up_steps::up(&bare_host(), &[vip()], &UpOptions::default()).unwrap());
    host.routes.push(default("192.168.8.1", "ens192"));
    host
}

fn default(gateway: &str, device: &str) -> Route {
    let gateway = Some(gateway.parse().unwrap());
    let (to, device) = ("0.0.0.0/0".parse().unwrap(), device.to_owned());
    Route { to, device, gateway, source: None, by_kernel: false }
}

/// Returns the finding codes, and asserts that each finding has a remedy.
fn codes(host: &HostState, expected: &Expected, observed: &Observed) -> Vec<&'static str> {
    let found = run_all(host, expected, observed);
    let helps = |finding: &Finding| !finding.commands.is_empty() || !finding.advice.is_empty();
    assert!(found.iter().all(helps), "{found:?}");
    found.into_iter().map(|finding| finding.code).collect()
}

#[test]
fn configured_server_has_no_findings() {
    assert_eq!(run_all(&good(), &expected(), &Observed::default()), []);
}

fn served(port: u16) -> VipService {
    VipService { vip: vip(), protocol: None, port, rip: RIP.parse().unwrap() }
}

/// Builds a list of TCP listeners.
fn tcp(listeners: &[&str]) -> Vec<(Protocol, Endpoint)> {
    listeners.iter().map(|l| (Protocol::Tcp, l.parse().unwrap())).collect()
}

/// Returns observations with these iptables nat rules and TCP listeners.
fn translated(rules: &[&str], listeners: &[&str]) -> Observed {
    Observed {
        rules: Some(Rules::from_iptables_save(&format!("*nat\n{}\n", rules.join("\n")))),
        listeners: tcp(listeners),
        ..Observed::default()
    }
}

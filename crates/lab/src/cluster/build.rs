//! Builds the machines of a [`Plan`] and injects faults into them.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::net::IpAddr;

use lvs_core::conf::print::print;
use lvs_core::desired;
use lvs_core::ipvs::Ipvs;
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::sys::rtnl::Rtnl;

use super::adapt_config::{ALIVE, CHECK, FILES, PROGRAM};
use super::{Machine, MarkRule, Plan, Service};
use crate::fixtures::example_cluster::{Director, FILE, Side};
use crate::machine::binary_paths::bin;
use crate::{Daemon, Host, Lab};

/// The clients' source prefixes. Every machine reaches them through its default gateway.
const CLIENTS: [&str; 2] = ["198.18.0.0/15", "2001:2::/48"];

/// A running cluster that was built from a [`Plan`].
pub struct Cluster {
    /// The plan from which the cluster was built.
    pub plan: Plan,
    /// The clients' machine.
    pub client_host: Host,
    /// The directors, in the plan's order.
    pub directors: Vec<Director>,
    /// The real servers in the plan's order, each with its application if that is running.
    pub servers: Vec<(Host, Option<Daemon>)>,
    /// The application on each director, if it is running.
    programs: Vec<Option<Daemon>>,
    lab: Lab,
    side: Side,
    segments: BTreeMap<String, String>,
}

impl Cluster {
    /// Boots all machines and starts their applications, without configuring VIPs or starting daemons.
    #[track_caller]
    pub fn new(plan: Plan, side: Side) -> Self {
        let lab = Lab::new();
        let segments = create_segments(&lab, &plan);
        let client_host = boot(&lab, &segments, &plan.client_host);
        let local = CLIENTS.map(|net| format!("ip route add local {net} dev lo\n")).concat();
        run(&client_host, &format!("sysctl -qw net.ipv4.ip_forward=1 net.ipv6.ip_nonlocal_bind=1\n{local}"));
        let mut cluster = Self {
            client_host,
            directors: Vec::new(),
            servers: Vec::new(),
            programs: Vec::new(),
            lab,
            side,
            segments,
            plan,
        };
        for number in 0..cluster.plan.servers.len() {
            let host = boot(&cluster.lab, &cluster.segments, &cluster.plan.servers[number].machine);
            cluster.servers.push((host, None));
            cluster.serve(number);
        }
        for number in 0..cluster.plan.directors.len() {
            let director = cluster.boot_director(number);
            cluster.directors.push(director);
            cluster.programs.push(None);
            cluster.run_program(number);
        }
        cluster
    }

    /// Boots a director without starting its daemons. Can be called again after [`Host::power_off`].
    #[track_caller]
    pub fn boot_director(&self, number: usize) -> Director {
        let planned = &self.plan.directors[number];
        let host = boot(&self.lab, &self.segments, &planned.machine);
        let mut script = "sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1\n".to_owned();
        let _ = writeln!(
            script,
            "mkdir -p /etc/keepalived {FILES}\nln -s {} /run/{PROGRAM}",
            bin("lab").display()
        );
        let _ = writeln!(
            script,
            "echo '#!/bin/sh\nexec {} get \"$1\" \"$2\"' >{CHECK}\nchmod 755 {CHECK}",
            bin("lab").display()
        );
        for file in &planned.config.track_files {
            let _ = writeln!(script, "echo 0 >{}", *file.path);
        }
        for (vip, interface) in &planned.static_vips {
            let len = if vip.is_ipv4() { 32 } else { 128 };
            let _ = writeln!(script, "ip address add {vip}/{len} dev {interface}");
        }
        for MarkRule { mark, vip, protocol } in &planned.marks {
            let tables = if vip.addr.is_ipv4() { "iptables-legacy" } else { "ip6tables-legacy" };
            let protocol = protocol.to_string().to_lowercase();
            let _ = writeln!(
                script,
                "{tables} -t mangle -A PREROUTING -d {} -p {protocol} --dport {} -j MARK --set-mark {mark}",
                vip.addr, vip.port
            );
        }
        run(&host, &script);
        host.write(FILE, &planned.text.clone().unwrap_or_else(|| print(&planned.config)));
        Director::on(host, self.side)
    }

    /// Starts the daemons that a director's configuration needs.
    #[track_caller]
    pub fn start(&mut self, number: usize) {
        let config = &self.plan.directors[number].config;
        for daemon in daemons(self.side, !config.virtual_servers.is_empty(), !config.instances.is_empty()) {
            self.directors[number].restart(daemon);
        }
    }

    /// Starts the application on a real server.
    #[track_caller]
    pub fn serve(&mut self, number: usize) {
        let (host, program) = &mut self.servers[number];
        *program = Some(host.serve(&app_command(&self.plan.servers[number].machine)));
    }

    /// Connects or disconnects all interfaces of a real server.
    #[track_caller]
    pub fn connect(&self, number: usize, is_connected: bool) {
        let machine = &self.plan.servers[number].machine;
        for interface in machine.interfaces.keys() {
            self.lab.set(&machine.name, interface, if is_connected { "up" } else { "down" });
        }
    }

    /// Starts the application on a director, if it has one.
    #[track_caller]
    pub fn run_program(&mut self, number: usize) {
        let machine = &self.plan.directors[number].machine;
        if machine.ports.is_empty() {
            return;
        }
        let words = app_command(machine);
        let script =
            format!("ln -sfn /proc/$$ {ALIVE}; exec /run/{PROGRAM} {}", words.trim_start_matches("lab "));
        self.programs[number] = Some(self.directors[number].host.serve(&["sh", "-c", &script]));
    }

    /// Kills the application on a director.
    pub fn kill_program(&mut self, number: usize) {
        if let Some(program) = self.programs[number].take() {
            program.kill();
        }
    }

    /// Returns true if the director is powered on and has the address.
    #[track_caller]
    pub fn holds(&self, director: usize, addr: IpAddr) -> bool {
        let host = &self.directors[director].host;
        host.is_on()
            && host.on_net(|| {
                let addresses = Rtnl::open().ok().and_then(|mut r| r.addresses().ok());
                addresses.is_some_and(|all| all.iter().any(|a| a.prefix.addr == addr))
            })
    }

    /// Returns a real server's weight in a director's table, or `None` if it is absent. `service` and `server` are
    /// indices into the configuration.
    #[track_caller]
    pub fn weight(&self, director: usize, service: usize, server: usize) -> Option<u32> {
        let config = &self.plan.directors[director].config;
        let read = || Client::open().ok().and_then(|mut client| client.read().ok()).unwrap_or_default();
        let table = self.directors[director].host.on_net(read);
        let keys = &desired::keys(config)[service];
        desired::table_weights(&config.virtual_servers[service], keys, &table)?[server]
    }

    /// Returns the commands that an admin runs to configure the VIPs on a real server.
    pub fn vip_setup_commands(&self, server: usize) -> Vec<String> {
        let vips = &self.plan.servers[server].vips;
        let of = |tunnel: bool| vips.iter().filter(move |(_, t)| **t == tunnel).map(|(vip, _)| *vip);
        let mut lines = Vec::new();
        for (tunnel, device) in [(false, "lo"), (true, "tunl0")] {
            let vips: Vec<String> = of(tunnel).map(|vip| vip.to_string()).collect();
            if vips.is_empty() {
                continue;
            }
            if self.side == Side::Ours {
                lines.push(format!("rs-prep up {}{}", if tunnel { "--tunnel " } else { "" }, vips.join(" ")));
                continue;
            }
            lines.push(
                "sysctl -qw net.ipv4.conf.all.arp_announce=2 net.ipv4.conf.all.arp_ignore=1".to_owned(),
            );
            if tunnel {
                lines.push(
                    "sysctl -qw net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.tunl0.rp_filter=0".to_owned(),
                );
                lines.push("ip link set tunl0 up".to_owned());
            }
            for vip in of(tunnel) {
                lines.push(if vip.is_ipv4() {
                    format!("ip address add {vip}/32 dev {device}")
                } else {
                    format!(
                        "ip address add {vip}/128 dev {} preferred_lft 0",
                        if tunnel { "ip6tnl0" } else { "lo" }
                    )
                });
            }
        }
        lines
    }

    /// Starts a client that sends `rate` requests per second from `addresses`, a prefix or a list. `timeout` is in
    /// milliseconds.
    #[track_caller]
    pub fn start_client(&self, service: &Service, addresses: &str, rate: u32, timeout: u32) -> Daemon {
        let Service { address, client_protocol, .. } = service;
        let client_protocol = client_protocol.word();
        self.client_host.spawn(&format!(
            "lab client {address} --from {addresses} --rate {rate} --timeout {timeout} --protocol {client_protocol}"
        ))
    }
}

/// Creates the network segments and returns the segment of each interface name.
fn create_segments(lab: &Lab, plan: &Plan) -> BTreeMap<String, String> {
    let machines = plan.directors.iter().map(|d| &d.machine).chain([&plan.client_host]);
    let names = machines.flat_map(|m| m.interfaces.keys()).filter(|name| *name != "lo");
    let mut segments = BTreeMap::new();
    let canonical_names: BTreeSet<&String> =
        names.clone().map(|name| plan.segment_aliases.get(name).unwrap_or(name)).collect();
    for (n, segment) in canonical_names.iter().enumerate() {
        lab.segment(&format!("net{n}"));
        let members =
            names.clone().filter(|name| plan.segment_aliases.get(*name).unwrap_or(*name) == *segment);
        segments.extend(members.map(|name| (name.clone(), format!("net{n}"))));
    }
    segments
}

/// Returns the daemons that a configuration needs, starting with the one that manages the IPVS table.
fn daemons(side: Side, has_services: bool, has_instances: bool) -> Vec<&'static str> {
    match side {
        Side::Peer => vec!["keepalived"],
        Side::Ours => {
            let both = [("tcpcheck", has_services), ("vrrpd", has_instances)];
            both.into_iter().filter_map(|(name, needed)| needed.then_some(name)).collect()
        }
    }
}

fn app_command(machine: &Machine) -> String {
    machine.ports.iter().fold(format!("lab app {}", machine.name), |line, port| format!("{line} {port}"))
}

/// Boots a machine with its interfaces and routes.
#[track_caller]
fn boot(lab: &Lab, segments: &BTreeMap<String, String>, machine: &Machine) -> Host {
    let host = lab.bare_host(&machine.name);
    for (name, addresses) in &machine.interfaces {
        let addresses: Vec<String> = addresses.iter().map(ToString::to_string).collect();
        if let Some(segment) = segments.get(name) {
            host.nic_on(segment, name, &addresses.iter().map(String::as_str).collect::<Vec<_>>());
        }
    }
    // Disable ICMP redirects, which would let hosts on the same network bypass the director.
    let mut script = "ip link set lo up\nfor f in /proc/sys/net/ipv4/conf/*/send_redirects /proc/sys/net/ipv4/conf/*/rp_filter; do echo 0 >$f; done\n".to_owned();
    for router in &machine.gateways {
        let _ = writeln!(
            script,
            "ip {} route add default via {router}",
            if router.is_ipv4() { "-4" } else { "-6" }
        );
    }
    run(&host, &script);
    host
}

/// Runs a shell script and panics if any of its commands fails.
#[track_caller]
fn run(host: &Host, script: &str) {
    let output = host.sh(&format!("set -e\n{script}"));
    assert_eq!(output.status, 0, "{output}");
}

//! Builds the cluster, checks its invariants and shuts it down.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use lvs_core::addr::Family;

use super::client::{self, Traffic};
use super::director::DirectorHost;
use super::disk::Disk;
use super::journal::Journal;
use super::network::{Network, route_via};
use super::observe;
use super::process::Process;
use super::responder::Responder;
use super::shared_drains::Evacuations;
use crate::Host;
use crate::storm::check::{
    Expected, Probe, Snapshot, Usage, Violation, check_converged, check_stopped, had_no_reason_to_announce,
    probes,
};
use crate::storm::plan::topology::{MAIN_PORT, NAT_CLIENT, SECOND_PORT, UDP_PORT};
use crate::storm::plan::{DaemonOp, Director, Instance, Layout, Node, Program, Settings};

/// A running cluster and the state that it is expected to converge to.
pub struct Cluster {
    pub(super) expected: Expected,
    pub(super) journal: Journal,
    traffic: Option<Traffic>,
    pub(super) evacuations: Evacuations,
    /// The running services of the real servers and the sorry server.
    pub(super) services: BTreeMap<Node, Responder>,
    pub(super) directors: BTreeMap<Director, DirectorHost>,
    pub(super) hosts: BTreeMap<Node, Host>,
    pub(super) network: Network,
}

impl Cluster {
    /// Boots all hosts and starts the daemons.
    pub fn new(settings: &Settings) -> Self {
        Self::with_journal(settings, Journal::default())
    }

    pub(super) fn with_journal(settings: &Settings, journal: Journal) -> Self {
        let mut cluster = Self {
            expected: Expected::new(settings.clone()),
            journal,
            traffic: None,
            evacuations: Evacuations::default(),
            services: BTreeMap::new(),
            directors: BTreeMap::new(),
            hosts: BTreeMap::new(),
            network: Network::new(settings.layout()),
        };
        cluster.hosts.insert(Node::Client, cluster.network.boot(Node::Client));
        if !matches!(settings.layout(), Layout::Vrrp | Layout::Local) {
            let servers = settings.servers().iter().map(|server| Node::Server(*server));
            servers.chain([Node::Sorry]).for_each(|node| cluster.boot_server(node));
        }
        settings.directors().iter().for_each(|director| cluster.boot_director(*director, &Disk::default()));
        cluster
    }

    pub(super) fn layout(&self) -> Layout {
        self.expected.settings.layout()
    }

    fn boot_server(&mut self, node: Node) {
        let host = self.network.boot(node);
        let (ipv4_vip, ipv6_vip) = (Instance::A.vip(), Instance::C.vip());
        if self.layout() == Layout::Nat {
            route_via(&host, NAT_CLIENT, ipv4_vip);
            host.ok(&format!("rs-prep up {ipv6_vip}"));
        } else if self.expected.settings.is_on("tunnel") {
            host.ok(&format!("rs-prep up --tunnel {ipv4_vip}"));
            host.ok(&format!("rs-prep up {ipv6_vip}"));
        } else {
            host.ok(&format!("rs-prep up {ipv4_vip} {ipv6_vip}"));
        }
        self.hosts.insert(node, host);
        self.start_service(node);
    }

    pub(super) fn boot_director(&mut self, id: Director, disk: &Disk) {
        let (node, settings) = (Node::Director(id), self.expected.settings.clone());
        let host = self.network.boot(node);
        disk.mount(&host);
        let mut director = DirectorHost::new(id, host.clone(), &settings, &self.journal);
        self.hosts.insert(node, host);
        if settings
            .servers()
            .iter()
            .any(|server| settings.host_of(*server) == node && self.expected.is_up(*server))
        {
            self.start_service(node);
        }
        if !settings.is_compared() {
            settings.programs().iter().for_each(|program| director.operate(DaemonOp::Start, *program));
        }
        self.directors.insert(id, director);
    }

    pub(super) fn start_service(&mut self, node: Node) {
        let has_vip = self.layout() != Layout::Nat && !self.expected.settings.has_own_server();
        let udp_address = if has_vip { Instance::A.vip() } else { node.address(Family::Inet) };
        let udp = Some(SocketAddr::new(udp_address, UDP_PORT));
        let host = &self.hosts[&node];
        self.services.entry(node).or_insert_with(|| Responder::start(host, &[MAIN_PORT, SECOND_PORT], udp));
    }

    /// Fills the connection table and starts the client's background traffic.
    pub fn start_traffic(&mut self) {
        let closed = self.expected.settings.get("closed");
        self.hosts[&Node::Client].on_net(|| client::close_connections(closed)).expect("a raw socket");
        self.traffic = Some(Traffic::start(
            &self.hosts[&Node::Client],
            &self.expected.settings,
            &self.evacuations,
            &self.journal,
        ));
    }

    /// Stops the background traffic and returns the number of requests that it made.
    pub fn stop_traffic(&mut self) -> u64 {
        self.traffic.take().map_or(0, Traffic::stop)
    }

    pub(super) fn snapshots(&self) -> Vec<Snapshot> {
        self.directors
            .iter()
            .map(|(id, director)| observe::snapshot(*id, &director.host, self.layout()))
            .collect()
    }

    /// Checks the invariants of a converged cluster once. No VRRP state may be younger than `stable_for`.
    pub fn check(&self, stable_for: Duration) -> Vec<Violation> {
        let snapshots = self.snapshots();
        let violations = check_converged(&self.expected, &snapshots, stable_for);
        if !violations.is_empty() {
            return violations;
        }
        // A failing probe takes seconds, so the first one ends the check.
        let first_failure =
            |snapshot| probes(&self.expected, snapshot).iter().find_map(|probe| self.probe(probe));
        Vec::from_iter(snapshots.iter().find_map(first_failure))
    }

    fn probe(&self, probe: &Probe) -> Option<Violation> {
        let (client, layout, vip) = (&self.hosts[&Node::Client], self.layout(), probe.target.addr);
        if layout == Layout::Announce {
            // The client plays the router that learns the announced VIP.
            route_via(client, vip, Node::Director(probe.director).address(Family::of(vip)));
        }
        let violation = client.on_net(|| client::probe(layout, probe))?;
        let master = observe::snapshot(probe.director, &self.directors[&probe.director].host, layout);
        let since_partition = self.network.since_partition(probe.director);
        if since_partition.is_some_and(|since| had_no_reason_to_announce(&self.expected, &master, vip, since))
        {
            self.journal
                .note(format!("expiring neighbor entries for {vip}, which a partition may have left stale"));
            self.hosts.values().for_each(|host| drop(host.ok(&format!("ip neigh flush to {vip}"))));
        }
        Some(violation)
    }

    fn processes(&mut self) -> impl Iterator<Item = &mut Process> {
        self.directors.values_mut().flat_map(|director| director.processes.values_mut())
    }

    /// Returns the name and resource usage of each daemon, and records excessive growth as a violation.
    pub fn measure(&mut self) -> Vec<(String, Usage)> {
        self.processes().filter_map(|process| Some((process.name().to_owned(), process.measure()?))).collect()
    }

    /// Stops all daemons and records what they leave behind as a violation.
    pub fn shut_down(&mut self) {
        let before = self.snapshots();
        // The systemd units stop in this order.
        for program in [Program::Vrrpd, Program::Tcpcheck] {
            self.directors.values_mut().for_each(|director| director.operate(DaemonOp::Stop, program));
            for director in self.directors.values_mut() {
                director.is_running_after_reaping(program);
            }
        }
        for (before, after) in before.iter().zip(self.snapshots()) {
            let director = &self.directors[&after.director];
            if !self.expected.settings.runs_keepalived(after.director) {
                let nft_tables = director.host.ok("nft list tables");
                self.journal.report(check_stopped(&self.expected, &before.table, &after, &nft_tables));
            }
        }
    }

    /// Removes and returns the violations that were recorded so far.
    pub fn take_violations(&self) -> Vec<Violation> {
        self.journal.take_violations()
    }

    /// Removes and returns the actions and daemon logs that were recorded so far.
    pub fn take_log(&mut self) -> String {
        self.processes().for_each(|process| drop(process.flush_log()));
        self.journal.take_log()
    }
}

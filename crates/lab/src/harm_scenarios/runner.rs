//! Builds the site, and runs a group of scenarios on it.

use std::net::SocketAddr;
use std::thread::{self, Scope};
use std::time::Duration;

use super::clients::{self, Impact};
use super::faulty_server::Backend;
use super::probe_counter::ProbeCounter;
use super::scenario::{FAULT_START, Fault, Scenario, Timeline};
use crate::fixtures::checker_pair_with_clients::{Site, VIP};
use crate::{Daemon, SECONDS, pause, wait};

/// The port of the first scenario; the others follow.
const FIRST_PORT: u16 = 8000;

/// The result of one scenario.
#[derive(Debug)]
pub struct Comparison {
    /// The scenario that was run.
    pub scenario: Scenario,
    /// The impact on the clients of the director that runs tcpcheck.
    pub tcpcheck: Impact,
    /// The impact on the clients of the director that runs keepalived.
    pub keepalived: Impact,
}

impl Comparison {
    /// Returns true if tcpcheck has more failed requests, broken connections or moved clients than keepalived.
    pub fn is_worse(&self) -> bool {
        let (ours, peer) = (&self.tcpcheck, &self.keepalived);
        ours.failed > peer.failed || ours.broken > peer.broken || ours.moved > peer.moved
    }
}

/// Ends the threads of a run when it is dropped, also during a panic.
struct EndOnDrop<'a>(&'a Timeline);

impl Drop for EndOnDrop<'_> {
    fn drop(&mut self) {
        self.0.end();
    }
}

struct Run<'a> {
    scenarios: Vec<(u16, &'a Scenario)>,
    site: Site,
    /// A counter of health check connections for each real server.
    counters: Vec<ProbeCounter>,
    timeline: Timeline,
}

/// Plays scenarios concurrently and returns their results in the same order.
///
/// Both directors have `expire_nodest_conn` and `expire_quiescent_template` set, so that clients are affected if a
/// real server is wrongly removed or set to weight 0.
///
/// # Panics
/// Panics if the lab fails, or if tcpcheck or keepalived exits.
pub fn play(scenarios: &[Scenario]) -> Vec<Comparison> {
    let servers = scenarios.iter().map(|scenario| scenario.weights.len()).max().unwrap_or(0);
    let site = Site::new(servers as u8);
    let counters =
        site.servers.iter().map(|s| s.host.on_net(ProbeCounter::new).expect("a raw socket")).collect();
    let run = Run {
        scenarios: (FIRST_PORT..).zip(scenarios).collect(),
        site,
        counters,
        timeline: Timeline::default(),
    };
    thread::scope(|scope| {
        let _end = EndOnDrop(&run.timeline);
        run.start_servers(scope);
        let daemons = run.start_directors();
        run.timeline.start();
        let results = run.play();
        for daemon in &daemons {
            assert!(daemon.running(), "{}", daemon.log());
        }
        results
    })
}

impl Run<'_> {
    fn start_servers<'scope>(&'scope self, scope: &'scope Scope<'scope, '_>) {
        for counter in &self.counters {
            scope.spawn(|| counter.run(&self.timeline));
        }
        for &(port, scenario) in &self.scenarios {
            for (number, server) in (1..).zip(&self.site.servers).take(scenario.weights.len()) {
                let backend =
                    server.host.on_net(|| Backend::new(*scenario, number, port)).expect("a listener");
                scope.spawn(|| server.host.on_net(|| backend.run(&self.timeline)).expect("a real server"));
            }
        }
    }

    /// Starts both programs, and waits until each has checked every server.
    fn start_directors(&self) -> [Daemon; 2] {
        let config: String = self.scenarios.iter().map(|(port, scenario)| scenario.config(*port)).collect();
        for setup in self.site.setups() {
            setup
                .director
                .ok("sysctl -qw net.ipv4.vs.expire_nodest_conn=1 net.ipv4.vs.expire_quiescent_template=1");
        }
        let daemons = self.site.setups().map(|setup| setup.start(&config, ""));
        for &(port, scenario) in &self.scenarios {
            let counters = &self.counters[..scenario.weights.len()];
            let is_checked = || counters.iter().all(|c| c.count(0, port) > 0 && c.count(1, port) > 0);
            wait(30 * SECONDS, "the first health checks", is_checked);
        }
        daemons
    }

    fn play(&self) -> Vec<Comparison> {
        thread::scope(|scope| {
            let start = |&(port, scenario): &(u16, &Scenario)| {
                let scenario = *scenario;
                scope.spawn(move || self.administer(&scenario, port));
                (
                    scenario,
                    [0, 1].map(|director| scope.spawn(move || self.measure(&scenario, port, director))),
                )
            };
            let running: Vec<_> = self.scenarios.iter().map(start).collect();
            let results = running.into_iter().map(|(scenario, threads)| {
                let [tcpcheck, keepalived] = threads.map(|thread| thread.join().expect("the clients"));
                Comparison { scenario, tcpcheck, keepalived }
            });
            results.collect()
        })
    }

    /// Runs the clients of one director. Probes are counted while new clients arrive.
    fn measure(&self, scenario: &Scenario, port: u16, director: usize) -> Impact {
        let setup = self.site.setups()[director];
        let service = SocketAddr::new(VIP.parse().expect("an address"), port);
        let network = setup.from.parse().expect("a network");
        let probes = || self.counters.iter().map(|counter| counter.count(director, port)).sum::<usize>();
        let before = probes();
        thread::scope(|scope| {
            let counted = scope.spawn(|| {
                self.wait_until(scenario.duration);
                probes() - before
            });
            let impact = setup.clients.on_net(|| clients::run(scenario, service, network, &self.timeline));
            Impact { probes: counted.join().expect("the probe count"), ..impact.expect("the clients") }
        })
    }

    /// Injects the faults that happen on the directors.
    fn administer(&self, scenario: &Scenario, port: u16) {
        let (ours, peer) = (&self.site.ours.director, &self.site.peer.director);
        self.wait_until(FAULT_START);
        if scenario.fault == Fault::Drain {
            ours.ok(&format!("tcpcheck drain 10.0.0.1:{port}"));
            peer.ok(&format!("ipvsadm -e -t {VIP}:{port} -r 10.0.0.1:{port} -g -w 0"));
        }
    }

    fn wait_until(&self, elapsed: Duration) {
        while self.timeline.elapsed() < elapsed {
            pause(elapsed.saturating_sub(self.timeline.elapsed()));
        }
    }
}

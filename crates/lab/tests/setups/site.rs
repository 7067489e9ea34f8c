//! A running setup: its machines, its clients, and what has happened since the start of the current event.

use std::collections::BTreeMap;

use lab::fixtures::programs;
use lab::{Daemon, Lab, SECONDS, pause, wait};
use lvs_core::sys::clock;
use lvs_core::time::Time;

use crate::clients::{Clients, Sample};
use crate::machine::{Machine, Mistake, Rejected};
use crate::setup::{A, B, DIRECTORS, Kind, Node, Setup};

/// The number of check intervals within which every setup must have reacted to an event. The slowest reactions, the
/// removal of a silent server and the failover that may follow, take up to ten with `--timeout 1s`.
pub(crate) const SETTLE_INTERVALS: usize = 12;
/// The number of check intervals in which new directors check every server and find each other.
const STARTUP_INTERVALS: usize = 4;

pub(crate) struct Site<'a> {
    pub(crate) setup: &'a Setup,
    pub(crate) clients: Clients<'a>,
    /// The machines that have power.
    machines: BTreeMap<Node, Machine<'a>>,
    lab: Lab,
    event_start: Time,
    initial_master: Node,
    commands: Vec<(Time, String)>,
}

impl<'a> Site<'a> {
    /// Boots all machines, with a as the master.
    pub(crate) fn build(setup: &'a Setup) -> Result<Self, Rejected> {
        let lab = Lab::new();
        let mut site = Self {
            setup,
            clients: Clients::new(&lab, setup),
            machines: BTreeMap::new(),
            lab,
            event_start: clock::now(),
            initial_master: A,
            commands: Vec::new(),
        };
        for node in setup.servers().into_iter().chain(DIRECTORS) {
            site.machines.entry(node).or_insert_with(|| Machine::boot(&site.lab, setup, node));
        }
        if setup.vip.is_ipv6() {
            for machine in site.machines.values() {
                wait(10 * SECONDS, "the end of duplicate address detection", || {
                    pause(SECONDS);
                    machine.host.ok("ip address show tentative").is_empty()
                });
            }
        }
        site.machine(A).start_director(None)?;
        site.wait_for_master(A);
        site.machine(B).start_director(None)?;
        site.clients.run(STARTUP_INTERVALS);
        Ok(site)
    }

    pub(crate) fn machine(&mut self, node: Node) -> &mut Machine<'a> {
        self.machines.get_mut(&node).expect("a machine that has power")
    }

    pub(crate) fn power_off(&mut self, node: Node) {
        if let Some(machine) = self.machines.remove(&node) {
            machine.host.power_off();
        }
    }

    pub(crate) fn power_on(&mut self, node: Node, mistake: Option<Mistake>) -> Result<(), Rejected> {
        let mut machine = Machine::boot(&self.lab, self.setup, node);
        if node.is_director() {
            machine.start_director(mistake)?;
        }
        self.machines.insert(node, machine);
        Ok(())
    }

    /// Separates a director from the real servers, or reconnects it. It still reaches its peer and the clients.
    pub(crate) fn set_isolated(&self, director: Node, is_isolated: bool) {
        let state = if is_isolated { "on" } else { "off" };
        let mut batch = String::new();
        for node in self.machines.keys().filter(|node| **node == director || !node.is_director()) {
            batch += &format!("link set dev {} isolated {state}\n", self.lab.port(node.name, "ens192"));
        }
        let output = self.lab.switch().input("bridge -batch -", &batch);
        assert_eq!(output.status, 0, "{output}");
    }

    /// Sends traffic while the directors react. The time is fixed, because doing nothing is often the right reaction.
    pub(crate) fn settle(&mut self) {
        self.clients.run(SETTLE_INTERVALS);
    }

    /// Sends traffic for the time that a longer timeout adds to the reaction to a silent server.
    pub(crate) fn wait_for_timeouts(&mut self) {
        self.clients.run(self.setup.extra_timeout_intervals());
    }

    pub(crate) fn wait_for_master(&self, director: Node) {
        wait(30 * SECONDS, &format!("the VIP on {}", director.name), || self.masters() == [director]);
    }

    /// Runs a command under test and returns its exit status, or `None` if the machine is off.
    pub(crate) fn run(&mut self, node: Node, line: &str) -> Option<i32> {
        let output = self.machines.get(&node)?.host.run(&programs::resolve(line));
        self.commands.push((clock::now(), output.to_string()));
        Some(output.status)
    }

    /// Returns the exit status of `tcpcheck status` on each director that should run tcpcheck.
    pub(crate) fn tcpcheck_status(&mut self) -> [Option<i32>; 2] {
        if self.setup.kind == Kind::FloatingIp {
            return [None; 2];
        }
        DIRECTORS.map(|director| self.run(director, "tcpcheck status"))
    }

    /// Waits until the clients and `tcpcheck status` have these results again. Returns false on timeout.
    pub(crate) fn returns_to(&mut self, clients: &Sample, status: [Option<i32>; 2]) -> bool {
        for _ in 0..SETTLE_INTERVALS {
            self.clients.run(2);
            if self.clients.sample() == *clients && self.tcpcheck_status() == status {
                return true;
            }
        }
        false
    }

    /// Restarts the log, the VIP's path and the proxy.
    pub(crate) fn begin_event(&mut self, master: Node) {
        self.wait_for_master(master);
        self.clients.restart_proxy();
        self.initial_master = master;
        self.event_start = clock::now();
    }

    fn masters(&self) -> Vec<Node> {
        DIRECTORS.into_iter().filter(|node| self.machines.get(node).is_some_and(Machine::holds_vip)).collect()
    }

    /// Returns the directors that have had the VIP during this event, in order. The last entry has it now.
    pub(crate) fn vip_path(&self) -> Vec<&'static str> {
        let mut takeovers = vec![(self.event_start, self.initial_master.name)];
        for (node, machine) in &self.machines {
            for (at, is_added) in machine.vip_changes() {
                if is_added && at > self.event_start {
                    takeovers.push((at, node.name));
                }
            }
        }
        takeovers.sort();
        let mut path: Vec<_> = takeovers.into_iter().map(|(_, name)| name).collect();
        path.push(match self.masters()[..] {
            [] => "none",
            [master] => master.name,
            _ => "both",
        });
        path.dedup();
        path
    }

    /// Returns the output of the commands and daemons during this event.
    pub(crate) fn log(&self) -> String {
        let mut entries = self.commands.clone();
        for (node, machine) in &self.machines {
            for line in machine.daemons.iter().flat_map(Daemon::lines) {
                entries.push((line.at, format!("{}: {}", node.name, line.text)));
            }
        }
        entries.retain(|(at, _)| *at >= self.event_start);
        entries.sort_by_key(|(at, _)| *at);
        let mut log = String::new();
        for (at, text) in entries {
            log += &format!("{:6.2} {text}\n", (at - self.event_start).as_secs_f64());
        }
        log
    }
}

//! Restarts every real server with `tcpcheck roll`, and counts the requests that fail meanwhile.

use lab::SECONDS;
use lvs_core::sys::clock;

use crate::console::{Paint, Verbosity};
use crate::report::Span;
use crate::simulation::Simulation;

/// The roll's command. The hosts have no SSH, so it waits until the simulation has restarted the server.
const COMMAND: &str = "/etc/restart";
const RESTARTED_FIFO: &str = "/run/restarted";

/// The result of a roll.
pub(crate) struct Roll {
    pub(crate) has_finished: bool,
    pub(crate) requests: usize,
    pub(crate) lost: usize,
    /// The longest outage of any service.
    pub(crate) outage: Span,
}

/// Runs the roll on the director that holds the first service's VIP.
pub(crate) fn run(sim: &mut Simulation<'_>) -> Roll {
    sim.console.step("A deployment restarts each real server");
    let mut addresses = Vec::new();
    for server in &sim.cluster.plan.servers {
        addresses.extend(server.machine.interfaces.values().flatten().next().map(|a| a.addr.to_string()));
    }
    let master = sim.holder(0);
    let host = &sim.cluster.directors[master].host;
    host.ok(&format!("mkfifo {RESTARTED_FIFO}"));
    host.script(COMMAND, &format!("read -r _ <{RESTARTED_FIFO}"));
    // The kernel still counts the connections that the earlier faults have broken. Settling would take two more checks
    // of each server, which are 6 s apart.
    let line = format!("tcpcheck roll --grace 0.5s --settle 0 {} -- {COMMAND}", addresses.join(" "));
    sim.console.prompt(Verbosity::Steps, host, &line);
    let (begin, roll) = (clock::now(), host.spawn(&line));

    let (mut lines_read, mut restarted) = (0, 0);
    let end = sim.watch(60 * SECONDS, |sim| {
        let has_exited = !roll.running();
        for line in roll.lines_after(lines_read) {
            lines_read += 1;
            sim.console.output(Verbosity::Steps, &line.text);
            if line.text.ends_with(&format!("running {COMMAND}")) {
                sim.cluster.servers[restarted].1 = None;
                sim.cluster.serve(restarted);
                sim.cluster.directors[master].host.sh(&format!("echo >{RESTARTED_FIFO}"));
                restarted += 1;
            }
        }
        has_exited
    });
    // A request that times out is reported late.
    sim.pass(SECONDS);

    let has_finished = end.is_some() && roll.wait_for_exit(SECONDS) == 0;
    let mut result = Roll { has_finished, requests: 0, lost: 0, outage: Span::default() };
    for service in 0..sim.clients.len() {
        let traffic = sim.clients[service].between(begin, clock::now());
        result.requests += traffic.0.len();
        result.lost += traffic.failed();
        for (why, count) in traffic.reasons() {
            sim.console
                .detail(Paint::Bad, &format!("{}: {count} {why}", sim.cluster.plan.services[service].name));
        }
        if let Some((from, to)) = traffic.worst() {
            result.outage = result.outage.max(sim.span(from, to));
        }
    }
    result
}

//! Restarts every real server with `tcpcheck roll`, and counts the requests that fail meanwhile.

use lab::SECONDS;
use lvs_core::sys::clock;

use crate::console::{Paint, Verbosity};
use crate::report::Span;
use crate::simulation::Simulation;

/// The directory of the manual's program `update`. The hosts have no SSH, so the program prints [`RESTART_REQUEST`] and its
/// argument, and waits until the simulation has restarted that server.
const PROGRAM_DIRECTORY: &str = "/run";
const RESTART_REQUEST: &str = "restart requested for ";
const RESTARTED_FIFO: &str = "/run/restarted";

/// The result of a roll.
pub(crate) struct Roll {
    pub(crate) has_finished: bool,
    pub(crate) requests: usize,
    pub(crate) lost: usize,
    /// The longest outage of any service.
    pub(crate) outage: Span,
}

/// Runs the roll `command` on the director that holds the first service's VIP.
pub(crate) fn run(sim: &mut Simulation<'_>, command: &str) -> Roll {
    sim.console.step("A deployment restarts one real server at a time");
    let host = sim.cluster.directors[sim.holder(0)].host.clone();
    host.ok(&format!("mkfifo {RESTARTED_FIFO}"));
    let program = format!("echo \"{RESTART_REQUEST}$1\"; read -r _ <{RESTARTED_FIFO}");
    host.script(&format!("{PROGRAM_DIRECTORY}/update"), &program);
    sim.console.prompt(Verbosity::Steps, &host, command);
    let begin = clock::now();
    let roll = host.spawn(&["sh", "-c", &format!("cd {PROGRAM_DIRECTORY} && exec {command}")]);

    let mut lines_read = 0;
    let end = sim.watch(60 * SECONDS, |sim| {
        let has_exited = !roll.running();
        for line in roll.lines_after(lines_read) {
            lines_read += 1;
            if let Some(address) = line.text.strip_prefix(RESTART_REQUEST) {
                restart_server(sim, address);
                host.write(RESTARTED_FIFO, "\n");
            } else if is_progress_of_later_server(&line.text) {
                sim.console.output(Verbosity::Details, &line.text);
            } else {
                sim.console.output(Verbosity::Steps, &line.text);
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

/// Returns true for a line that only repeats a step of the first server, other than the server's return.
fn is_progress_of_later_server(line: &str) -> bool {
    line.starts_with('[') && !line.starts_with("[1/") && !line.contains("back in service")
}

fn restart_server(sim: &mut Simulation<'_>, address: &str) {
    for number in 0..sim.cluster.servers.len() {
        let mut addresses = sim.cluster.plan.servers[number].machine.interfaces.values().flatten();
        if addresses.any(|own| own.addr.to_string() == address) {
            sim.cluster.servers[number].1 = None;
            sim.cluster.serve(number);
        }
    }
}

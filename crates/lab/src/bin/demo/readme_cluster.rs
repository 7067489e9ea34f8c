//! `./scripts/demo` without options: builds and operates the README's cluster with the README's commands.
//!
//! The machines and the downtime limits are planned from a keepalived.conf with the same settings. Only `--peer` runs that file.

use anyhow::Result;
use lab::cluster::Plan;
use lab::fixtures::example_cluster::{FILE, VIP};
use lab::fixtures::manual::{block, commands, needs_systemd};
use lab::fixtures::readme_setup::{
    DIRECTOR_BLOCK, EDIT_BLOCK, NEW_SERVER_BLOCK, RULES_FILE, SERVER_BLOCK, Variant, add_server_command,
    start_units,
};
use lab::fixtures::units::OPTIONS_FILE;
use lab::{Host, SECONDS};
use lvs_core::sys::clock;

use crate::console::{Console, Verbosity};
use crate::faults::Row;
use crate::simulation::{START_TIMEOUT, Simulation};
use crate::{config_files, faults, roll};

/// The last byte of each real server's address, in the order of the plan. The first one joins the running cluster.
const SERVERS: [u8; 3] = [108, 109, 110];

pub(crate) fn plan(console: &Console) -> Result<Plan> {
    let text = Variant::Plain.keepalived_conf(&SERVERS);
    console.details(&[format!("The limits refer to this equivalent of the README's setup:\n{text}")]);
    let file = (FILE, text.into_bytes());
    let mut plan = config_files::plan_from_texts(&[file.clone(), file])?;
    plan.notes.clear();
    Ok(plan)
}

/// Sets up the first two real servers and both directors.
pub(crate) fn build(sim: &mut Simulation<'_>) {
    sim.console.step("Two real servers are prepared");
    for (number, level) in [(1, Verbosity::Steps), (2, Verbosity::Details)] {
        run(sim.console, level, &sim.cluster.servers[number].0, SERVER_BLOCK);
    }
    sim.console.step("Both directors get the same commands (systemctl is simulated)");
    for (number, level) in [(0, Verbosity::Steps), (1, Verbosity::Details)] {
        let host = sim.cluster.directors[number].host.clone();
        host.ok(&["rm", FILE]);
        run(sim.console, level, &host, DIRECTOR_BLOCK);
        sim.cluster.directors[number] = start_units(host);
        sim.watch(START_TIMEOUT, |sim| sim.cluster.directors[0].holds_vip());
    }
}

/// Changes the cluster and deploys to it as the manual says, and then runs all faults.
pub(crate) fn operate(sim: &mut Simulation<'_>, alive: &[bool]) -> Vec<Row> {
    show_status(sim);
    add_server(sim);
    change_configuration(sim);
    // The default times would make the roll take over half a minute.
    let command =
        block("operating#deploy-to-the-real-servers:2").replacen("roll", "roll --grace 1s --settle 1s", 1);
    sim.roll = Some(roll::run(sim, command.trim_end()));
    let master = &sim.cluster.directors[0].host;
    sim.boot_files = [OPTIONS_FILE, RULES_FILE].map(|path| (path, master.read(path))).into();
    faults::all(sim, alive)
}

/// Starts the first director after a reboot, from the files that it had saved.
pub(crate) fn start_after_reboot(sim: &mut Simulation<'_>) {
    let host = sim.cluster.directors[0].host.clone();
    host.ok(&["rm", FILE]);
    host.ok("mkdir -p /etc/lvs");
    for (path, text) in &sim.boot_files {
        host.write(path, text);
    }
    sim.cluster.directors[0] = start_units(host);
}

fn show_status(sim: &mut Simulation<'_>) {
    let master = sim.cluster.directors[0].host.clone();
    sim.watch(START_TIMEOUT, |sim| {
        sim.pass(SECONDS);
        master.run("vrrpd status").stdout.contains(": equal")
    });
    sim.console.step("The cluster serves its clients");
    let status = sim.console.command(Verbosity::Details, &master, "vrrpd status").stdout;
    sim.console.prompt(Verbosity::Steps, &master, "vrrpd status");
    let comparison = status.lines().skip_while(|line| !line.starts_with("other director"));
    for line in status.lines().take(1).chain(["  ..."]).chain(comparison.take(1)) {
        sim.console.output(Verbosity::Steps, line);
    }
    // tcpcheck prints a table only on a terminal.
    sim.console.prompt(Verbosity::Steps, &master, "tcpcheck status");
    for line in master.ok(&["script", "-qec", "env NO_COLOR=1 tcpcheck status", "/dev/null"]).lines() {
        sim.console.output(Verbosity::Steps, line);
    }
}

fn add_server(sim: &mut Simulation<'_>) {
    sim.console.step("A third server is prepared, and added on both directors");
    let server = sim.cluster.servers[0].0.clone();
    run(sim.console, Verbosity::Details, &server, SERVER_BLOCK);
    let begin = clock::now();
    for (director, level) in sim.cluster.directors.iter().rev().zip([Verbosity::Steps, Verbosity::Details]) {
        let shown =
            format!("{}    # add: {}", block(EDIT_BLOCK).trim_end(), block(NEW_SERVER_BLOCK).trim_end());
        apply(sim.console, level, &director.host, (&shown, &add_server_command()), 0);
    }
    let served_at = sim.watch(START_TIMEOUT, |sim| {
        sim.clients[0].between(begin, clock::now()).by_server().contains_key(server.name())
    });
    assert!(served_at.is_some(), "the added server {} gets no clients", server.name());
}

fn change_configuration(sim: &Simulation<'_>) {
    sim.console.step("A mistyped VIP is refused, and a new health page is applied");
    let (master, backup) = (&sim.cluster.directors[0].host, &sim.cluster.directors[1].host);
    let edit = |level, host, (old, new): (&str, &str), status| {
        let shown = format!("lvs-apply --edit options    # change {old} to {new}");
        let command = format!("EDITOR='sed -i \"s|{old}|{new}|\"' lvs-apply --edit options");
        apply(sim.console, level, host, (&shown, &command), status);
    };

    edit(Verbosity::Steps, backup, (&format!("--vip {VIP}"), "--vip 192.168.15.11"), 1);
    for (host, level) in [(backup, Verbosity::Steps), (master, Verbosity::Details)] {
        edit(level, host, ("/healthz", "/ready"), 0);
    }
}

/// Shows one form of an `lvs-apply` command, and runs another, whose editor is a script. Prints its failed tests and its
/// success at `level`. Panics unless it exits with `status`.
fn apply(console: &Console, level: Verbosity, host: &Host, (shown, command): (&str, &str), status: i32) {
    console.prompt(level, host, shown);
    let output = host.sh(command);
    assert_eq!(output.status, status, "{output}");
    for line in output.stdout.lines() {
        let is_result = line.contains("FAILED") || line.starts_with("Applied");
        console.output(if is_result { level } else { Verbosity::Details }, line);
    }
}

/// Prints a block's commands at `level` and runs them. Their output is logged as details. Panics if one fails.
fn run(console: &Console, level: Verbosity, host: &Host, name: &str) {
    for command in &commands(&block(name)) {
        console.prompt(level, host, command);
        if needs_systemd(command) {
            continue;
        }
        let output = host.sh(command);
        assert_eq!(output.status, 0, "{output}");
        for line in output.stdout.lines().chain(output.stderr.lines()) {
            console.output(Verbosity::Details, line);
        }
    }
}

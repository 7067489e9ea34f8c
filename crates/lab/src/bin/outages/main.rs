//! The guest side of `scripts/bench cluster`: measures how long clients fail after each fault, beside keepalived.
//!
//! An outage depends on when the fault falls between two advertisements or health checks. Every program therefore gets each
//! fault at the same fractions of that interval, counted from a packet on the wire.

mod recommended;
mod site;

use std::io::{Write, stdout};
use std::time::Duration;

use anyhow::{Result, bail};
use lab::{SECONDS, pause};
use lvs_core::sys::clock;

use site::{Fault, Program, Setup, Site};

/// The moments of the faults, as fractions of the interval.
const PHASES: [f64; 5] = [0.1, 0.3, 0.5, 0.7, 0.9];

const SERVER_FAULTS: &[Fault] = &[Fault::ServerCrashes, Fault::ServerVanishes];
const ALL_FAULTS: &[Fault] =
    &[Fault::MasterLosesPower, Fault::MasterStops, Fault::ServerCrashes, Fault::ServerVanishes];

fn main() -> Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    match arguments.as_slice() {
        [] => measure_recommended(),
        [file] => measure_outages(
            &read(file)?,
            ALL_FAULTS,
            &[Program::Separate, Program::DropIn, Program::Keepalived],
        ),
        [file, minutes] => count_false_alarms(&read(file)?, minutes.parse()?),
        _ => bail!("usage: outages [FILE [MINUTES without a fault]]"),
    }
}

fn read(file: &str) -> Result<Setup> {
    Ok(Setup { config: std::fs::read_to_string(file)?, ..Setup::default() })
}

fn measure_recommended() -> Result<()> {
    for (is_persistent, sysctl, faults) in [
        (false, None, ALL_FAULTS),
        (true, None, SERVER_FAULTS),
        (true, Some("net.ipv4.vs.expire_quiescent_template=1"), SERVER_FAULTS),
    ] {
        writeln!(stdout(), "persistence: {is_persistent}; sysctl: {}", sysctl.unwrap_or("none"))?;
        let (config, rules) =
            (recommended::keepalived_conf(is_persistent), recommended::rules(is_persistent));
        measure_outages(
            &Setup { config, rules, sysctl },
            faults,
            &[Program::Recommended, Program::Keepalived],
        )?;
    }
    Ok(())
}

fn measure_outages(setup: &Setup, faults: &[Fault], programs: &[Program]) -> Result<()> {
    writeln!(
        stdout(),
        "| Fault | Program | New clients: mean, worst | Returning clients |\n|---|---|---|---|"
    )?;
    for &fault in faults {
        for &program in programs {
            let (mut new, mut persistent) = (Vec::new(), Vec::new());
            for phase in PHASES {
                let mut site = Site::start(setup, program);
                let failed_at = site.inject(fault, phase)?;
                let [of_new, of_persistent] = site.outages(failed_at)?;
                new.push(of_new);
                persistent.push(of_persistent);
            }
            writeln!(stdout(), "| {fault:?} | {program:?} | {} | {} |", summary(&new), summary(&persistent))?;
        }
    }
    Ok(())
}

fn summary(outages: &[Duration]) -> String {
    let mean = outages.iter().sum::<Duration>() / outages.len() as u32;
    let worst = outages.iter().max().unwrap_or(&Duration::ZERO);
    format!("{:.2} s, {:.2} s", mean.as_secs_f64(), worst.as_secs_f64())
}

/// Runs two healthy clusters side by side, with clients and a busy loop on each master. Both commands write the same log lines.
fn count_false_alarms(setup: &Setup, minutes: u32) -> Result<()> {
    let programs = [Program::DropIn, Program::Keepalived];
    let sites = programs.map(|program| Site::start(setup, program));
    let _busy_loops =
        sites.each_ref().map(|site| site.master.host.spawn(&["sh", "-c", "while :; do :; done"]));
    let start = clock::now();
    pause(minutes * 60 * SECONDS);
    writeln!(
        stdout(),
        "| In {minutes} min | Failovers | Removed servers | Failed requests |\n|---|---|---|---|"
    )?;
    for (program, site) in programs.iter().zip(&sites) {
        let failovers = site.backup.count_log_lines(start, "Entering MASTER STATE");
        let removals = site.master.count_log_lines(start, "Removing service");
        let mut requests = site.new_clients.requests_since(start);
        requests.0.extend(site.persistent_clients.requests_since(start).0);
        writeln!(
            stdout(),
            "| {program:?} | {failovers} | {removals} | {} of {} |",
            requests.failed(),
            requests.0.len()
        )?;
    }
    Ok(())
}

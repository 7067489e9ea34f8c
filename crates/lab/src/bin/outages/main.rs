//! The guest side of `scripts/bench cluster`: measures how long clients fail after each fault, beside keepalived.
//!
//! An outage depends on when the fault falls between two advertisements or health checks. Every program therefore gets each
//! fault at the same fractions of that interval, counted from a packet on the wire. Each fault hits a new cluster.

mod setup;
mod site;

use std::io::{Write, stdout};
use std::time::Duration;

use anyhow::Result;
use clap::{Parser, ValueEnum};
use lab::tools::keep_alive_clients::Usage;
use lvs_core::sys::clock;

use setup::{Program, Setup};
use site::{Fault, Site, outage};

/// Measure how long clients fail after each fault
#[derive(Parser)]
struct Options {
    /// readme, recipe, persistent, expiring, or the path of a keepalived.conf with the README's addresses
    setup: String,
    /// Measure only these programs
    #[arg(long, value_delimiter = ',')]
    programs: Option<Vec<Program>>,
    /// Inject only these faults
    #[arg(long, value_delimiter = ',')]
    faults: Option<Vec<Fault>>,
    /// How often to inject each fault
    #[arg(long, default_value_t = 15)]
    runs: u32,
}

/// The results of all runs of one fault.
#[derive(Default)]
struct Series {
    new: Vec<Duration>,
    returning: Vec<Duration>,
    /// The new clients' lost connections in each failover.
    lost: Vec<usize>,
}

fn main() -> Result<()> {
    let options = Options::parse();
    let setup = Setup::load(&options.setup)?;
    let columns = "Fault | Program | Clients | New: mean seconds | Sticky | Lost connections in all runs";
    writeln!(stdout(), "{}\n| {columns} |\n|---|---|---|---|---|---|", options.setup)?;
    for &fault in options.faults.as_deref().unwrap_or(Fault::value_variants()) {
        for &program in options.programs.as_deref().unwrap_or(setup.default_programs()) {
            for &usage in fault.usages(program) {
                let Series { new, returning, lost } = measure(&setup, program, fault, usage, options.runs)?;
                let (new, returning) = (summary(&new), summary(&returning));
                let lost =
                    if lost.is_empty() { "-".to_owned() } else { lost.iter().sum::<usize>().to_string() };
                writeln!(stdout(), "| {fault:?} | {program:?} | {usage:?} | {new} | {returning} | {lost} |")?;
            }
        }
    }
    Ok(())
}

fn measure(setup: &Setup, program: Program, fault: Fault, usage: Usage, runs: u32) -> Result<Series> {
    let mut series = Series::default();
    for run in 0..runs {
        let mut site = Site::start(setup, program, run.into());
        // The backup has no part in a real server's failure.
        let backup = fault.is_failover().then(|| site.start_backup());
        let (new, returning) = site.start_clients(usage);
        let phase = (f64::from(run) + 0.5) / f64::from(runs);
        match &backup {
            Some(backup) => site.wait_for_advertisement(backup, phase)?,
            None => site.wait_for_check(phase)?,
        }
        let failed_at = clock::now();
        site.inject(fault);
        let injection = failed_at..clock::now();
        series.new.push(outage(&new, &injection)?);
        if let Some(returning) = returning {
            series.returning.push(outage(&returning, &injection)?);
        }
        if fault.is_failover() {
            series.lost.push(new.finish().total());
        }
    }
    Ok(series)
}

fn summary(outages: &[Duration]) -> String {
    let Some(worst) = outages.iter().max() else { return "-".to_owned() };
    let mean = outages.iter().sum::<Duration>() / outages.len() as u32;
    format!("{:.2} (worst {:.2})", mean.as_secs_f64(), worst.as_secs_f64())
}

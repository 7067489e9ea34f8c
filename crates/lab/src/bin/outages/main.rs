//! The guest side of `scripts/bench cluster`: measures how long clients fail after each fault, beside keepalived.
//!
//! An outage depends on when the fault falls between two advertisements or health checks. Every program therefore gets each
//! fault at the same fractions of that interval, counted from a packet on the wire. Each fault hits a new cluster.

mod pool;
mod setup;
mod site;

use std::io::{Write, stdout};
use std::time::Duration;

use anyhow::Result;
use clap::{Parser, ValueEnum};
use lvs_core::sys::clock;

use setup::{Program, Setup};
use site::{ClientKind, Fault, MAX_OUTAGE, Site, outage};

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
    /// Measure only these kinds of client
    #[arg(long, value_delimiter = ',')]
    clients: Option<Vec<ClientKind>>,
    /// New connections per second
    #[arg(long, default_value_t = 40, value_parser = clap::value_parser!(u32).range(1..=1000))]
    rate: u32,
    /// How often to inject each fault
    #[arg(long, default_value_t = 15)]
    runs: u32,
}

/// The results of all runs of one fault.
#[derive(Default)]
struct Series {
    new: Vec<Duration>,
    returning: Vec<Duration>,
    /// The new clients' lost connections in each failover or evacuation.
    lost: Vec<usize>,
}

fn main() -> Result<()> {
    let options = Options::parse();
    let setup = Setup::load(&options.setup)?;
    let columns = "Fault | Program | Clients | New: mean seconds | Sticky | Lost connections in all runs";
    writeln!(stdout(), "{}\n| {columns} |\n|---|---|---|---|---|---|", options.setup)?;
    for &fault in options.faults.as_deref().unwrap_or(Fault::value_variants()) {
        for &program in options.programs.as_deref().unwrap_or(setup.default_programs()) {
            anyhow::ensure!(setup.supports(program), "{program:?} needs a named setup, such as readme");
            for &kind in options.clients.as_deref().unwrap_or(ClientKind::value_variants()) {
                if !kind.is_measured(&setup, program, fault) {
                    continue;
                }

                let Series { new, returning, lost } = measure(&setup, program, fault, kind, &options)?;
                let (new, returning) = (summary(&new), summary(&returning));
                let lost =
                    if lost.is_empty() { "-".to_owned() } else { lost.iter().sum::<usize>().to_string() };
                writeln!(stdout(), "| {fault:?} | {program:?} | {kind:?} | {new} | {returning} | {lost} |")?;
            }
        }
    }
    Ok(())
}

fn measure(
    setup: &Setup,
    program: Program,
    fault: Fault,
    kind: ClientKind,
    options: &Options,
) -> Result<Series> {
    let mut series = Series::default();
    for run in 0..options.runs {
        let mut site = Site::start(setup, program, run.into());
        let phase = (f64::from(run) + 0.5) / f64::from(options.runs);
        let Some(usage) = kind.usage() else {
            series.new.push(measure_pool(&mut site, fault, phase)?);
            continue;
        };

        // The backup has no part in a real server's failure.
        let backup = fault.is_failover().then(|| site.start_backup());
        let (new, returning) = site.start_clients(usage, options.rate);
        match &backup {
            Some(backup) => site.wait_for_advertisement(backup, phase)?,
            None => site.wait_for_check(phase)?,
        }

        let failed_at = clock::now();
        site.inject(fault);
        let injection = failed_at..clock::now();
        series.new.push(outage(&new, &injection));
        if let Some(returning) = returning {
            series.returning.push(outage(&returning, &injection));
        }
        if fault.is_failover() || fault == Fault::ServerEvacuated {
            series.lost.push(new.finish().total());
        }
    }
    Ok(series)
}

fn measure_pool(site: &mut Site<'_>, fault: Fault, phase: f64) -> Result<Duration> {
    let pool = site.open_pool()?;
    site.wait_for_check(phase)?;

    let failed_at = clock::now();
    site.inject(fault);
    Ok(pool.outage(failed_at))
}

fn summary(outages: &[Duration]) -> String {
    let Some(worst) = outages.iter().max() else { return "-".to_owned() };
    if *worst >= MAX_OUTAGE {
        return format!("over {}", MAX_OUTAGE.as_secs());
    }

    let mean = outages.iter().sum::<Duration>() / outages.len() as u32;
    format!("{:.2} (worst {:.2})", mean.as_secs_f64(), worst.as_secs_f64())
}

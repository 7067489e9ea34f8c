//! `./scripts/demo --config DIRECTORY`: simulates one fault for each configuration file and prints one line per file.

use std::path::Path;
use std::sync::Mutex;

use anyhow::{Result, anyhow, bail};
use lab::cluster::Plan;
use lab::cluster::downtime_limits::vip_drop_reason;
use lab::tools::stall_monitor::StallMonitor;

use crate::console::{Console, Paint};
use crate::simulation::{ClientRates, Outcome, Setup};
use crate::{config_files, faults, report, simulation};

/// Clusters spend most of their time waiting, so several can run at once.
const CONCURRENT_CLUSTERS: usize = 8;

/// Simulates each .conf file and returns true if all clusters served clients. With `only_plan`, nothing is built.
pub(crate) fn run(console: &Console, directory: &str, only_plan: bool) -> bool {
    let entries = std::fs::read_dir(directory).into_iter().flatten();
    let mut files: Vec<_> = entries.filter_map(|e| Some(e.ok()?.path().display().to_string())).collect();
    files.retain(|name| Path::new(name).extension().is_some_and(|e| e == "conf"));
    files.sort();
    if files.is_empty() {
        console.line(format_args!("demo: {directory}: the directory contains no .conf file"));
        return false;
    }
    let (all, files) = (files.len(), Mutex::new(files.into_iter()));
    let next = || files.lock().ok()?.next();
    let stalls = StallMonitor::start();
    let work = || {
        let mut passed = 0;
        while let Some(file) = next() {
            let name = Path::new(&file).file_name().unwrap_or_default().to_string_lossy().into_owned();
            let result = config_files::planned(std::slice::from_ref(&file))
                .and_then(|plan| if only_plan { Ok(services(&plan)) } else { simulate(plan, &stalls) });
            passed += usize::from(result.is_ok());
            let (paint, text) =
                result.map_or_else(|why| (Paint::Bad, format!("{why:#}")), |text| (Paint::Good, text));
            let text = text.lines().next().unwrap_or_default();
            console.line(format_args!("{}  {text}", console.paint(paint, &name)));
        }
        passed
    };
    // A cluster's panic is reported in its result line.
    std::panic::set_hook(Box::new(|_| ()));
    let workers = if only_plan { 1 } else { CONCURRENT_CLUSTERS };
    let passed: usize = std::thread::scope(|scope| {
        let workers: Vec<_> = (0..workers).map(|_| scope.spawn(work)).collect();
        workers.into_iter().map(|w| w.join().unwrap_or_default()).sum()
    });
    console.line(format_args!(
        "{passed} of {all} files {}",
        if only_plan { "describe a cluster" } else { "served clients" }
    ));
    passed == all
}

fn services(plan: &Plan) -> String {
    let each: Vec<_> = plan.services.iter().map(|s| format!("{} ({})", s.name, s.kind)).collect();
    format!("{} directors, {} servers: {}", plan.directors.len(), plan.servers.len(), each.join("; "))
}

/// Runs a cluster through one fault and summarizes the client impact. Fails if no service worked.
fn simulate(plan: Plan, stalls: &StallMonitor) -> Result<String> {
    let planned = plan.clone();
    // Use a thread, so that a panic in the lab affects only this cluster.
    let stalls = stalls.clone();
    let result = std::thread::spawn(move || {
        simulation::play(
            plan,
            Setup::ConfigFile,
            &mut Console::silent(),
            ClientRates::CONCURRENT,
            &stalls,
            faults::one,
        )
    });
    let outcome: Outcome = result.join().map_err(|panic| {
        let text = panic.downcast_ref::<String>().map_or("", String::as_str);
        let lines: Vec<_> = text.lines().filter(|line| !line.trim().is_empty()).collect();
        anyhow!("the lab cannot build it: {}", lines[lines.len().saturating_sub(4)..].join(" | "))
    })?;
    let served = outcome.alive.iter().filter(|passed| **passed).count();
    if served == 0 {
        let why = planned.services.iter().find_map(|service| vip_drop_reason(&planned, service));
        bail!(why.unwrap_or_else(|| format!("no service responded: {}", services(&planned))));
    }
    let impact = outcome.rows.iter().map(report::summary).collect::<Vec<_>>().join("; ");
    let of = format!("{served} of {} services served", outcome.alive.len());
    Ok(if impact.is_empty() { of } else { format!("{of}; {impact}") })
}

//! `./scripts/demo`: builds the README's cluster or that of a keepalived.conf, injects faults, and reports the downtime.
//!
//! Runs inside the kernel that `scripts/lab/kernel` starts. `--plan` alone needs no kernel.

mod config_directory;
mod config_files;
mod connection_survival;
mod console;
mod faults;
mod proxy;
mod readme_cluster;
mod report;
mod roll;
mod scale_out;
mod simulation;
mod timeline;
mod two_machines;

use std::fs::File;
use std::process::ExitCode;

use anyhow::{Context, Result, bail};
use lab::cluster::Plan;
use lab::fixtures::example_cluster::CONFIG;
use lab::tools::stall_monitor::StallMonitor;

use console::{Console, Paint, Verbosity};
use simulation::{ClientRates, Setup};

const USAGE: &str =
    "demo [--config FILE]... [--peer] [--plan] [--two|--many] [--verbose] [--log FILE] [--colour]";

/// The configuration that the demo suggests for `--config`.
const EXAMPLE: &str = "examples/seed-keepalived.conf";

#[derive(Default)]
struct Options {
    files: Vec<String>,
    peer: bool,
    plan: bool,
    two: bool,
    many: bool,
    colour: bool,
    verbosity: Verbosity,
    log: Option<File>,
}

fn main() -> ExitCode {
    let options = match options(std::env::args().skip(1)) {
        Ok(options) => options,
        Err(why) => {
            Console::new(false, Verbosity::Steps, None).line(format_args!("demo: {why:#}\nusage: {USAGE}"));
            return ExitCode::from(2);
        }
    };
    let mut console = Console::new(options.colour, options.verbosity, options.log);
    if options.many || options.two {
        return status(if options.many { scale_out::run(console) } else { two_machines::run(&console) });
    }
    if let [directory] = options.files.as_slice() {
        if std::path::Path::new(directory).is_dir() {
            return status(config_directory::run(&console, directory, options.plan));
        }
    }
    let plan = match options.files.as_slice() {
        [] => readme_cluster::plan(&console),
        files => config_files::planned(files),
    };
    let plan = match plan {
        Ok(plan) => plan,
        Err(why) => {
            console.line(format_args!("demo: {why:#}"));
            return ExitCode::from(2);
        }
    };
    let name = options.files.first().map_or("README.md", String::as_str);
    console.heading(&format!("The cluster of {name}"));
    print_plan(&console, &plan);
    if options.plan {
        return ExitCode::SUCCESS;
    }
    simulate(&mut console, &plan, &options.files, options.peer)
}

/// Runs the cluster of `files`, or the README's if there are none, and prints the report.
fn simulate(console: &mut Console, plan: &Plan, files: &[String], with_peer: bool) -> ExitCode {
    let stalls = StallMonitor::start();
    let rates = if files.is_empty() { ClientRates::README } else { ClientRates::SINGLE };
    let ours = if files.is_empty() {
        simulation::play(plan.clone(), Setup::Readme, console, rates, &stalls, readme_cluster::operate)
    } else {
        simulation::play(plan.clone(), Setup::ConfigFile, console, rates, &stalls, faults::all)
    };
    let peer = with_peer.then(|| {
        console.heading("The same faults with keepalived, ipvsadm and sysctl");
        simulation::play(plan.clone(), Setup::Peer, console, rates, &stalls, faults::all)
    });
    let is_example = files.iter().any(|file| std::fs::read_to_string(file).is_ok_and(|text| text == CONFIG));
    let status = report::print(console, plan, &ours, peer.as_ref(), is_example);
    if files.is_empty() {
        console.line(format_args!("  With a keepalived.conf: ./scripts/demo --config {EXAMPLE}"));
    }
    status
}

fn status(passed: bool) -> ExitCode {
    if passed { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn options(words: impl Iterator<Item = String>) -> Result<Options> {
    let (mut options, mut words) = (Options::default(), words);
    while let Some(word) = words.next() {
        match word.as_str() {
            "--config" => options.files.push(words.next().context("--config requires a FILE")?),
            "--log" => {
                let path = words.next().context("--log requires a FILE")?;
                options.log = Some(File::options().create(true).append(true).open(&path).context(path)?);
            }
            "--verbose" => options.verbosity = Verbosity::Details,
            "--peer" => options.peer = true,
            "--plan" => options.plan = true,
            "--two" => options.two = true,
            "--many" => options.many = true,
            "--colour" => options.colour = true,
            _ => bail!("unknown option '{word}'"),
        }
    }
    Ok(options)
}

/// Prints the cluster's machines and services, and what was assumed or omitted.
fn print_plan(console: &Console, plan: &Plan) {
    let machines = plan.directors.iter().map(|d| &d.machine).chain(plan.servers.iter().map(|s| &s.machine));
    for machine in machines.chain([&plan.client_host]).take(12) {
        let describe = |(name, addresses): (&String, &Vec<_>)| {
            let addresses: Vec<String> = addresses.iter().take(3).map(ToString::to_string).collect();
            format!("{name} {}", addresses.join(" "))
        };
        let interfaces: Vec<_> = machine.interfaces.iter().map(describe).collect();
        console.line(format_args!("  {:<10} {}", machine.name, interfaces.join(", ")));
    }
    for service in &plan.services {
        console.line(format_args!("  service {}: {}", service.name, service.kind));
    }
    if !plan.notes.is_empty() {
        console.line("  Assumptions and omissions:");
        plan.notes.iter().for_each(|note| console.paragraph(Paint::Plain, "  - ", note));
    }
}

//! Plays random fault schedules against the daemons. Run it through `scripts/soak`, which picks a kernel.

// This program is a test driver whose only output is its report.
#![allow(clippy::print_stdout)]

mod memory;
mod seeds;

use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use clap::{Args, Parser, Subcommand};
use lab::storm::plan::{Mode, Schedule};
use lab::storm::play::CONVERGENCE_TIMEOUT;
use nix::sys::resource::{Resource, getrlimit, setrlimit};

#[derive(Parser)]
#[command(bin_name = "scripts/soak", args_override_self = true)]
struct Cli {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    options: Options,
}

#[derive(Subcommand)]
enum Command {
    /// Play schedules with vrrpd alone
    Vrrp(Seeds),
    /// Play schedules with the full cluster
    Cluster(Seeds),
    /// Play schedules with directors that have a rules file and options
    Rules(Seeds),
    /// Play an admin's jobs, and judge what the clients see
    Jobs(Seeds),
    /// Compare floating IPs with keepalived
    Diff(Seeds),
    /// Compare load balancers with keepalived
    DiffCluster(Seeds),
    /// Play schedules as printed for failed seeds
    Replay {
        /// Each has settings and steps, separated by semicolons
        #[arg(required = true)]
        schedules: Vec<Schedule>,
    },
    /// Keep both daemons busy and report whether memory and file descriptors level off
    Memory {
        /// The length of the run
        #[arg(default_value_t = 60)]
        minutes: u32,
    },
}

#[derive(Args)]
struct Seeds {
    /// Seeds, each a number or FIRST-LAST
    #[arg(required = true, value_parser = parse_range)]
    seeds: Vec<RangeInclusive<u64>>,
    /// Incidents per schedule [default: 3 in a comparison, up to 5 for jobs, otherwise 14]
    #[arg(long)]
    length: Option<usize>,
}

#[derive(Args)]
struct Options {
    /// Schedules to play in parallel [default: 20 with vrrpd alone, otherwise 4]
    #[arg(long, short, global = true, value_parser = clap::value_parser!(u16).range(1..))]
    jobs: Option<u16>,
    /// Seconds that a cluster has to converge
    #[arg(long, global = true, value_name = "SECONDS", default_value_t = CONVERGENCE_TIMEOUT.as_secs() as u32)]
    timeout: u32,
    /// Do not shrink failed schedules
    #[arg(long, global = true)]
    no_shrink: bool,
    /// Write the log of each failed run to this directory
    #[arg(long, global = true, value_name = "DIRECTORY", default_value = "target/storm")]
    logs: PathBuf,
    /// Also write the logs of the runs that pass
    #[arg(long, global = true)]
    all_logs: bool,
}

impl Options {
    fn timeout(&self) -> Duration {
        Duration::from_secs(self.timeout.into())
    }

    /// Writes a log and returns a line that says where it is, or why it is missing.
    fn save_log(&self, name: &str, log: &str) -> String {
        let path = self.logs.join(format!("{}.log", name.replace(' ', "-")));
        match std::fs::create_dir_all(&self.logs).and_then(|()| std::fs::write(&path, log)) {
            Ok(()) => format!("log: {}", path.display()),
            Err(error) => format!("cannot write {}: {error}", path.display()),
        }
    }
}

fn parse_range(text: &str) -> Result<RangeInclusive<u64>> {
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    let range = first.parse()?..=last.parse()?;
    ensure!(!range.is_empty(), "the first seed is greater than the last");
    Ok(range)
}

fn main() -> Result<ExitCode> {
    let Cli { command, options } = Cli::parse();
    // Each cluster needs about a hundred file descriptors.
    let (_, limit) = getrlimit(Resource::RLIMIT_NOFILE)?;
    setrlimit(Resource::RLIMIT_NOFILE, limit, limit).context("cannot raise the limit of open files")?;
    let passed = match command {
        Command::Vrrp(seeds) => seeds::play(&seeds::schedules(Mode::Vrrp, &seeds), &options),
        Command::Cluster(seeds) => seeds::play(&seeds::schedules(Mode::Cluster, &seeds), &options),
        Command::Rules(seeds) => seeds::play(&seeds::schedules(Mode::Rules, &seeds), &options),
        Command::Jobs(seeds) => seeds::play(&seeds::schedules(Mode::Jobs, &seeds), &options),
        Command::Diff(seeds) => seeds::play(&seeds::schedules(Mode::Diff, &seeds), &options),
        Command::DiffCluster(seeds) => seeds::play(&seeds::schedules(Mode::DiffCluster, &seeds), &options),
        Command::Replay { schedules } => {
            let names = (1..).map(|number| format!("replay {number}"));
            seeds::play(&names.zip(schedules).collect::<Vec<_>>(), &options)
        }
        Command::Memory { minutes } => memory::run(Duration::from_secs(60) * minutes, &options)?,
    };
    Ok(if passed { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

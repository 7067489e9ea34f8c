//! Health-checks real servers and updates the IPVS table.
//!
//! This library target exists for tests and fuzzing only. It has no stable API.
//!
//! `config` derives the health checks from keepalived.conf, `checks` implements each check type, and `engine` runs them.
//! `monitor` turns their outcomes into health, `plan` decides the table and its sysctls, `kernel` writes them, and `notify`
//! reports events.
//! `daemon` is the event loop, `control` is its control socket, and `commands` has the command line and the other subcommands.
//! `rules` holds the running table of `--rules`, and `compat` has keepalived's formats.

mod allowed_scripts;
pub mod checks;
mod commands;
mod compat;
pub mod config;
mod control;
mod daemon;
pub mod drain;
mod engine;
mod error;
mod kernel;
mod log_lines;
mod monitor;
mod notify;
mod passive;
mod plan;
mod rules;
mod scale_out;

use std::ffi::OsString;
use std::path::Path;
use std::process::ExitCode;

use clap::CommandFactory;
use lvs_core::runtime::cli::parse;
use lvs_core::sys::output::{print_error, usage};
use lvs_core::sys::process::pid1_init;
use lvs_protocol::help::for_completion;

use crate::checks::http;
use crate::commands::cli::{Action, Cli};
use crate::commands::{client, explain, genhash, hints, once, roll};
use crate::daemon::args::WatchArgs;
use crate::error::UsageError;

/// Runs tcpcheck and returns its exit status: 0 on success, 1 on failure, 2 for invalid arguments or configuration.
pub fn main(args: impl IntoIterator<Item = OsString>) -> ExitCode {
    let args: Vec<OsString> = args.into_iter().collect();
    if args.first().is_some_and(|program| Path::new(program).ends_with(genhash::NAME)) {
        return genhash::run(&args);
    }
    if let Some(hint) = hints::for_synonym(&args)
        .or_else(|| hints::for_daemon_option(&args))
        .or_else(|| hints::for_roll_command(&args))
        .or_else(|| hints::for_reload_all(&args))
        .or_else(|| hints::for_check_of_target(&args))
    {
        usage("tcpcheck", &hint, true);
        return ExitCode::from(2);
    }
    let cli: Cli = match parse("tcpcheck", args) {
        Ok(cli) => cli,
        Err(status) => return ExitCode::from(status),
    };
    match run(cli) {
        Ok(status) => ExitCode::from(status),
        Err(e) => {
            print_error("tcpcheck", format_args!("{e:#}"));
            ExitCode::from(if e.is::<UsageError>() { 2 } else { 1 })
        }
    }
}

fn run(cli: Cli) -> anyhow::Result<u8> {
    match cli.action {
        None => once::run(cli.once),
        Some(Action::Watch(args)) => {
            if let Some(status) = pid1_init::start() {
                return Ok(status);
            }
            args.id.apply();
            daemon::start::run(*args)
        }
        Some(Action::Status(args)) => client::status(&args),
        Some(Action::Metrics(args)) => client::metrics(&args),
        Some(Action::Drain(args)) => commands::drain::drain(&args),
        Some(Action::Resume(args)) => commands::drain::resume::run(&args),
        Some(Action::Roll(args)) => roll::run(&args),
        Some(Action::Explain(args)) => explain::run(&args),
        Some(Action::Reload(args)) => client::reload(&args),
        Some(Action::Check(args)) if args.wants_plan() => commands::plan::run(&args),
        Some(Action::Check(args)) => Ok(args.run::<WatchArgs>(Some(http::validate_regex))),
        Some(Action::Completions(args)) => Ok(args.run(for_completion(Cli::command())).map(|()| 0)?),
    }
}

#[cfg(test)]
mod tests {
    /// The daemon must be restarted, because failed real servers stay in the table while it is not running.
    #[test]
    fn unit_always_restarts_unless_config_is_invalid() {
        let unit = include_str!("../../../systemd/tcpcheck.service");
        for line in ["StartLimitIntervalSec=0", "Restart=on-failure", "RestartPreventExitStatus=2"] {
            assert!(unit.lines().any(|l| l == line), "{line}");
        }
    }
}

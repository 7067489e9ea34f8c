//! Parses the command line and runs the subcommand.

use std::ffi::OsString;
use std::process::ExitCode;

use clap::CommandFactory;
use lvs_core::compatibility::Compatibility;
use lvs_core::conf::schema::Tool;
use lvs_core::runtime::cli::parse;
use lvs_protocol::vrrpd::control_protocol::Command;

use super::args::{Cli, Subcommands};
use super::output::print_error;
use super::start_daemon::daemon;
use super::{
    client, flush, handover, is_master, release, reload, resume, snmp_pass_persist, status, usage_hints,
};
use crate::config::load_file::ConfigFile;

/// Runs the command line and returns the exit status: 0 for success, 1 for failure, 2 for invalid arguments or configuration.
pub fn run(args: impl IntoIterator<Item = OsString>) -> ExitCode {
    let args: Vec<OsString> = args.into_iter().collect();
    if let Some(line) = usage_hints::hint(&args) {
        print_error(&line);
        return ExitCode::from(2);
    }
    let cli: Cli = match parse("vrrpd", args) {
        Ok(cli) => cli,
        Err(status) => return ExitCode::from(status),
    };
    match cli.subcommand {
        Some(Subcommands::Status { json, watch, target }) => status::status(&target.socket, json, watch),
        Some(Subcommands::IsMaster { args, quiet, wait }) => is_master::run(&args, quiet, wait),
        Some(Subcommands::Metrics(target)) => client::metrics(&target.socket),
        Some(Subcommands::Snmp(target)) => snmp_pass_persist::serve(&target.socket),
        Some(Subcommands::Release { args, require_successor }) => {
            release::release(&args.target.socket, args.instance.as_deref(), require_successor)
        }
        Some(Subcommands::Resume { args, wait }) => client::finish(resume::run(&args, wait)),
        Some(Subcommands::Garp(args)) => client::execute(&args.target.socket, &Command::Garp(args.instance)),
        Some(Subcommands::Reload { pid: Some(pid), .. }) => reload::process(pid),
        Some(Subcommands::Reload { all: true, target, .. }) => reload::all(&target.socket),
        Some(Subcommands::Reload { target, .. }) => client::execute(&target.socket, &Command::Reload),
        Some(Subcommands::Flush { config, id, braces, as_keepalived, target }) => {
            id.apply();
            let braces = if as_keepalived { Compatibility::Keepalived.into() } else { braces };
            flush::flush(config.map(|path| ConfigFile::new(path).with_braces(braces)), &target.socket)
        }
        Some(Subcommands::Handover(args)) => handover::run(args),
        Some(Subcommands::Check(args)) => ExitCode::from(args.run(Tool::Vrrpd, None)),
        Some(Subcommands::Completions(args)) => match args.run(Cli::command()) {
            Ok(()) => ExitCode::SUCCESS,
            Err(e) => client::fail(&e.into()),
        },
        None => daemon(cli.run),
    }
}

//! Parses the command line and runs the subcommand. Those that are a single request are implemented here.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::io::IsTerminal;
use std::net::IpAddr;
use std::os::fd::AsFd;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use clap::CommandFactory;
use lvs_core::compatibility::Compatibility;
use lvs_core::conf::schema::Tool;
use lvs_core::runtime::cli::{Wait, parse};
use lvs_core::sys::clock;
use lvs_core::sys::output::{Results, stdout, use_color};
use lvs_core::sys::poll::Poll;
use lvs_protocol::help::for_completion;
use lvs_protocol::vrrpd::control_protocol::Command;
use lvs_protocol::vrrpd::{Router, State};

use super::args::{Cli, DaemonArgs, InstanceArgs, Subcommands};
use super::client::{self, change, fail, finish, read};
use super::daemon::cleanup;
use super::daemon::start::daemon;
use super::is_master::{self, POLL_INTERVAL, local_addresses, missing_vip};
use super::output::print_error;
use super::{flush, handover, plan, release, reload, snmp_pass_persist, usage_hints};
use crate::config::load_file::ConfigFile;
use crate::report::{status_terminal, status_text};

/// Runs the command line and returns the exit status: 0 for success, 1 for failure, 2 for invalid arguments or configuration.
pub fn run(args: impl IntoIterator<Item = OsString>) -> ExitCode {
    let args: Vec<OsString> = args.into_iter().collect();
    if let Some(status) = cleanup::despite_invalid_options(&args) {
        return status;
    }
    if let Some(line) = usage_hints::hint(&args) {
        print_error(&line);
        return ExitCode::from(2);
    }

    let cli: Cli = match parse("vrrpd", args) {
        Ok(cli) => cli,
        Err(status) => return ExitCode::from(status),
    };

    match cli.subcommand {
        Some(Subcommands::Status { quiet: true, target, .. }) => {
            finish(read(&target.socket).map(|_| String::new()))
        }
        Some(Subcommands::Status { json, watch, target, .. }) => status(&target.socket, json, watch),
        Some(Subcommands::IsMaster { args, quiet, wait }) => is_master::run(&args, quiet, wait),
        Some(Subcommands::Metrics(target)) => client::metrics(&target.socket),
        Some(Subcommands::Snmp(target)) => snmp_pass_persist::serve(&target.socket),
        Some(Subcommands::Release { args, force, copy_timeout, .. }) => {
            release::release(&args.target.socket, args.instance.as_deref(), force, copy_timeout)
        }
        Some(Subcommands::Resume { args, wait }) => finish(run_resume(&args, wait)),
        Some(Subcommands::Garp(args)) => client::execute(&args.target.socket, &Command::Garp(args.instance)),
        Some(Subcommands::Reload { pid: Some(pid), .. }) => reload::process(pid),
        Some(Subcommands::Reload { all: true, strict, force, target, .. }) => {
            reload::all(&target.socket, strict, force)
        }
        Some(Subcommands::Reload { target, .. }) => reload::one(&target.socket),
        Some(Subcommands::Flush { config, id, braces, as_keepalived, target }) => {
            id.apply();
            let braces = if as_keepalived { Compatibility::Keepalived.into() } else { braces };
            flush::flush(config.map(|path| ConfigFile::new(path).with_braces(braces)), &target.socket)
        }
        Some(Subcommands::Handover(args)) => handover::run(args),
        Some(Subcommands::Check(args)) if args.wants_plan() => plan::run(&args),
        Some(Subcommands::Check(args)) => ExitCode::from(args.run::<DaemonArgs>(None)),
        Some(Subcommands::Completions(args)) => match args.run(for_completion(Cli::command())) {
            Ok(()) => ExitCode::SUCCESS,
            Err(e) => fail(&e.into()),
        },
        None => daemon(cli.run),
    }
}

/// Moves the cursor to the top left corner and clears the screen.
const CLEAR: &str = "\x1b[H\x1b[J";

/// Runs `vrrpd status`.
fn status(socket: &str, json: bool, watch: bool) -> ExitCode {
    show_status(socket, json, watch).map_or_else(|e| fail(&e), |()| ExitCode::SUCCESS)
}

fn show_status(socket: &str, json: bool, watch: bool) -> Result<()> {
    let is_terminal = stdout().as_fd().is_terminal();
    let mut poll = watch.then(Poll::new).transpose().context("cannot create a timer")?;
    let clear = if watch { CLEAR } else { "" };
    let mut next = clock::now();
    loop {
        let mut report = read(socket)?;
        if json {
            report.config.iter_mut().for_each(|config| config.compare_with_disk(Tool::Vrrpd));
            Results::print(&(serde_json::to_string(&report)? + "\n"));
        } else if is_terminal {
            // `print` would escape the color codes. The renderer has escaped everything else.
            Results::draw(&format!("{clear}{}", status_terminal::render(&report, use_color())));
        } else {
            Results::print(&status_text::render(&report));
        }
        let (false, Some(poll)) = (Results::is_closed(), &mut poll) else { return Ok(()) };
        next = next + Duration::from_secs(1);
        poll.wait(Some(next), &mut Vec::new()).context("cannot wait for the next update")?;
    }
}

/// Runs `vrrpd resume` and returns its output.
fn run_resume(args: &InstanceArgs, timeout: Option<Duration>) -> Result<String> {
    let wait = timeout.map(Wait::start).transpose()?;
    let done = change(&args.target.socket, &Command::Resume(args.instance.clone()))?;
    let Some(wait) = wait else { return Ok(done) };
    loop {
        let (routers, local) = (read(&args.target.socket)?.instances, local_addresses()?);
        let Some(Router { name, state, .. }) = unsettled(&routers, args.instance.as_ref(), &local) else {
            return Ok(done);
        };
        if let Err(why) = wait.pause(POLL_INTERVAL) {
            bail!("resumed, but {why} while waiting for the election: {name} is {state}; see 'vrrpd status'");
        }
    }
}

/// Returns a router that neither holds its VIPs nor follows a master. A `name` selects an instance and its sync group.
fn unsettled<'a>(
    routers: &'a [Router],
    name: Option<&String>,
    local: &BTreeSet<IpAddr>,
) -> Option<&'a Router> {
    let group =
        routers.iter().find(|router| Some(&router.name) == name).and_then(|router| router.group.as_ref());
    let is_selected = |router: &&Router| {
        name.is_none() || Some(&router.name) == name || router.group.as_ref() == group.or(name)
    };
    routers.iter().filter(is_selected).find(|router| match router.state {
        State::Master => missing_vip(router, local).is_some(),
        State::Backup => router.master.is_none() || router.preempting,
        _ => true,
    })
}

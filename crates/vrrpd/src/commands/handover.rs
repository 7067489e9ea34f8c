//! `vrrpd handover`: stops another VRRP daemon, such as keepalived, and sends its IPVS connections to the next master.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::io;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitCode, ExitStatus};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use clap::{Args, ValueHint};
use log::LevelFilter;
use lvs_core::compatibility::Compatibility;
use lvs_core::runtime::cli::ConfigId;
use lvs_core::runtime::config::{DEFAULT_PATH, enter_namespace};
use lvs_core::runtime::daemon::log as logger;
use lvs_core::sys::clock;
use lvs_core::sys::output::Results;
use lvs_core::sys::poll::Signals;
use lvs_core::sys::process::child::reset_sigmask_and_scheduler;
use lvs_core::sys::rtnl::Rtnl;
use lvs_core::sys::signals::ReceivedSignal;
use lvs_core::text::pluralize;
use nix::sys::signal::Signal;

use super::output::print_error;
use super::progress_line::ProgressLine;
use crate::config::load_file::ConfigFile;
use crate::config::{ConfigSource, DaemonConfig, Spec, Vip};
use crate::host::snapshot::HostSnapshot;
use crate::peers::{IPVS, KeepalivedHandover};

const POLL_INTERVAL: Duration = Duration::from_millis(5);
/// How long the VIPs may remain after the command has exited.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(5);

/// The arguments of `vrrpd handover`.
#[derive(Debug, Args)]
pub(super) struct HandoverArgs {
    /// The configuration file of the VRRP daemon that is master on this host
    #[arg(long, short = 'f', value_name = "FILE", default_value = DEFAULT_PATH, value_hint = ValueHint::FilePath)]
    config: PathBuf,
    #[command(flatten)]
    id: ConfigId,
    /// The command that stops that daemon, with its arguments
    #[arg(required = true, trailing_var_arg = true, value_hint = ValueHint::CommandWithArguments)]
    command: Vec<OsString>,
}

/// Runs the command that stops keepalived, and transfers the IPVS connections. Returns the command's exit status.
pub(super) fn run(args: HandoverArgs) -> ExitCode {
    args.id.apply();
    if let Err(e) = args.config.to_str().map_or(Ok(()), enter_namespace) {
        print_error(&e);
    }
    // The handover works without a logger.
    let _ = logger::init(Compatibility::Native, "vrrpd", LevelFilter::Warn);
    let status = load_and_hand_over(args);
    log::logger().flush();
    status
}

fn load_and_hand_over(args: HandoverArgs) -> ExitCode {
    // Warnings about the configuration are left to `vrrpd check`.
    log::set_max_level(LevelFilter::Error);
    let config = match ConfigFile::new(args.config).read() {
        Ok(config) => config,
        Err(e) => {
            print_error(&e);
            return ExitCode::from(2);
        }
    };
    log::set_max_level(LevelFilter::Warn);
    match hand_over(&config, &args.command) {
        Ok((status, sent)) => {
            Results::print(&format!("{} sent to the next master\n", pluralize(sent, "connection")));
            ExitCode::from(u8::try_from(status.code().unwrap_or(1)).unwrap_or(1))
        }
        Err(e) => {
            print_error(e.context("cannot hand over"));
            ExitCode::FAILURE
        }
    }
}

/// Runs the stop command in `args`. Returns its exit status and the number of IPVS connections sent to the next master.
fn hand_over(config: &DaemonConfig, args: &[OsString]) -> Result<(ExitStatus, usize)> {
    let specs = &config.instances;
    let (program, args) = args.split_first().context("no command given")?;
    let program_name = || program.to_string_lossy().into_owned();
    let mut command = Command::new(program);
    command.args(args);
    // Without IPVS there are no connections, and a query would load the module.
    let vips = if Path::new(IPVS).exists() { held(specs)? } else { BTreeSet::new() };
    if vips.is_empty() {
        return Ok((command.status().with_context(program_name)?, 0));
    }
    // Ctrl-C and a hangup terminate the command. This process blocks the signals, because it must remove the rules
    // that silence this host and report the result.
    let signals = Signals::new(&[Signal::SIGHUP, Signal::SIGINT, Signal::SIGTERM])?;
    reset_sigmask_and_scheduler(&mut command);
    let mut transfer = KeepalivedHandover::prepare(config, &vips)?;
    copy_connections(&mut transfer, &signals)?;
    transfer.mute();
    let mut child = command.spawn().with_context(program_name)?;
    let sent = wait_until_gone(specs, &mut child, &signals, &mut transfer)
        .and_then(|()| Ok(transfer.finish()? as usize));
    drop(transfer);
    let status = child.wait()?;
    Ok((status, sent?))
}

/// Waits until the connections are copied, which can take minutes on a large table.
fn copy_connections(transfer: &mut KeepalivedHandover, signals: &Signals) -> Result<()> {
    let mut progress = ProgressLine::default();
    while let Some(copy) = transfer.copy() {
        ensure!(signals.next()?.is_none(), "interrupted before the command was run");
        progress.show(copy);
        transfer.run_for(POLL_INTERVAL)?;
    }
    Ok(())
}

/// Returns the VIPs that are on their configured interfaces. A director that is also a real server has them
/// permanently on another interface.
fn held(specs: &[Spec]) -> io::Result<BTreeSet<IpAddr>> {
    let host = HostSnapshot::read(&mut Rtnl::open()?).map_err(io::Error::other)?;
    let is_held = |vip: &&Vip| host.link(&vip.dev).is_some_and(|l| host.has(l.index, vip.prefix.addr));
    Ok(specs.iter().flat_map(|spec| &spec.vips).filter(is_held).map(|vip| vip.prefix.addr).collect())
}

/// Waits until none of the VIPs is on its interface.
///
/// # Errors
/// The command fails, or the VIPs remain after it has exited.
fn wait_until_gone(
    specs: &[Spec],
    child: &mut Child,
    signals: &Signals,
    transfer: &mut KeepalivedHandover,
) -> Result<()> {
    let mut end = None;
    // A failed read of the addresses is retried.
    while !held(specs).is_ok_and(|vips| vips.is_empty()) {
        let now = clock::now();
        if let Some(status) = child.try_wait()?.filter(|_| end.is_none()) {
            ensure!(status.success(), "the command failed ({status}), and the VIPs are still here");
            end = Some(now + REMOVAL_TIMEOUT);
        }
        if end.is_some_and(|end| now >= end) {
            bail!("the VIPs are still here after the command has ended");
        }
        // Terminal signals reach the command directly, but SIGTERM may have been sent to this process only.
        if signals.next()? == Some(Signal::SIGTERM) && end.is_none() {
            ReceivedSignal::new(Signal::SIGTERM as i32).forward_to(child.id());
        }
        transfer.run_for(POLL_INTERVAL)?;
    }
    Ok(())
}

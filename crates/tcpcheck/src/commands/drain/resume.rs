//! `tcpcheck resume`. A server that is being restarted may still count as up, so it stays drained until it is checked again.

use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use clap::Args;
use lvs_core::runtime::cli::Wait;
use lvs_core::sys::clock;
use lvs_core::time::parse_duration;
use lvs_protocol::tcpcheck::{AddressDrain, Client, Drained, Request};

use super::change;
use crate::commands::client::warn;
use crate::commands::other_addresses::Machines;
use crate::commands::other_directors::{report_confirmations, warn_of_different_drains};
use crate::commands::servers::{ServersArgs, recheck, wait_for_all};

/// How long to wait for the result of each check. Its attempts and retries rarely take this long.
const RECHECK_TIMEOUT: Duration = Duration::from_secs(120);

/// The arguments of `tcpcheck resume`.
#[derive(Debug, Args)]
pub(crate) struct ResumeArgs {
    /// The real servers to resume
    #[command(flatten)]
    pub change: ServersArgs,
    /// Wait until the servers have passed their checks and get clients; exit with status 1 after this time
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    pub wait: Option<Duration>,
    /// Resume at once, without checking the servers first
    #[arg(long, conflicts_with = "wait")]
    pub force: bool,
}

/// Runs `tcpcheck resume`.
///
/// # Errors
/// Fails if the daemon does not respond or does not know a server, or if a server is not in service after the wait.
pub(crate) fn run(args: &ResumeArgs) -> Result<u8> {
    let (daemon, named) = (args.change.daemon.client()?, args.change.with(Vec::new())?);
    let wait = Wait::start(args.wait.unwrap_or(RECHECK_TIMEOUT))?;
    let machines = if args.force {
        Machines::read(&daemon)?
    } else {
        check(&daemon, args, &wait)
            .map_err(|e| anyhow!("nothing is resumed: {e:#}; --force skips the checks"))?
    };

    let all = named.with(machines.include_twins(&daemon, &named.servers, &[AddressDrain::Whole])?)?;
    change(&daemon, &Request::Resume(all.servers.clone()))?;
    if report_confirmations(&daemon, &all.servers).is_none() {
        warn_of_different_drains();
    }
    if let Some(other) = machines.possible_twins(&all.servers).first() {
        warn(&format!("{other} stays drained; if it is another address of the same machine, resume it too"));
    }

    if args.wait.is_some() {
        wait_for_all(&daemon, &named.servers, &wait, Request::Serving)
            .context("resumed, but not in service")?;
    }
    Ok(0)
}

/// Waits for a result of the checks of the servers and their twins. With `--wait`, the servers must pass.
///
/// Returns the machines afterwards, because a check makes the kernel look up the MAC address of a host that has just booted.
fn check(daemon: &Client, args: &ResumeArgs, wait: &Wait) -> Result<Machines> {
    let (named, started) = (&args.change.servers, clock::now());
    if args.wait.is_some() {
        wait_for_all(daemon, named, wait, |server| Request::Checked(server, clock::now().since(started)))?;
    } else {
        recheck(daemon, named, wait)?;
    }

    let machines = Machines::read(daemon)?;
    let mut others = machines.possible_twins(named);
    others.extend(named.iter().filter_map(|server| machines.twin(*server)).map(Drained::Host));
    if others.is_empty() {
        return Ok(machines);
    }
    recheck(daemon, &others, wait)?;
    Machines::read(daemon)
}

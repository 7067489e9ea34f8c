//! `tcpcheck drain` and `tcpcheck resume`.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use clap::Args;
use lvs_core::draining::RemainingConnections;
use lvs_core::runtime::cli::Wait;
use lvs_core::sys::clock;
use lvs_core::sys::output::{Results, print_error};
use lvs_core::text::pluralize;
use lvs_core::time::parse_duration;
use lvs_protocol::ipvs_sysctl::IpvsSysctl;
use lvs_protocol::options_file::is_reset_after_running;
use lvs_protocol::tcpcheck::{Client, DrainMode, Drained, Request, RequestError};

use super::attendance::{is_in_roll, joins_roll};
use super::client::{print_response, warn};
use super::other_addresses::warn_of_other_addresses;
use super::other_directors::{
    find_missing_vip, report_confirmations, require_confirmations, warn_of_different_drains,
    warn_of_unshared_drain,
};
use super::servers::{MAX_SERVERS_PER_REQUEST, ServersArgs, entries, wait_for_all};
use super::{confirmation, drain_wait, evacuate};

/// The arguments of `tcpcheck drain`.
#[derive(Debug, Args)]
pub(crate) struct DrainArgs {
    /// The real servers to drain
    #[command(flatten)]
    pub change: ServersArgs,
    /// Recommended: also move sticky clients and proxies, so that the servers can be switched off; needs --wait,
    /// and implies --require-quorum
    #[arg(long, requires = "wait", conflicts_with_all = ["now", "skip_inactive"])]
    pub evacuate: bool,
    /// Wait until no connections remain; exit with status 1 after this time (30s, 10m)
    #[arg(long, visible_alias = "timeout", value_name = "TIME", value_parser = parse_duration)]
    pub wait: Option<Duration>,
    /// With --wait, do not wait for inactive connections (closing TCP connections and all UDP flows)
    #[arg(long, requires = "wait")]
    pub skip_inactive: bool,
    /// Remove the servers from the table at once: their connections end and persistent clients move
    #[arg(long, conflicts_with = "wait")]
    pub now: bool,
    /// Change nothing and fail if a service would be left without its quorum or without a real server
    #[arg(long)]
    pub require_quorum: bool,
}

/// The arguments of `tcpcheck resume`.
#[derive(Debug, Args)]
pub(crate) struct ResumeArgs {
    /// The real servers to resume
    #[command(flatten)]
    pub change: ServersArgs,
    /// Resume only after a new health check has passed, and wait until the servers get clients; exit with status 1 after this time
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    pub wait: Option<Duration>,
}

/// Runs `tcpcheck resume`.
///
/// # Errors
/// Fails if the daemon does not respond or does not know a server, or if a server is not in service after the wait.
pub(crate) fn resume(ResumeArgs { change: args, wait }: &ResumeArgs) -> anyhow::Result<u8> {
    let daemon = args.daemon.client()?;
    let Some(timeout) = *wait else { return resume_now(&daemon, args).map(|()| 0) };
    let (wait, started) = (Wait::start(timeout)?, clock::now());
    // A server that is being restarted may still count as up, so it stays drained until it has passed again.
    let checked = |server| Request::Checked(server, clock::now().since(started));
    wait_for_all(&daemon, &args.servers, &wait, checked).context("nothing is resumed")?;
    resume_now(&daemon, args)?;
    wait_for_all(&daemon, &args.servers, &wait, Request::Serving).context("resumed, but not in service")?;
    Ok(0)
}

fn resume_now(daemon: &Client, args: &ServersArgs) -> anyhow::Result<()> {
    change(args, Request::Resume)?;
    if report_confirmations(daemon, &args.servers).is_none() {
        warn_of_different_drains();
    }
    Ok(())
}

/// Drains or resumes the servers, in one request if they fit.
fn change(args: &ServersArgs, request: impl Fn(Vec<Drained>) -> Request) -> anyhow::Result<()> {
    let (daemon, for_all) = (args.daemon.client()?, request(args.servers.clone()));
    confirmation::discover(&daemon)?;

    if args.servers.len() <= MAX_SERVERS_PER_REQUEST {
        print_response(&daemon.send(&for_all)?);
        return Ok(());
    }

    let is_guarded = matches!(
        for_all,
        Request::Drain { require_quorum: true, .. } | Request::JoinRoll { require_quorum: true, .. }
    );
    ensure!(!is_guarded, "--require-quorum takes at most {MAX_SERVERS_PER_REQUEST} addresses at a time");
    for server in &args.servers {
        if daemon.entries(*server).is_ok_and(|entries| entries.is_empty()) {
            bail!(RequestError::UnknownServer(*server));
        }
    }
    for server in &args.servers {
        print_response(&daemon.send(&request(vec![*server]))?);
    }
    Ok(())
}

/// Counts the servers' connections, without loading IPVS.
fn count_connections(args: &ServersArgs) -> anyhow::Result<RemainingConnections> {
    if !Path::new("/proc/net/ip_vs").exists() {
        return Ok(RemainingConnections::default());
    }
    drain_wait::remaining(&entries(args)?)
}

/// Warns about the clients that weight 0 does not keep away.
fn warn_of_returning_clients(left: RemainingConnections) {
    if is_in_roll() {
        return;
    }

    let stays_off = |sysctl: IpvsSysctl| sysctl.admin_value() == Some(0);
    let clients = if left.persistent > 0 && stays_off(IpvsSysctl::ExpireQuiescentTemplate) {
        "sticky clients"
    } else if left.inactive > 0 && stays_off(IpvsSysctl::ExpireNodestConn) && !is_reset_after_running() {
        "clients that reuse a port"
    } else {
        return;
    };
    warn(&format!("{clients} can still reach a drained server; to move them, use --evacuate --wait 10m"));
}

/// Runs `tcpcheck drain`. With `--wait`, it waits until the servers have no connections.
///
/// # Errors
/// Fails if the daemon does not respond or does not know a server. A wait also fails if connections remain, or if
/// another director has not confirmed a shared drain.
pub(crate) fn drain(args: &DrainArgs) -> anyhow::Result<u8> {
    if let (true, Some(timeout)) = (args.evacuate, args.wait) {
        return evacuate::run(&args.change, timeout).map(|()| 0);
    }

    let (daemon, servers) = (args.change.daemon.client()?, &args.change.servers);
    let require_quorum = args.require_quorum;
    change(&args.change, |servers| match (args.now, joins_roll(&servers)) {
        (true, _) => Request::Drain { servers, mode: DrainMode::Now, require_quorum },
        (false, false) => Request::Drain { servers, mode: DrainMode::Graceful, require_quorum },
        (false, true) => Request::JoinRoll { servers, require_quorum },
    })?;
    let spread = report_confirmations(&daemon, servers);
    if spread.is_none() {
        warn_of_unshared_drain(&daemon, servers);
    } else if let (Some(_), Some((_, vip))) = (args.wait, find_missing_vip(&daemon, servers)) {
        warn(&format!(
            "this host does not have the VIP {vip}, so its wait may miss connections; wait on the master"
        ));
    }
    warn_of_other_addresses(&args.change);
    // Without a wait, the drain succeeds even if this user cannot read the table.
    let at_start = count_connections(&args.change).unwrap_or_default();
    let Some(timeout) = args.wait else {
        warn_of_returning_clients(at_start);
        return Ok(0);
    };

    // Sticky clients can keep the wait from ending, whereas closed connections matter only if they outlast it.
    warn_of_returning_clients(RemainingConnections { inactive: 0, ..at_start });
    let left = drain_wait::wait(&daemon, servers, &entries(&args.change)?, timeout, args.skip_inactive)?;
    // The command may have been repeated on that director meanwhile.
    if spread.is_some_and(|spread| spread.has_unconfirmed_director()) {
        require_confirmations(&confirmation::read(&daemon, servers)?.unwrap_or_default(), servers)?;
    }

    if left.persistent > 0 {
        let clients = pluralize(usize::try_from(left.persistent).unwrap_or(usize::MAX), "client");
        print_error("tcpcheck", format_args!("persistence binds {clients} to it, who may still come back"));
    } else {
        warn_of_returning_clients(left);
    }
    Results::print(&format!("no {}connection is left\n", if left.inactive > 0 { "open " } else { "" }));
    Ok(0)
}

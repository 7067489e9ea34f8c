//! `tcpcheck drain`, and `tcpcheck resume`, which undoes it.

pub(crate) mod resume;

use std::path::Path;
use std::time::Duration;

use clap::Args;
use lvs_core::draining::RemainingConnections;
use lvs_core::sys::output::{Results, print_error};
use lvs_core::text::pluralize;
use lvs_core::time::parse_duration;
use lvs_protocol::ipvs_sysctl::IpvsSysctl;
use lvs_protocol::options_file::is_reset_after_running;
use lvs_protocol::tcpcheck::{AddressDrain, Client, DrainMode, Guard, Request};

use super::attendance::{is_in_roll, joins_roll};
use super::client::{print_response, warn};
use super::drain_wait::Awaited;
use super::other_addresses::Machines;
use super::other_directors::{
    find_missing_vip, report_confirmations, require_confirmations, warn_of_unshared_drain,
};
use super::servers::{ServersArgs, entries};
use super::{confirmation, drain_wait, evacuate};

/// How long an evacuation waits without `--wait`.
const EVACUATION_TIMEOUT: Duration = Duration::from_secs(600);

/// The arguments of `tcpcheck drain`.
#[derive(Debug, Args)]
pub(crate) struct DrainArgs {
    /// The real servers to drain
    #[command(flatten)]
    pub change: ServersArgs,
    /// Recommended: also move sticky clients and proxies, and wait until the servers can be switched off
    #[arg(long, conflicts_with_all = ["now", "skip_inactive", "skip_persistent", "force"])]
    pub evacuate: bool,
    /// Wait until no connections or sticky clients remain; exit with status 1 after this time [default with --evacuate: 10m]
    #[arg(long, visible_alias = "timeout", value_name = "TIME", value_parser = parse_duration)]
    pub wait: Option<Duration>,
    /// With --wait, wait only for open connections: not for closing ones, UDP flows or sticky clients
    #[arg(long, requires = "wait")]
    pub skip_inactive: bool,
    /// With --wait, do not wait for sticky clients, who can still return
    #[arg(long, requires = "wait")]
    pub skip_persistent: bool,
    /// Remove the servers from the table at once: their connections end and persistent clients move
    #[arg(long, conflicts_with = "wait")]
    pub now: bool,
    /// Drain the servers even if a service is left without its quorum or without a real server
    #[arg(long)]
    pub force: bool,
    /// Refuse to drain even a service's only server
    #[arg(long, hide_short_help = true)]
    pub require_quorum: bool,
}

impl DrainArgs {
    fn guard(&self) -> Guard {
        match (self.force, self.require_quorum) {
            (true, _) => Guard::Off,
            (false, true) => Guard::All,
            (false, false) => Guard::Redundant,
        }
    }

    fn awaited(&self) -> Awaited {
        let persistent = !self.skip_inactive && !self.skip_persistent && can_sticky_clients_return();
        Awaited { inactive: !self.skip_inactive, persistent }
    }
}

/// Drains or resumes the servers.
fn change(daemon: &Client, request: &Request) -> anyhow::Result<()> {
    confirmation::discover(daemon)?;
    print_response(&daemon.send(request)?);
    Ok(())
}

/// Counts the servers' connections, without loading IPVS.
fn count_connections(args: &ServersArgs) -> anyhow::Result<RemainingConnections> {
    if !Path::new("/proc/net/ip_vs").exists() {
        return Ok(RemainingConnections::default());
    }
    drain_wait::remaining(&entries(args)?)
}

/// Returns true if persistence keeps leading clients to a server with weight 0. For a roll, the daemon moves them.
fn can_sticky_clients_return() -> bool {
    !is_in_roll() && IpvsSysctl::ExpireQuiescentTemplate.admin_value() == Some(0)
}

/// Warns about the clients that weight 0 does not keep away.
fn warn_of_returning_clients(left: RemainingConnections) {
    let can_reuse_ports = || {
        !is_in_roll() && IpvsSysctl::ExpireNodestConn.admin_value() == Some(0) && !is_reset_after_running()
    };
    let clients = if left.persistent > 0 && can_sticky_clients_return() {
        "sticky clients"
    } else if left.inactive > 0 && can_reuse_ports() {
        "clients that reuse a port"
    } else {
        return;
    };
    warn(&format!("{clients} can still reach a drained server; to move them, use --evacuate"));
}

/// Runs `tcpcheck drain`. With `--wait`, it waits until the servers have no clients.
///
/// # Errors
/// Fails if the daemon does not respond or does not know a server, or if a service needs the servers. A wait also fails if
/// clients remain, or if another director has not confirmed a shared drain.
pub(crate) fn drain(args: &DrainArgs) -> anyhow::Result<u8> {
    let daemon = args.change.daemon.client()?;
    let (named, machines) = (&args.change.servers, Machines::read(&daemon)?);
    if !args.force {
        machines.check_twins(&daemon, named)?;
    }
    let all = args.change.with(machines.include_twins(
        &daemon,
        named,
        &[AddressDrain::None, AddressDrain::Whole],
    )?)?;
    machines.warn_of_other_addresses(&all.servers);
    if args.evacuate {
        return evacuate::run(&all, args.wait.unwrap_or(EVACUATION_TIMEOUT)).map(|()| 0);
    }

    let (servers, guard) = (&all.servers, args.guard());
    let request = match (args.now, joins_roll(servers)) {
        (true, _) => Request::Drain { servers: servers.clone(), mode: DrainMode::Now, guard },
        (false, false) => Request::Drain { servers: servers.clone(), mode: DrainMode::Graceful, guard },
        (false, true) => Request::JoinRoll { servers: servers.clone(), guard },
    };
    change(&daemon, &request)?;
    let spread = report_confirmations(&daemon, servers);
    if spread.is_none() {
        warn_of_unshared_drain(&daemon, servers);
    } else if let (Some(_), Some((_, vip))) = (args.wait, find_missing_vip(&daemon, servers)) {
        warn(&format!(
            "this host does not have the VIP {vip}, so its wait may miss connections; wait on the master"
        ));
    }
    // Without a wait, the drain succeeds even if this user cannot read the table.
    let at_start = count_connections(&all).unwrap_or_default();
    let Some(timeout) = args.wait else {
        warn_of_returning_clients(at_start);
        return Ok(0);
    };

    // Sticky clients can keep the wait from ending, whereas closed connections matter only if they outlast it.
    warn_of_returning_clients(RemainingConnections { inactive: 0, ..at_start });
    let left = drain_wait::wait(&daemon, servers, &entries(&all)?, timeout, args.awaited())?;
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

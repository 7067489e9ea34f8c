//! `tcpcheck drain` and `tcpcheck resume`.

use std::time::Duration;

use anyhow::{Context, anyhow, bail, ensure};
use clap::Args;
use lvs_core::runtime::cli::{Wait, dynamic_candidates};
use lvs_core::sys::clock;
use lvs_core::sys::output::{Results, print_error};
use lvs_core::text::pluralize;
use lvs_core::time::parse_duration;

use super::client::{SocketArgs, real_servers, request};
use super::drain_request::{REQUIRE_QUORUM, RequestError, WARNING_PREFIX};
use super::drain_wait;
use crate::drain::drain_list::Drained;

/// This many IPv6 addresses with ports fit into a request of 4096 bytes.
const MAX_SERVERS_PER_REQUEST: usize = 80;
const POLL_INTERVAL: Duration = Duration::from_millis(200);
const OLD_DAEMON: &str = "the running daemon is too old for this option; restart it";

/// The real servers that `tcpcheck drain` or `tcpcheck resume` acts on.
#[derive(Debug, Args)]
pub(crate) struct ServersArgs {
    /// Real servers; an address without a port selects all of its ports
    #[arg(required = true, value_name = "ADDRESS[:PORT]", add = dynamic_candidates(real_servers))]
    pub servers: Vec<Drained>,
    /// The daemon to send the command to
    #[command(flatten)]
    pub daemon: SocketArgs,
}

/// The arguments of `tcpcheck drain`.
#[derive(Debug, Args)]
pub(crate) struct DrainArgs {
    /// The real servers to drain
    #[command(flatten)]
    pub change: ServersArgs,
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
    let Some(timeout) = *wait else { return change("resume", args, "").map(|()| 0) };
    let (wait, started) = (Wait::start(timeout)?, clock::now());
    // A server that is being restarted may still count as up, so it stays drained until it has passed again.
    let checked = |server| format!("checked {server} {}", clock::now().since(started).as_millis());
    wait_for_all(args, &wait, checked).context("nothing is resumed")?;
    change("resume", args, "")?;
    wait_for_all(args, &wait, |server| format!("serving {server}")).context("resumed, but not in service")?;
    Ok(0)
}

/// Repeats a [readiness](super::readiness) request until all servers are ready in the same round.
fn wait_for_all(args: &ServersArgs, wait: &Wait, line: impl Fn(Drained) -> String) -> anyhow::Result<()> {
    'round: loop {
        for server in &args.servers {
            let obstacle = match request(args.daemon.socket.as_deref(), &line(*server)) {
                Err(e) if e.to_string().contains("is not understood") => bail!(OLD_DAEMON),
                response => response?,
            };
            if !obstacle.is_empty() {
                wait.pause(POLL_INTERVAL).map_err(|why| anyhow!("{why} while waiting for {obstacle}"))?;
                continue 'round;
            }
        }
        return Ok(());
    }
}

fn change(command: &str, args: &ServersArgs, suffix: &str) -> anyhow::Result<()> {
    let socket = args.daemon.socket.as_deref();
    let servers: Vec<String> = args.servers.iter().map(ToString::to_string).collect();
    let is_guarded = suffix.contains(REQUIRE_QUORUM);
    if servers.len() <= MAX_SERVERS_PER_REQUEST {
        match request(socket, &format!("{command} {}{suffix}", servers.join(" "))) {
            // After an upgrade, an older daemon may still be running. It takes one server per request.
            Err(e) if e.to_string().contains("is not a real server") => ensure!(!is_guarded, OLD_DAEMON),
            response => return response.map(|body| print_response(&body)),
        }
    }
    ensure!(!is_guarded, "--require-quorum takes at most {MAX_SERVERS_PER_REQUEST} addresses at a time");
    for server in &args.servers {
        if request(socket, &format!("places {server}")).is_ok_and(|entries| entries.is_empty()) {
            bail!(RequestError::UnknownServer(*server));
        }
    }
    for server in servers {
        print_response(&request(socket, &format!("{command} {server}{suffix}"))?);
    }
    Ok(())
}

fn print_response(body: &str) {
    for line in body.lines() {
        if line.starts_with(WARNING_PREFIX) {
            print_error("tcpcheck", line);
        } else {
            Results::print(&format!("{line}\n"));
        }
    }
}

/// Returns the IPVS table entries of the selected servers.
fn entries(args: &ServersArgs) -> anyhow::Result<drain_wait::TableEntries> {
    let mut entries = drain_wait::TableEntries::new();
    for server in &args.servers {
        match request(args.daemon.socket.as_deref(), &format!("places {server}")) {
            Ok(response) => entries.extend(drain_wait::parse_entries(&response)),
            // After an upgrade, a daemon of version 0.1 may still be running. It does not support this request.
            Err(e) if e.to_string().contains("is not understood") => {
                entries.extend(drain_wait::find_in_table(*server)?);
            }
            Err(e) => return Err(e),
        }
    }
    Ok(entries)
}

/// Runs `tcpcheck drain`. With `--wait`, it waits until the servers have no connections.
///
/// # Errors
/// Fails if the daemon does not respond or does not know a server, or if connections remain after the wait.
pub(crate) fn drain(args: &DrainArgs) -> anyhow::Result<u8> {
    let now = if args.now { " now" } else { "" };
    let guard = if args.require_quorum { REQUIRE_QUORUM } else { "" };
    change("drain", &args.change, &format!("{now}{guard}"))?;
    if let Some(timeout) = args.wait {
        let left =
            drain_wait::wait(&args.change.servers, &entries(&args.change)?, timeout, args.skip_inactive)?;
        if left.persistent > 0 {
            let clients = pluralize(usize::try_from(left.persistent).unwrap_or(usize::MAX), "client");
            print_error(
                "tcpcheck",
                format_args!("persistence binds {clients} to it, who may still come back"),
            );
        }
        Results::print(&format!("no {}connection is left\n", if left.inactive > 0 { "open " } else { "" }));
    }
    Ok(0)
}

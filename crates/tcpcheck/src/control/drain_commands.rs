//! `tcpcheck drain` and `tcpcheck resume`.

use std::time::Duration;

use clap::Args;
use lvs_core::runtime::cli::dynamic_candidates;
use lvs_core::sys::output::{Results, print_error};
use lvs_core::text::pluralize;
use lvs_core::time::parse_duration;

use super::client::{SocketArgs, real_servers, request};
use super::drain_request::WARNING_PREFIX;
use super::drain_wait;
use crate::drain::drain_list::Drained;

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
}

/// Runs `tcpcheck resume`.
///
/// # Errors
/// Fails if the daemon does not respond or does not know a server.
pub(crate) fn resume(args: &ServersArgs) -> anyhow::Result<u8> {
    change("resume", args, "")
}

fn change(command: &str, args: &ServersArgs, suffix: &str) -> anyhow::Result<u8> {
    for server in &args.servers {
        let body = request(args.daemon.socket.as_deref(), &format!("{command} {server}{suffix}"))?;
        for line in body.lines() {
            if line.starts_with(WARNING_PREFIX) {
                print_error("tcpcheck", format_args!("{line}"));
            } else {
                Results::print(&format!("{line}\n"));
            }
        }
    }
    Ok(0)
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
    change("drain", &args.change, if args.now { " now" } else { "" })?;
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

//! The servers that a command names, and the steps that drains, evacuations and rolls have in common.

use std::time::Duration;

use anyhow::{Context, bail, ensure};
use clap::Args;
use lvs_core::runtime::cli::{Wait, dynamic_candidates};
use lvs_core::sys::clock;
use lvs_protocol::tcpcheck::{Client, Drained, Request, SilentVip};

use super::client::{SocketArgs, real_servers};
use super::drain_wait;

/// This many IPv6 addresses with ports fit into one request, which takes effect completely or not at all.
const MAX_SERVERS: usize = 1000;
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Most attempts of a check take about this long.
const FIRST_PAUSE: Duration = Duration::from_millis(2);

/// The real servers that `tcpcheck drain` or `tcpcheck resume` acts on.
#[derive(Clone, Debug, Args)]
pub(crate) struct ServersArgs {
    /// Real servers; an address without a port selects all ports of that host, for both IPv4 and IPv6
    #[arg(required = true, value_name = "ADDRESS[:PORT]", add = dynamic_candidates(real_servers))]
    pub servers: Vec<Drained>,
    /// The daemon to send the command to
    #[command(flatten)]
    pub daemon: SocketArgs,
}

impl ServersArgs {
    /// Returns the same arguments with these servers added. Fails if there are too many for one request.
    pub(super) fn with(&self, more: Vec<Drained>) -> anyhow::Result<Self> {
        let mut all = self.clone();
        all.servers.extend(more);
        ensure!(
            all.servers.len() <= MAX_SERVERS,
            "one command takes at most {MAX_SERVERS} addresses; split the list"
        );
        Ok(all)
    }
}

/// Repeats a [readiness](crate::control::readiness) request until all servers are ready in the same round.
pub(crate) fn wait_for_all(
    daemon: &Client,
    servers: &[Drained],
    wait: &Wait,
    request: impl Fn(Drained) -> Request,
) -> anyhow::Result<()> {
    'round: loop {
        for server in servers {
            let obstacle = daemon.send(&request(*server))?;
            if !obstacle.is_empty() {
                if let Err(why) = wait.pause(POLL_INTERVAL) {
                    bail!("{why} while waiting for {obstacle}{}", silent_vip_hint(daemon, *server));
                }
                continue 'round;
            }
        }
        return Ok(());
    }
}

/// Runs each check of the drained servers now, and waits until it has passed, or has taken its server down.
pub(super) fn recheck(daemon: &Client, servers: &[Drained], wait: &Wait) -> anyhow::Result<()> {
    let started = clock::now();
    for servers in servers.chunks(MAX_SERVERS) {
        let (request, mut pause) = (Request::Recheck(servers.to_vec(), started), FIRST_PAUSE);
        while let Some(pending) = Some(daemon.send(&request)?).filter(|check| !check.is_empty()) {
            wait.pause(pause).with_context(|| format!("{pending} has not finished"))?;
            pause = POLL_INTERVAL.min(pause * 2);
        }
    }
    Ok(())
}

/// Returns a line to append to an error if the server may lack a VIP, and otherwise an empty string.
pub(super) fn silent_vip_hint(daemon: &Client, server: Drained) -> String {
    let Ok(status) = daemon.status() else { return String::new() };
    let entries = status.services.iter().flat_map(|service| &service.servers);
    let selected = entries.filter(|entry| entry.address.parse().is_ok_and(|at| server.selects(at)));
    match SilentVip::among(selected).first() {
        Some(silent) => format!("\n{silent}"),
        None => String::new(),
    }
}

/// Returns the IPVS table entries of the selected servers.
pub(super) fn entries(args: &ServersArgs) -> anyhow::Result<drain_wait::TableEntries> {
    let mut entries = drain_wait::TableEntries::new();
    for server in &args.servers {
        entries.extend(args.daemon.client()?.entries(*server)?);
    }
    Ok(entries)
}

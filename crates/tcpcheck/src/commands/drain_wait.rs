//! `tcpcheck drain --wait`: waits until drained servers have no connections.

use std::collections::BTreeSet;
use std::io::{IsTerminal, Write, stdout};
use std::time::Duration;

use anyhow::bail;
use lvs_core::addr::Endpoint;
use lvs_core::draining::{self, Progress, RemainingConnections};
use lvs_core::ipvs::table::{Protocol, ServiceKey};
use lvs_core::ipvs::{Ipvs, ServerState};
use lvs_core::runtime::cli::{Wait, WaitError};
use lvs_core::sys::clock;
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::sys::output::{Results, stderr};
use lvs_protocol::tcpcheck::{Client as Daemon, Drained};

/// How often the connections are counted.
const INTERVAL: Duration = Duration::from_secs(1);

/// A set of IPVS table entries, each identified by service and real server.
pub(crate) type TableEntries = BTreeSet<(ServiceKey, Endpoint)>;

/// Searches the kernel's table for a real server. It misses entries whose port differs from the configured one.
pub(crate) fn find_in_table(drained: Drained) -> anyhow::Result<TableEntries> {
    let table = Client::open()?.read()?;
    let entries = table.services.iter().flat_map(|(key, entry)| entry.servers.keys().map(|at| (*key, *at)));
    Ok(entries.filter(|(_, endpoint)| drained.selects(*endpoint)).collect())
}

/// Waits until these table entries have no connections, or with `skip_inactive` no open ones. Returns what remains.
///
/// Fails if the table cannot be read, or if the timeout expires, a signal arrives or a server is resumed first.
pub(crate) fn wait(
    daemon: &Daemon,
    drained: &[Drained],
    entries: &TableEntries,
    timeout: Duration,
    skip_inactive: bool,
) -> anyhow::Result<RemainingConnections> {
    let (wait, started) = (Wait::start(timeout)?, clock::now());
    let mut client = Client::open()?;
    let terminal = stdout().is_terminal();
    let mut view = Progress::new(terminal, started, Some(started + timeout));
    loop {
        let remaining = remaining(&mut client, entries)?;
        if let Some(server) = first_resumed(daemon, drained) {
            Results::draw(view.clear());
            bail!("{server} was resumed meanwhile, so it gets new clients");
        }
        if remaining.active == 0 && (skip_inactive || remaining.inactive == 0) {
            Results::draw(view.clear());
            return Ok(remaining);
        }
        match view.show(remaining, clock::now()) {
            Some(bar) if terminal => Results::draw(&bar),
            // Standard output is reserved for results.
            Some(line) => _ = stderr().write_all(line.as_bytes()),
            None => {}
        }
        let why = match wait.pause(INTERVAL) {
            Ok(()) => continue,
            Err(WaitError::TimedOut) => format!("not drained within {}", draining::clock(timeout)),
            Err(other) => other.to_string(),
        };
        Results::draw(view.clear());
        let servers: Vec<_> = drained.iter().map(ToString::to_string).collect();
        let servers = servers.join(" ");
        let hint = if remaining.active == 0 {
            " (--skip-inactive does not wait for these)"
        } else {
            " (by default, the kernel counts a client that has vanished as active for 15 minutes)"
        };
        bail!(
            "{why}; left: {remaining}{hint}; {servers} stays drained; back to service: tcpcheck resume {servers}"
        );
    }
}

/// Returns a server that is no longer drained. A daemon that does not respond may be restarting, which keeps its drains.
fn first_resumed(daemon: &Daemon, drained: &[Drained]) -> Option<Endpoint> {
    let servers = daemon.status().ok()?.services.into_iter().flat_map(|service| service.servers);
    let mut in_service =
        servers.filter(|server| !server.drained).filter_map(|server| server.address.parse().ok());
    in_service.find(|endpoint| drained.iter().any(|one| one.selects(*endpoint)))
}

/// Counts the open connections of these table entries, including UDP flows, which the kernel counts as inactive.
pub(crate) fn open_connections(entries: &[(ServiceKey, Endpoint)]) -> anyhow::Result<usize> {
    let (udp, other) =
        entries.iter().partition(|(key, _)| matches!(key, ServiceKey::Addr { protocol: Protocol::Udp, .. }));
    let mut client = Client::open()?;
    Ok((remaining(&mut client, &udp)?.inactive + remaining(&mut client, &other)?.active).try_into()?)
}

/// Counts the remaining connections of these table entries.
fn remaining(client: &mut Client, entries: &TableEntries) -> anyhow::Result<RemainingConnections> {
    let services: BTreeSet<_> = entries.iter().map(|(key, _)| key).collect();
    let mut remaining = RemainingConnections::default();
    for key in services {
        client.servers(key, |server: ServerState| {
            if entries.contains(&(*key, server.endpoint)) {
                remaining += RemainingConnections::from(&server);
            }
        })?;
    }
    Ok(remaining)
}

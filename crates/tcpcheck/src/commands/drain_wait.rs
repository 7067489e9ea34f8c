//! `tcpcheck drain --wait`: waits until drained servers have no connections.

use std::collections::BTreeSet;
use std::io::{IsTerminal, Write, stdout};
use std::time::Duration;

use anyhow::bail;
use lvs_core::addr::Endpoint;
use lvs_core::draining::{self, Progress, RemainingConnections};
use lvs_core::ipvs::ServerState;
use lvs_core::ipvs::table::ServiceKey;
use lvs_core::runtime::cli::{Wait, WaitError};
use lvs_core::sys::clock;
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::sys::output::{Results, stderr};
use lvs_core::time::Time;
use lvs_protocol::tcpcheck::{Client as Daemon, Drained, RequestError, Status};

use crate::drain::evacuation::is_udp;

/// How often the connections are counted.
const INTERVAL: Duration = Duration::from_secs(1);
/// The time between two lines of progress without a terminal.
const LINE_INTERVAL: Duration = Duration::from_secs(30);

/// A set of IPVS table entries, each identified by service and real server.
pub(crate) type TableEntries = BTreeSet<(ServiceKey, Endpoint)>;

/// What a drain waits for, apart from open connections.
#[derive(Clone, Copy)]
pub(super) struct Awaited {
    pub inactive: bool,
    pub persistent: bool,
}

/// Waits until these table entries have no open connections, and none of those that are `awaited`. Returns what remains.
///
/// Fails if the table cannot be read, or if the timeout expires, a signal arrives or a server is resumed first.
pub(super) fn wait(
    daemon: &Daemon,
    drained: &[Drained],
    entries: &TableEntries,
    timeout: Duration,
    awaited: Awaited,
) -> anyhow::Result<RemainingConnections> {
    let mut wait = DrainWait::start(drained, timeout)?;
    loop {
        let remaining = remaining(entries)?;
        // A daemon that does not respond may be restarting, which keeps its drains.
        if let Ok(status) = daemon.status() {
            check_still_drained(&status, drained)?;
        }
        let may_return =
            (awaited.inactive && remaining.inactive > 0) || (awaited.persistent && remaining.persistent > 0);
        if remaining.active == 0 && !may_return {
            return Ok(remaining);
        }

        let hint = if remaining.active == 0 {
            "--evacuate moves the clients that keep returning"
        } else {
            "by default, the kernel counts a client that has vanished as active for 15 minutes; see --evacuate"
        };
        wait.pause(remaining, hint)?;
    }
}

/// The pauses and the progress display of a drain. Dropping it erases the progress bar.
pub(super) struct DrainWait<'a> {
    drained: &'a [Drained],
    wait: Wait,
    timeout: Duration,
    view: Progress,
    next_line: Time,
}

impl<'a> DrainWait<'a> {
    /// Starts the timeout. From now on, a signal fails the next pause instead of ending the process.
    pub(super) fn start(drained: &'a [Drained], timeout: Duration) -> anyhow::Result<Self> {
        let now = clock::now();
        let view = Progress::new(stdout().is_terminal(), now, Some(now + timeout));
        Ok(Self { drained, wait: Wait::start(timeout)?, timeout, view, next_line: now })
    }

    /// Shows the progress, and sleeps until the next count. After the timeout or a signal, it fails with `hint`.
    pub(super) fn pause(&mut self, remaining: RemainingConnections, hint: &str) -> anyhow::Result<()> {
        self.show(remaining, clock::now());
        let why = match self.wait.pause(INTERVAL) {
            Ok(()) => return Ok(()),
            Err(WaitError::TimedOut) => format!("not drained within {}", draining::clock(self.timeout)),
            Err(other) => other.to_string(),
        };
        bail!("{why}; left: {remaining} ({hint}); {}", stays_drained(self.drained))
    }

    fn show(&mut self, remaining: RemainingConnections, now: Time) {
        if stdout().is_terminal() {
            Results::draw(&self.view.show(remaining, now).unwrap_or_default());
        } else if now >= self.next_line {
            // A copy remembers no earlier line, so it also repeats unchanged counts.
            let line = self.view.clone().show(remaining, now).unwrap_or_default();
            // Standard output is reserved for results.
            _ = stderr().write_all(line.as_bytes());
            self.next_line = now + LINE_INTERVAL;
        }
    }
}

impl Drop for DrainWait<'_> {
    fn drop(&mut self) {
        Results::draw(self.view.clear());
    }
}

/// Returns the end of the message of a failed wait.
pub(super) fn stays_drained(drained: &[Drained]) -> String {
    let servers = drained.iter().map(ToString::to_string).collect::<Vec<_>>().join(" ");
    format!("{servers} stays drained; back to service: tcpcheck resume {servers}")
}

/// Fails if one of the servers has been resumed.
pub(super) fn check_still_drained(status: &Status, drained: &[Drained]) -> Result<(), RequestError> {
    for server in status.services.iter().flat_map(|service| &service.servers) {
        let Ok(endpoint) = server.address.parse() else { continue };
        if !server.drained && drained.iter().any(|one| one.selects(endpoint)) {
            return Err(RequestError::Resumed(Drained::Server(endpoint)));
        }
    }
    Ok(())
}

/// Counts the open connections of these table entries, including UDP flows, which the kernel counts as inactive.
pub(crate) fn open_connections(entries: &[(ServiceKey, Endpoint)]) -> anyhow::Result<usize> {
    let (udp, other) = entries.iter().partition(|(key, _)| is_udp(key));
    Ok((remaining(&udp)?.inactive + remaining(&other)?.active).try_into()?)
}

/// Counts the remaining connections of these table entries.
pub(super) fn remaining(entries: &TableEntries) -> anyhow::Result<RemainingConnections> {
    let mut remaining = RemainingConnections::default();
    for (_, server) in read_entries(entries)? {
        remaining += RemainingConnections::from(&server);
    }
    Ok(remaining)
}

/// Returns those of the entries that the kernel has, with their counters.
pub(super) fn read_entries(entries: &TableEntries) -> anyhow::Result<Vec<(ServiceKey, ServerState)>> {
    let services: BTreeSet<_> = entries.iter().map(|(key, _)| key).collect();
    let mut client = Client::open()?;
    let mut found = Vec::new();
    for key in services {
        client.servers(key, |server: ServerState| {
            if entries.contains(&(*key, server.endpoint)) {
                found.push((*key, server));
            }
        })?;
    }
    Ok(found)
}

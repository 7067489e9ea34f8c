//! Verifies that the servers which a roll has updated keep working.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::ops::Range;
use std::time::Duration;

use anyhow::{Result, bail, ensure};
use lvs_core::ipvs::table::ServiceKey;
use lvs_core::sys::clock;
use lvs_core::time::Time;
use lvs_protocol::tcpcheck::{Client, Drained, RollState};

use super::observation::{Failure, Strictness, Verdict, after_settling, has_only_paused, without_outages};
use crate::commands::servers::silent_vip_hint;

/// The servers that a roll has updated so far.
pub(super) struct UpdatedServers {
    /// Each server with the time from which its failures count.
    servers: Vec<(Drained, Time)>,
    /// False with `--settle 0` and `--no-strict`, where a server may go down and recover unless it refuses a check.
    counts_outages: bool,
    strictness: Strictness,
}

impl UpdatedServers {
    pub(super) fn new(settle: Duration, strictness: Strictness) -> Self {
        let counts_outages = strictness != Strictness::Lenient || !settle.is_zero();
        Self { servers: Vec::new(), counts_outages, strictness }
    }

    pub(super) fn count(&self) -> usize {
        self.servers.len()
    }

    /// Returns the servers that the update of `server` may just have restarted, as other addresses of its machine: those
    /// that have failed meanwhile and share no service with it.
    pub(super) fn restarted_with(&self, daemon: &Client, server: Drained) -> Result<Vec<Drained>> {
        let mut restarted = Vec::new();
        for &(earlier, since) in &self.servers {
            if address(earlier) != address(server)
                && self.verdict(&daemon.roll_state(earlier)?, since) != Verdict::Passing
                && services(daemon, earlier)?.is_disjoint(&services(daemon, server)?)
            {
                restarted.push(earlier);
            }
        }
        Ok(restarted)
    }

    /// Returns the servers whose only failure is a past 503 that began during the `update` of another, and is excused.
    pub(super) fn paused_during(&self, daemon: &Client, update: &Range<Time>) -> Result<Vec<Drained>> {
        let mut paused = Vec::new();
        for &(earlier, since) in &self.servers {
            let state = daemon.roll_state(earlier)?;
            if self.strictness.excuses_503(&state, since) && has_only_paused(&state, since, update) {
                paused.push(earlier);
            }
        }
        Ok(paused)
    }

    /// Adds a server that has settled. Failures until now do not count for the `excused` servers, or for the other ports
    /// of its address.
    pub(super) fn add(&mut self, server: Drained, excused: &[Drained], now: Time) {
        for (earlier, since) in &mut self.servers {
            if address(*earlier) == address(server) || excused.contains(earlier) {
                *since = now;
            }
        }
        self.servers.push((server, now));
    }

    /// Fails if a server has failed. While one retries a check, calls `pause` and asks again, for at most `timeout`.
    pub(super) fn verify(
        &self,
        daemon: &Client,
        timeout: Duration,
        pause: impl Fn() -> Result<()>,
    ) -> Result<()> {
        let deadline = clock::now() + timeout;
        while let Some(server) = self.find_retrying(daemon)? {
            ensure!(clock::now() < deadline, describe_failure(daemon, server, Failure::Timeouts));
            pause()?;
        }
        Ok(())
    }

    fn find_retrying(&self, daemon: &Client) -> Result<Option<Drained>> {
        let mut retrying = None;
        for &(server, since) in &self.servers {
            match self.verdict(&daemon.roll_state(server)?, since) {
                Verdict::Passing => {}
                Verdict::Retrying => retrying = Some(server),
                Verdict::Failed(failure) => bail!(describe_failure(daemon, server, failure)),
            }
        }
        Ok(retrying)
    }

    fn verdict(&self, state: &RollState, since: Time) -> Verdict {
        if self.counts_outages { after_settling(state, since) } else { without_outages(state, since) }
    }
}

fn services(daemon: &Client, server: Drained) -> Result<BTreeSet<ServiceKey>> {
    Ok(daemon.entries(server)?.into_iter().map(|(service, _)| service).collect())
}

fn address(server: Drained) -> IpAddr {
    match server {
        Drained::Host(address) => address,
        Drained::Server(endpoint) => endpoint.addr,
    }
}

/// Describes the failure of an updated server, with the check's own reason if the daemon still has it.
pub(super) fn describe_failure(daemon: &Client, server: Drained, failure: Failure) -> String {
    let reason = current_reason(daemon, server).unwrap_or_else(|| failure.to_string());
    format!("{server} has failed a check after its update: {reason}{}", silent_vip_hint(daemon, server))
}

fn current_reason(daemon: &Client, server: Drained) -> Option<String> {
    for entry in daemon.status().ok()?.services.into_iter().flat_map(|service| service.servers) {
        let is_selected = entry.address.parse().is_ok_and(|endpoint| server.selects(endpoint));
        let failed_check = entry.checks.into_iter().find(|check| check.failures > 0);
        let reason = failed_check.and_then(|check| check.reason).or(entry.suspected);
        if is_selected && reason.is_some() {
            return reason;
        }
    }
    None
}

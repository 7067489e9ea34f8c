//! Decides what the state before a change says about a server that fails after it.
//!
//! A failure is old only if the same address and port had it. A recent timeout, or another port that is down,
//! may have another cause, so the admin must confirm.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};

use lvs_protocol::plan::{Health, Server, Service};

use super::Level;
use crate::director::{Director, serves};

/// The failures of the running servers, across all services.
#[derive(Default)]
pub(super) struct PriorFailures {
    /// The servers that are down in each of their services.
    pub down: BTreeSet<SocketAddr>,
    /// The servers with recent timeouts in a service that [`is_in_peak`].
    pub in_peak: BTreeSet<SocketAddr>,
    /// The hosts that get clients on some port despite recent timeouts.
    pub slow_hosts: BTreeSet<IpAddr>,
    /// The hosts with a port that is down or has recent timeouts.
    troubled_hosts: BTreeSet<IpAddr>,
}

impl PriorFailures {
    pub(super) fn of(director: &Director) -> Self {
        let mut prior = Self::default();
        for service in &director.services.running {
            let is_peak = is_in_peak(service);
            for server in &service.servers {
                prior.add(server, is_peak);
            }
        }

        for server in director.running_servers() {
            if server.health == Health::Passes && !server.checks.is_empty() {
                prior.down.remove(&server.address);
            }
        }
        prior
    }

    fn add(&mut self, server: &Server, is_peak: bool) {
        let is_down = server.health.error().is_some();
        if is_down {
            self.down.insert(server.address);
        }
        if is_peak && server.has_timeouts {
            self.in_peak.insert(server.address);
        }
        if is_slow(server) {
            self.slow_hosts.insert(server.address.ip());
        }
        if is_down || server.has_timeouts {
            self.troubled_hosts.insert(server.address.ip());
        }
    }

    /// Returns the level of a failed probe of `server`, if an earlier failure may explain it.
    pub(super) fn rate_failed_probe(&self, server: SocketAddr) -> Option<Level> {
        if self.down.contains(&server) || self.in_peak.contains(&server) {
            return Some(Level::Note);
        }
        self.troubled_hosts.contains(&server.ip()).then_some(Level::Unconfirmed)
    }
}

/// Returns true if timeouts have taken a server of a running service down, and its clients go to a slow one.
///
/// Timeouts alone prove no peak, because a short network gap causes them too. Nor does a long-dead server.
pub(super) fn is_in_peak(service: &Service) -> bool {
    let is_overloaded = |server: &Server| {
        server.is_wanted() && times_out(server) && (server.is_kept || server.has_just_failed)
    };
    service.servers.iter().any(is_overloaded) && service.servers.iter().any(is_slow)
}

pub(super) fn times_out(server: &Server) -> bool {
    matches!(server.health, Health::TimesOut(_))
}

fn is_slow(server: &Server) -> bool {
    server.has_timeouts && (serves(server) || server.is_kept)
}

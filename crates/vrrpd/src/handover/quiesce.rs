//! Prevents forwarding loops during a handover between two hosts that are both director and real server.
//!
//! For a moment both hosts forward, and neither knows the other's newest connections. Both therefore quiesce the old
//! master's real servers (weight 0), so that new connections end at the new master wherever their packets arrive.

use std::net::IpAddr;
use std::time::Duration;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::Ipvs;
use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::table::{Server, ServiceKey, Table};
use lvs_core::sys::clock;
use lvs_core::time::Time;

use crate::handover::conn_reuse_mode::ConnReuseModeGuard;
use crate::handover::ipvs_table::{READ_PAUSE_FACTOR, TableError, apply, open};
use crate::handover::services::Site;

/// The minimum interval between checks that a quiesced host's real servers still have weight 0.
const RECHECK_INTERVAL: Duration = Duration::from_millis(50);

/// The real servers of one host that temporarily have weight 0. If vrrpd crashes, tcpcheck restores the weights after
/// two seconds.
pub(super) struct QuiescedHost {
    pub(super) host: IpAddr,
    servers: Vec<(ServiceKey, Endpoint, Server)>,
    pub(super) until: Time,
}

impl QuiescedHost {
    /// Sets weight 0 on this host's real servers in each of our services that has another active server. Returns `None` if no
    /// weight had to change.
    pub(super) fn new(host: IpAddr, site: &Site, until: Time) -> Result<Option<Self>, TableError> {
        let mut client = open()?;
        let servers = servers_to_quiesce(&client.read()?, site, host);
        let ops: Vec<Op> = servers
            .iter()
            .map(|(key, endpoint, server)| Op::EditServer(*key, *endpoint, Server { weight: 0, ..*server }))
            .collect();
        apply(&mut client, &ops)?;
        Ok((!servers.is_empty()).then_some(Self { host, servers, until }))
    }

    /// Restores the weights, except those that another program has changed in the meantime.
    pub(super) fn end(self) -> Result<(), TableError> {
        let mut client = open()?;
        let table = client.read()?;
        let is_ours = |(key, endpoint, _): &(ServiceKey, Endpoint, Server)| {
            let entry = table.services.get(key);
            entry.and_then(|e| e.servers.get(endpoint)).is_some_and(|now| now.weight == 0)
        };
        let ours = self.servers.into_iter().filter(is_ours);
        let ops: Vec<Op> =
            ours.map(|(key, endpoint, server)| Op::EditServer(key, endpoint, server)).collect();
        apply(&mut client, &ops)
    }
}

/// All hosts that are quiesced for a handover.
#[derive(Default)]
pub(super) struct Quiescer {
    hosts: Vec<QuiescedHost>,
    site: Site,
    reuse_mode: Option<ConnReuseModeGuard>,
    /// When to check for real servers that `tcpcheck --by-vip` has added since the VIP arrived.
    next_check: Time,
}

impl Quiescer {
    /// Quiesces the real servers with the address `host` until the given time.
    pub(super) fn quiesce(&mut self, host: Option<IpAddr>, site: Site, until: Time) {
        let Some(host) = host else { return };
        self.site = site;
        self.hosts.iter_mut().filter(|s| s.host == host).for_each(|s| s.until = until);
        self.add(host, until);
        if self.reuse_mode.is_none() && !self.hosts.is_empty() {
            self.reuse_mode = ConnReuseModeGuard::begin().unwrap_or_else(|e| {
                log::warn!("new connections may fail in the handover: {e}");
                None
            });
        }
    }

    fn add(&mut self, host: IpAddr, until: Time) {
        let started = clock::now();
        match QuiescedHost::new(host, &self.site, until) {
            Ok(quiesced) => self.hosts.extend(quiesced),
            Err(e) => log::warn!("new connections may fail in the handover: {e}"),
        }
        let end = clock::now();
        // Reading a large table is slow and must leave time for advertisements.
        self.next_check = end + ((end - started) * READ_PAUSE_FACTOR).max(RECHECK_INTERVAL);
    }

    /// Ends the quiescing of `host` at `then` at the latest.
    pub(super) fn restore_by(&mut self, host: Option<IpAddr>, then: Time) {
        let own = self.hosts.iter_mut().filter(|s| Some(s.host) == host);
        own.for_each(|s| s.until = s.until.min(then));
    }

    /// Returns the time at which [`Quiescer::tick`] is due.
    pub(super) fn deadline(&self) -> Option<Time> {
        self.hosts.iter().map(|s| s.until.min(self.next_check)).min()
    }

    /// Restores the weights that are due, and quiesces real servers that were added in the meantime.
    pub(super) fn tick(&mut self, now: Time) {
        self.restore_where(|s| s.until <= now);
        if let Some((host, until)) = self.hosts.last().map(|s| (s.host, s.until)) {
            if self.next_check <= now {
                self.add(host, until);
            }
        }
    }

    /// Restores all weights now.
    pub(super) fn end(&mut self) {
        self.restore_where(|_| true);
    }

    fn restore_where(&mut self, is_over: impl Fn(&QuiescedHost) -> bool) {
        let (over, left) = std::mem::take(&mut self.hosts).into_iter().partition(is_over);
        self.hosts = left;
        if self.hosts.is_empty() {
            self.reuse_mode = None;
        }
        for quiesced in over {
            if let Err(e) = quiesced.end() {
                log::error!("after the handover some weights stay 0 until tcpcheck restores them: {e}");
            }
        }
    }
}

/// Returns the active real servers with this address, in our services that also have an active server elsewhere.
fn servers_to_quiesce(table: &Table, site: &Site, address: IpAddr) -> Vec<(ServiceKey, Endpoint, Server)> {
    let mut found = Vec::new();
    for (key, entry) in table.services.iter().filter(|(key, _)| site.may_own(key)) {
        let serving = entry.servers.iter().filter(|(_, server)| server.weight > 0);
        let (ours, others): (Vec<_>, Vec<_>) = serving.partition(|(endpoint, _)| endpoint.addr == address);
        if !others.is_empty() {
            found.extend(ours.into_iter().map(|(endpoint, server)| (*key, *endpoint, *server)));
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use lvs_core::addr::Family;
    use lvs_core::ipvs::table::{Forward, Service, ServiceEntry};

    use super::*;

    #[test]
    fn last_active_servers_and_foreign_services_are_never_quiesced() {
        let mut table = Table::default();
        for (vip, servers) in [(111, [(1, 1), (2, 1)]), (112, [(1, 1), (2, 0)]), (113, [(1, 1), (2, 1)])] {
            let mut entry = ServiceEntry::new(Service::new("rr", Family::Inet));
            let server = |(last, weight): &(u8, u32)| {
                (Endpoint::new([10, 0, 0, *last], 80), Server::new(Forward::Route, *weight))
            };
            entry.servers = servers.iter().map(server).collect();
            table.services.insert(ServiceKey::tcp([10, 0, 0, vip], 80), entry);
        }
        let mut site = Site::default();
        site.vips.extend([111, 112].map(|last| IpAddr::from([10, 0, 0, last])));
        let quiesced = servers_to_quiesce(&table, &site, [10, 0, 0, 1].into());
        assert_eq!(quiesced.len(), 1, "{quiesced:?}");
        assert_eq!(quiesced[0].0, ServiceKey::tcp([10, 0, 0, 111], 80));
    }
}

//! Prevents forwarding loops during a handover between two hosts that are both director and real server.
//!
//! For a moment both hosts forward, and neither knows the other's newest connections. Both therefore quiesce the old
//! master's real servers (weight 0), so that new connections end at the new master wherever their packets arrive.

use std::io;
use std::net::IpAddr;
use std::time::Duration;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::Ipvs;
use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::table::{Server, ServiceKey, Table};
use lvs_core::sys::clock;
use lvs_core::time::Time;

use super::conn_reuse_mode;
use super::machine::{HandoverEvent, RELAY_DURATION};
use crate::instance::Instance;
use crate::peers::kernel::ipvs_table::{apply, next_read, open};
use crate::peers::services::Site;
use crate::protocol::event::State;
use crate::protocol::timers::handover;

/// How long a new master schedules no new connections to the old one, which might forward them again.
const QUIESCE_TIME: Duration = Duration::from_secs(1);
/// The longer quiesce time after the master was lost. If only its vrrpd died, its IPVS forwards until vrrpd restarts.
const QUIESCE_TIME_AFTER_CRASH: Duration = Duration::from_secs(3);
/// The minimum interval between checks that a quiesced host's real servers still have weight 0.
const RECHECK_INTERVAL: Duration = Duration::from_millis(50);

/// A real server with its service and its original settings.
type Original = (ServiceKey, Endpoint, Server);

/// The real servers that temporarily have weight 0. If vrrpd crashes, tcpcheck restores the weights after two seconds.
#[derive(Default)]
pub(in crate::peers) struct Quiescer {
    /// Each server with the time at which its weight is restored.
    servers: Vec<(Original, Time)>,
    site: Site,
    /// When to check for real servers that `tcpcheck --by-vip` has added since the VIP arrived.
    next_check: Time,
}

impl Quiescer {
    /// Quiesces the old master while the VIPs of an instance move.
    pub(in crate::peers) fn on_event(
        &mut self,
        event: HandoverEvent,
        instance: &Instance,
        site: impl FnOnce() -> Site,
        now: Time,
    ) {
        let Instance { spec, router, source, .. } = instance;
        let (host, time) = match event {
            HandoverEvent::AddingVips if router.predecessor().is_some() => {
                (router.last_master(), QUIESCE_TIME)
            }
            HandoverEvent::AddingVips => (router.last_master(), QUIESCE_TIME_AFTER_CRASH),
            HandoverEvent::Transition(_, State::Leaving) => {
                (*source, handover(&spec.params) + RELAY_DURATION)
            }
            HandoverEvent::Transition(State::Master, State::Backup) => (*source, RELAY_DURATION),
            HandoverEvent::VipsRemoved => return self.restore_at(*source, now + RELAY_DURATION),
            // If a handover was cancelled, this host's real servers get new connections again.
            HandoverEvent::VipsAdded => return self.restore_at(*source, now),
            _ => return,
        };
        self.quiesce(host, site(), now + time);
    }

    /// Quiesces the real servers with the address `host` until the given time.
    pub(in crate::peers) fn quiesce(&mut self, host: Option<IpAddr>, site: Site, until: Time) {
        self.restore_at(host, until);
        let (Some(host), started) = (host, clock::now()) else { return };
        self.site = site;
        if let Err(e) = self.clear_weights(host, until) {
            log::warn!("new connections may fail in the handover: {e}");
        }
        self.next_check = next_read(started, RECHECK_INTERVAL);
    }

    fn clear_weights(&mut self, host: IpAddr, until: Time) -> io::Result<()> {
        let (mut client, mut ops) = (open()?, Vec::new());
        let table = client.read().map_err(io::Error::other)?;
        for (key, endpoint, server) in servers_to_quiesce(&table, &self.site, host) {
            ops.push(Op::EditServer(key, endpoint, Server { weight: 0, ..server }));
            self.servers.push(((key, endpoint, server), until));
        }
        apply(&mut client, &ops)?;
        if ops.is_empty() { Ok(()) } else { conn_reuse_mode::change().map_err(io::Error::other) }
    }

    fn restore_at(&mut self, host: Option<IpAddr>, time: Time) {
        for ((_, endpoint, _), until) in &mut self.servers {
            if Some(endpoint.addr) == host {
                *until = time;
            }
        }
    }

    /// Returns the time at which [`Quiescer::tick`] is due.
    pub(in crate::peers) fn deadline(&self) -> Option<Time> {
        self.servers.iter().map(|(_, until)| self.next_check.min(*until)).min()
    }

    /// Restores the weights that are due, and quiesces real servers that were added in the meantime.
    pub(in crate::peers) fn tick(&mut self, now: Time) {
        self.restore_where(|until| until <= now);
        let Some(&((_, endpoint, _), until)) = self.servers.last() else { return };
        if self.next_check <= now {
            self.quiesce(Some(endpoint.addr), self.site.clone(), until);
        }
    }

    /// Restores all weights now.
    pub(in crate::peers) fn end(&mut self) {
        self.restore_where(|_| true);
    }

    fn restore_where(&mut self, is_over: impl Fn(Time) -> bool) {
        let (over, left): (Vec<_>, _) = self.servers.drain(..).partition(|(_, until)| is_over(*until));
        self.servers = left;
        if over.is_empty() {
            return;
        }
        if self.servers.is_empty() {
            conn_reuse_mode::restore();
        }
        if let Err(e) = restore_weights(over) {
            log::error!("after the handover some weights stay 0 until tcpcheck restores them: {e}");
        }
    }
}

/// Restores the weights, except those that another program has changed in the meantime.
fn restore_weights(servers: Vec<(Original, Time)>) -> io::Result<()> {
    let (mut client, mut ops) = (open()?, Vec::new());
    let table = client.read().map_err(io::Error::other)?;
    for ((key, endpoint, original), _) in servers {
        let Some(entry) = table.services.get(&key) else { continue };
        if entry.servers.get(&endpoint).is_some_and(|server| server.weight == 0) {
            ops.push(Op::EditServer(key, endpoint, original));
        }
    }
    apply(&mut client, &ops)
}

/// Returns the active real servers with this address, in our services that also have an active server elsewhere.
fn servers_to_quiesce(table: &Table, site: &Site, address: IpAddr) -> Vec<Original> {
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

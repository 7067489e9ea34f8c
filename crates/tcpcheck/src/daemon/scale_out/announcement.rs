//! Decides when `--announce` adds and withdraws VIPs. A VIP is added after its servers and withdrawn before they leave.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use lvs_core::ipvs::table::ServiceKey;
use lvs_core::sys::clock;
use lvs_core::sys::file;
use lvs_core::sys::poll::Poll;
use lvs_core::sys::rtnl::Change;
use lvs_core::time::Time;

use super::sync_daemons::{self, SyncDaemons};
use crate::daemon::served_vips_file::vip;
use crate::engine::Engine;
use crate::kernel::Kernel;
use crate::kernel::state_file::HostChanges;
use crate::log_lines::shortened;
use crate::monitor::Monitor;
use crate::scale_out::announce_interface::{Announcer, Awaited, withdraw_from};
use crate::scale_out::sync_daemon_rules::{self, belongs_to_vrrpd};

/// The per-CPU IPVS counters, which unlike the totals are updated without delay.
const COUNTERS: &str = "/proc/net/ip_vs_stats_percpu";
/// After this long without a packet, the routers are assumed to have switched to other directors.
const QUIET_PERIOD: Duration = Duration::from_millis(500);
/// The maximum wait for traffic to stop. Services that are not announced may never become idle.
const QUIET_TIMEOUT: Duration = Duration::from_secs(5);

/// The VIPs on the `--announce` interface, and the kernel's sync daemons that go with them.
pub(in crate::daemon) struct Announcement {
    announcer: Announcer,
    sync: SyncDaemons,
    /// Which virtual servers had their quorum when the table was last written.
    quorums: Vec<bool>,
}

impl Announcement {
    pub(in crate::daemon) fn open(interface: &str) -> anyhow::Result<Self> {
        Ok(Self { announcer: Announcer::open(interface)?, sync: SyncDaemons::default(), quorums: Vec::new() })
    }

    /// Returns what the next daemon must clean up if this one is killed.
    pub(in crate::daemon) fn host_changes(&self) -> HostChanges {
        HostChanges { announced: Some(self.announcer.interface.clone()), sync_id: self.sync.sync_id() }
    }

    /// Applies the configuration of a start or reload. New `mh` services stay out of the table until their checks have run.
    pub(in crate::daemon) fn configure(&mut self, monitor: &mut Monitor, kernel: &Kernel, now: Time) {
        self.quorums.clear();
        self.announcer.cancel_waits();
        let unused =
            |key: &ServiceKey| !kernel.has(key) && vip(key).is_some_and(|vip| !self.announcer.has(&vip));
        monitor.defer_new_mh_services(unused, now);
        self.sync.reconcile(sync_daemon_rules::wanted(monitor.config()));
    }

    /// Records that a check has an outcome. A VIP that waited only for this check is announced with the next table update.
    pub(in crate::daemon) fn record_outcome(&mut self, check: u32, monitor: &Monitor, now: Time) {
        let awaited = monitor.checks.get(check).filter(|_| self.announcer.awaits_any());
        let Some(watched) = awaited.filter(|check| !check.state.is_rising(now)) else { return };
        let keys = watched.servers.iter().flat_map(|id| monitor.services()[id.vs as usize].keys());
        keys.filter_map(vip).for_each(|vip| self.announcer.record_outcome(&vip, check));
    }

    /// Returns true if a VIP has all the outcomes that it has waited for.
    pub(in crate::daemon) fn is_ready(&self) -> bool {
        self.announcer.is_complete()
    }

    /// Withdraws the VIPs of virtual servers that have lost their quorum, and those whose services are `leaving`. Returns
    /// false if the VIPs to announce cannot have changed since the last call.
    pub(in crate::daemon) fn withdraw(&mut self, monitor: &Monitor, leaving: &BTreeSet<ServiceKey>) -> bool {
        let quorums = monitor.services().iter().map(|service| service.quorum().is_reached);
        let has_same_quorums = quorums.clone().eq(self.quorums.iter().copied());
        if !self.announcer.take_complete() && has_same_quorums && leaving.is_empty() {
            return false;
        }
        self.quorums = quorums.collect();

        let served = served(monitor, |_| true);
        let known = monitor.services.all_keys().chain(leaving.iter().copied());
        let lost = known.filter_map(|key| vip(&key)).filter(|vip| !served.contains(vip)).collect();
        let gone = self.announcer.withdraw(&lost);
        log_vips(&gone, &format!("withdrawn from {}", self.announcer.interface));
        true
    }

    /// Announces the VIPs that are served and are not announced yet, each once all of its checks have had an outcome.
    pub(in crate::daemon) fn announce(
        &mut self,
        monitor: &Monitor,
        kernel: &Kernel,
        engine: &mut Engine,
        now: Time,
    ) {
        let served = served(monitor, |key| kernel.has(key));
        let awaited = pending_checks(monitor, &self.announcer.new_among(&served));
        for number in awaited.values().flatten() {
            // Skip the warmup, but spread these checks over one second.
            let soon = now + Duration::from_millis(u64::from(*number) % 1000);
            let due = monitor.checks.get(*number).map_or(soon, |check| check.state.due().min(soon));
            engine.schedule(*number, due);
        }
        self.announcer.wait_for(awaited);
        let added = self.announcer.announce(served);
        log_vips(&added, &format!("announced on {}", self.announcer.interface));
    }

    /// Restores the VIPs that another program has removed, and follows the interface of the sync daemons.
    pub(in crate::daemon) fn handle_changes(
        &mut self,
        changes: &[Change],
        monitor: &Monitor,
        kernel: &Kernel,
        engine: &mut Engine,
        now: Time,
    ) {
        if self.announcer.was_modified_externally(changes) {
            for vip in self.announcer.refresh() {
                log::warn!("{vip} was removed from {} by another process", self.announcer.interface);
            }
            self.announce(monitor, kernel, engine, now);
        }
        self.sync.handle_changes(changes);
    }

    /// Withdraws all VIPs at shutdown, and keeps forwarding until the routers have switched to other directors.
    /// Then stops the sync daemons.
    pub(in crate::daemon) fn end(mut self, monitor: &Monitor) {
        let vips: BTreeSet<IpAddr> = monitor.services.all_keys().filter_map(|key| vip(&key)).collect();
        let gone = self.announcer.withdraw(&vips);
        self.announcer.set_local_routes(&gone.iter().copied().collect(), true);
        log_vips(&gone, &format!("withdrawn from {}", self.announcer.interface));
        if !gone.is_empty() {
            wait_for_quiet();
        }
        self.announcer.set_local_routes(&vips, false);
        self.sync.reconcile(None);
    }
}

/// Removes what a killed daemon has `left`: its local routes and sync daemons, and its VIPs if it used another interface.
pub(in crate::daemon) fn clean_up(left: HostChanges, monitor: &Monitor, current: Option<&mut Announcement>) {
    if let Some(sync_id) = left.sync_id.filter(|_| !belongs_to_vrrpd(monitor.config())) {
        sync_daemons::stop_leftovers(sync_id);
    }

    let vips =
        monitor.services.all_keys().chain(monitor.services.leaving()).filter_map(|key| vip(&key)).collect();
    let mut old = left.announced;
    if let Some(announcer) = current.map(|current| &mut current.announcer) {
        announcer.set_local_routes(&vips, false);
        old.take_if(|old| *old == announcer.interface);
    }
    let Some(old) = old else { return };
    match withdraw_from(&old, &vips) {
        Ok(gone) => log_vips(&gone, &format!("withdrawn from {old}")),
        Err(e) => log::error!("the VIPs cannot be withdrawn from {old}: {e}"),
    }
}

/// Returns the VIPs of the virtual servers that have their quorum. `is_loaded` is false for a service that the kernel has rejected.
fn served(monitor: &Monitor, is_loaded: impl Fn(&ServiceKey) -> bool) -> BTreeSet<IpAddr> {
    let services = monitor.services().iter().enumerate().filter(|(_, s)| s.quorum().is_reached);
    let keys = services.flat_map(|(v, service)| service.keys().iter().map(move |key| (v, key)));
    // A deferred service enters the table with the last outcome that its VIP waits for.
    keys.filter(|(v, key)| monitor.deferred.contains(*v as u32) || is_loaded(key))
        .filter_map(|(_, key)| vip(key))
        .collect()
}

/// Returns the checks that each VIP must wait for: those without an outcome, and those that are down and may be stale.
/// With only some of the servers, scheduler mh would map clients differently from the other directors.
fn pending_checks(monitor: &Monitor, vips: &BTreeSet<IpAddr>) -> Awaited {
    let mut awaited: Awaited = vips.iter().map(|vip| (*vip, BTreeSet::new())).collect();
    let all = monitor.services().iter().enumerate().filter(|_| !vips.is_empty());
    for (v, vip) in all.flat_map(|(v, s)| s.keys().iter().filter_map(vip).map(move |vip| (v, vip))) {
        if let Some(checks) = awaited.get_mut(&vip) {
            checks.extend(monitor.unsettled_checks(v));
        }
    }
    awaited
}

/// Waits until IPVS receives no more packets, or until the timeout.
fn wait_for_quiet() {
    let Ok(mut poll) = Poll::new() else { return };
    let end = clock::now() + QUIET_TIMEOUT;
    let (mut packets, mut since) = (packets(), clock::now());
    while clock::now() < end && clock::now() < since + QUIET_PERIOD {
        let soon = clock::now() + QUIET_PERIOD / 10;
        // Giving up only loses packets in transit, which their senders retransmit.
        if poll.wait(Some(soon), &mut Vec::new()).is_err() {
            return;
        }
        let now = self::packets();
        if now != packets {
            (packets, since) = (now, clock::now());
        }
    }
}

fn packets() -> Vec<String> {
    incoming(&file::read_to_string(COUNTERS).unwrap_or_default())
}

/// Extracts the incoming packet counter of each CPU.
fn incoming(counters: &str) -> Vec<String> {
    let rows = counters.lines().map(|line| line.split_whitespace().collect::<Vec<_>>());
    // Skip the totals and rates, which are updated only every 2 s.
    let processors = rows.filter(|row| row.len() == 6 && u32::from_str_radix(row[0], 16).is_ok());
    processors.map(|row| row[2].to_owned()).collect()
}

fn log_vips(vips: &[IpAddr], what: &str) {
    shortened(vips.iter().map(|vip| format!("{vip} {what}")).collect()).for_each(|line| log::info!("{line}"));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_per_cpu_packets_without_totals() {
        let counters = "       Total Incoming Outgoing         Incoming         Outgoing\n\
                        CPU    Conns  Packets  Packets            Bytes            Bytes\n\
                        \x20 0       1F      2A3        0             1234                0\n\
                        \x20 A        0        7        0               10                0\n\
                        \x20 ~       1F      2AA        0             1244                0\n\n\
                        \x20    Conns/s   Pkts/s   Pkts/s          Bytes/s          Bytes/s\n\
                        \x20          1        2        0               90                0\n";
        assert_eq!(incoming(counters), ["2A3", "7"]);
        assert!(incoming("").is_empty());
    }
}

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

use crate::daemon::Daemon;
use crate::daemon::scale_out::sync_daemons;
use crate::daemon::served_vips_file::vip;
use crate::log_lines::shortened;
use crate::scale_out::announce_interface::{Awaited, withdraw_from};
use crate::scale_out::sync_daemon_rules::belongs_to_vrrpd;
use crate::table::state_file::{self, HostChanges};

/// The per-CPU IPVS counters, which unlike the totals are updated without delay.
const COUNTERS: &str = "/proc/net/ip_vs_stats_percpu";
/// After this long without a packet, the routers are assumed to have switched to other directors.
const QUIET_PERIOD: Duration = Duration::from_millis(500);
/// The maximum wait for traffic to stop. Services that are not announced may never become idle.
const QUIET_TIMEOUT: Duration = Duration::from_secs(5);

impl Daemon {
    /// Cleans up after a killed daemon: removes its local routes and sync daemons, and its VIPs if it used another
    /// interface.
    pub(crate) fn begin_announcing(&mut self) {
        let left = self.table.as_ref().map(|table| state_file::host_changes(&table.state_file));
        let HostChanges { announced: old, sync_id } = left.unwrap_or_default();
        if let Some(sync_id) = sync_id.filter(|_| !belongs_to_vrrpd(self.monitor.config())) {
            sync_daemons::stop_leftovers(sync_id);
        }
        let vips =
            self.monitor.all_keys().chain(self.monitor.leaving()).filter_map(|key| vip(&key)).collect();
        if let Some(announcer) = &mut self.announcer {
            announcer.set_local_routes(&vips, false);
        }
        let Some(old) = old.filter(|old| self.args.announce.as_ref() != Some(old)) else { return };
        match withdraw_from(&old, &vips) {
            Ok(gone) => log_vips(&gone, &format!("withdrawn from {old}")),
            Err(e) => log::error!("the VIPs cannot be withdrawn from {old}: {e}"),
        }
    }

    /// Keeps new `mh` services whose VIPs are not announced yet out of the table until their checks have run. Called at
    /// startup and on reload.
    pub(crate) fn defer_new_mh_services(&mut self, now: Time) {
        let (Some(announcer), Some(table)) = (&self.announcer, &self.table) else { return };
        let unused = |key: &ServiceKey| !table.has(key) && vip(key).is_some_and(|vip| !announcer.has(&vip));
        self.monitor.defer_new_mh_services(unused, now);
    }

    /// Returns the checks that each VIP must wait for: those without an outcome, and those that are down and may be stale.
    /// With only some of the servers, scheduler mh would map clients differently from the other directors.
    fn pending_checks(&self, vips: &BTreeSet<IpAddr>) -> Awaited {
        let mut awaited: Awaited = vips.iter().map(|vip| (*vip, BTreeSet::new())).collect();
        let all = self.monitor.services().iter().enumerate().filter(|_| !vips.is_empty());
        for (v, vip) in all.flat_map(|(v, s)| s.keys().iter().filter_map(vip).map(move |vip| (v, vip))) {
            if let Some(checks) = awaited.get_mut(&vip) {
                checks.extend(self.monitor.unsettled_checks(v));
            }
        }
        awaited
    }

    /// Records that a check has an outcome. A VIP that waited only for this check is announced with the next table update.
    pub(crate) fn stop_awaiting_check(&mut self, check: u32, now: Time) {
        let Some(announcer) = self.announcer.as_mut().filter(|a| a.awaits_any()) else { return };
        let Some(watched) = self.monitor.check(check).filter(|c| !c.state.is_rising(now)) else { return };
        let keys = watched.servers.iter().flat_map(|id| self.monitor.services()[id.vs as usize].keys());
        keys.filter_map(vip).for_each(|vip| announcer.record_outcome(&vip, check));
    }

    /// Returns the VIPs of virtual servers that have their quorum. `in_table` excludes services that the kernel rejected.
    fn served(&self, in_table: bool) -> BTreeSet<IpAddr> {
        let table = self.table.as_ref();
        let services = self.monitor.services().iter().enumerate().filter(|(_, s)| s.quorum().is_reached);
        let keys = services.flat_map(|(v, service)| service.keys().iter().map(move |key| (v, key)));
        // A deferred service enters the table with the last outcome that its VIP waits for.
        let counts = |(v, key): &(usize, &ServiceKey)| {
            !in_table || self.monitor.is_deferred(*v) || table.is_some_and(|t| t.has(key))
        };
        keys.filter(counts).filter_map(|(_, key)| vip(key)).collect()
    }

    /// Returns true if the set of VIPs to announce may have changed since the last table update.
    pub(crate) fn vips_may_have_changed(&mut self, leaving: Option<&BTreeSet<ServiceKey>>) -> bool {
        let Some(announcer) = &mut self.announcer else { return false };
        let complete = announcer.take_complete();
        let quorums = self.monitor.services().iter().map(|s| s.quorum().is_reached);
        let same = quorums.clone().eq(self.quorums.iter().copied());
        if !same {
            self.quorums = quorums.collect();
        }
        complete || !same || leaving.is_some_and(|keys| !keys.is_empty())
    }

    /// Withdraws the VIPs of virtual servers that have lost their quorum, and those whose services are about to leave.
    pub(crate) fn withdraw(&mut self, leaving: &BTreeSet<ServiceKey>) {
        let served = self.served(false);
        let known = self.monitor.all_keys().chain(leaving.iter().copied());
        let lost = known.filter_map(|key| vip(&key)).filter(|vip| !served.contains(vip)).collect();
        let Some(announcer) = &mut self.announcer else { return };
        let gone = announcer.withdraw(&lost);
        log_vips(&gone, &format!("withdrawn from {}", announcer.interface));
    }

    /// Announces the VIPs that are served and are not announced yet, each once all of its checks have had an outcome.
    pub(crate) fn announce(&mut self, now: Time) {
        let Some(announcer) = &self.announcer else { return };
        let served = self.served(true);
        let awaited = self.pending_checks(&announcer.new_among(&served));
        for number in awaited.values().flatten() {
            // Skip the warmup, but spread these checks over one second.
            let soon = now + Duration::from_millis(u64::from(*number) % 1000);
            let due = self.monitor.check(*number).map_or(soon, |check| check.state.due().min(soon));
            self.engine.schedule(*number, due);
        }
        let Some(announcer) = &mut self.announcer else { return };
        announcer.wait_for(awaited);
        let added = announcer.announce(served);
        log_vips(&added, &format!("announced on {}", announcer.interface));
    }

    /// Restores VIPs that another program has removed.
    pub(crate) fn restore_vips(&mut self, changes: &[Change]) {
        let Some(announcer) = self.announcer.as_mut().filter(|a| a.was_modified_externally(changes)) else {
            return;
        };
        for vip in announcer.refresh() {
            log::warn!("{vip} was removed from {} by another process", announcer.interface);
        }
        self.announce(clock::now());
    }

    /// Withdraws all VIPs at shutdown, and keeps forwarding until the routers have switched to other directors.
    /// Then stops the sync daemons.
    pub(crate) fn end_announcing(&mut self) {
        let Some(mut announcer) = self.announcer.take() else { return };
        let vips: BTreeSet<IpAddr> = self.monitor.all_keys().filter_map(|key| vip(&key)).collect();
        let gone = announcer.withdraw(&vips);
        announcer.set_local_routes(&gone.iter().copied().collect(), true);
        log_vips(&gone, &format!("withdrawn from {}", announcer.interface));
        if !gone.is_empty() {
            wait_for_quiet();
        }
        announcer.set_local_routes(&vips, false);
        self.sync.reconcile(None);
        self.save_state(clock::now());
    }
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

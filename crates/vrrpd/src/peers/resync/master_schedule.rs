//! Decides when and how fast the master sends its table.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use lvs_core::ipvs::plan::Timeouts;
use lvs_core::time::Time;

use super::cpu_budget::{CpuBudget, PERIODIC_BURST, URGENT_BURST};
use super::message::{MAX_PEERS, PEER_TIMEOUT, Progress};

const MIN_REFRESH_INTERVAL: Duration = Duration::from_secs(2);
const MAX_REFRESH_INTERVAL: Duration = Duration::from_secs(30);
/// The minimum pause between two transfers.
const MIN_PAUSE: Duration = Duration::from_secs(1);
/// This many requests from backups for the connection table are served without delay. After that, one is served per
/// [`REQUEST_COST`].
const REQUEST_BURST: u32 = 3;
const REQUEST_COST: Duration = Duration::from_secs(10);
/// The pause between two batches of a transfer while no backup reports losses.
const BATCH_PAUSE: Duration = Duration::from_millis(2);
/// Each failed transfer doubles the pause between batches, up to this many times.
const MAX_SLOWDOWNS: u32 = 3;

/// Returns the refresh interval for the kernel's timeouts: an idle connection is sent three times before it expires.
pub(super) fn refresh_interval(timeouts: Timeouts) -> Duration {
    let shortest = Duration::from_secs(timeouts.tcp.min(timeouts.udp).into());
    (shortest / 3).clamp(MIN_REFRESH_INTERVAL, MAX_REFRESH_INTERVAL)
}

/// The latest report of a backup.
struct Report {
    progress: Progress,
    failures: u32,
    at: Time,
}

/// The transfer schedule and the known backups.
pub(super) struct Master {
    backups: BTreeMap<IpAddr, Report>,
    next_refresh: Time,
    pause_until: Time,
    /// The time at which the full burst of requests is available again.
    budget_full_at: Time,
    cpu: CpuBudget,
    last_duration: Duration,
    is_serving_request: bool,
}

impl Master {
    pub(super) fn new(now: Time) -> Self {
        Self {
            backups: BTreeMap::new(),
            next_refresh: now + MIN_REFRESH_INTERVAL,
            pause_until: now,
            budget_full_at: now,
            cpu: CpuBudget::default(),
            last_duration: Duration::ZERO,
            is_serving_request: false,
        }
    }

    pub(super) fn on_report(&mut self, from: IpAddr, progress: Progress, failures: u32, now: Time) {
        if self.backups.len() < MAX_PEERS || self.backups.contains_key(&from) {
            self.backups.insert(from, Report { progress, failures, at: now });
        }
    }

    pub(super) fn expire_peers(&mut self, now: Time) {
        self.backups.retain(|_, report| now.since(report.at) < PEER_TIMEOUT);
    }

    pub(super) fn peers(&self) -> impl Iterator<Item = (IpAddr, Progress)> {
        self.backups.iter().map(|(address, report)| (*address, report.progress))
    }

    fn may_serve_request(&self, now: Time) -> bool {
        self.backups.values().any(|report| report.progress == Progress::Incomplete)
            && self.budget_full_at.since(now) <= REQUEST_COST * (REQUEST_BURST - 1)
    }

    /// Returns true if a transfer must start now. The caller reports its end with [`Self::on_transfer_end`].
    pub(super) fn start_transfer(&mut self, now: Time) -> bool {
        if now < self.pause_until {
            return false;
        }
        self.is_serving_request = self.may_serve_request(now);
        if self.is_serving_request {
            self.budget_full_at = self.budget_full_at.max(now) + REQUEST_COST;
        }
        self.is_serving_request || now >= self.next_refresh.max(self.resumes_at())
    }

    /// Returns true if a slow periodic transfer should begin again, for a backup that has missed its start.
    pub(super) fn restarts_transfer(&self, now: Time) -> bool {
        !self.is_serving_request && now < self.resumes_at() && self.may_serve_request(now)
    }

    /// Accounts for the CPU time that a batch has used.
    pub(super) fn charge(&mut self, cpu_time: Duration, now: Time) {
        self.cpu.charge(cpu_time, now);
    }

    /// Returns the earliest time of the next batch.
    pub(super) fn resumes_at(&self) -> Time {
        self.cpu.resumes_at(if self.is_serving_request { URGENT_BURST } else { PERIODIC_BURST })
    }

    pub(super) fn on_transfer_end(&mut self, duration: Duration, interval: Duration, now: Time) {
        self.last_duration = duration;
        self.pause_until = now + MIN_PAUSE;
        // The kernel's listing can skip entries if the table shrinks, so a requested transfer is repeated early.
        self.next_refresh = now + if self.is_serving_request { MIN_REFRESH_INTERVAL } else { interval };
    }

    /// Estimates the longest time until an entry that is sent now is sent again.
    pub(super) fn horizon(&self, interval: Duration, now: Time) -> Duration {
        interval + self.cpu.rested_at.since(now) + 2 * (self.last_duration + MIN_PAUSE)
    }

    pub(super) fn batch_pause(&self) -> Duration {
        let failures = self.backups.values().map(|report| report.failures).max().unwrap_or(0);
        BATCH_PAUSE * (1 << failures.min(MAX_SLOWDOWNS))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const STEP: Duration = Duration::from_millis(100);

    /// Returns the start times of the transfers in one hour, in seconds.
    fn simulate(requests: impl Fn(u64) -> bool) -> Vec<u64> {
        let (mut master, mut now, mut starts) = (Master::new(Time::ZERO), Time::ZERO, Vec::new());
        while let second @ ..3600 = now.since(Time::ZERO).as_secs() {
            let progress = if requests(second) { Progress::Incomplete } else { Progress::Complete };
            master.on_report([192, 0, 2, 1].into(), progress, 0, now);
            if master.start_transfer(now) {
                starts.push(second);
                master.on_transfer_end(Duration::ZERO, MAX_REFRESH_INTERVAL, now);
            }
            now = now + STEP;
        }
        starts
    }

    #[test]
    fn a_request_is_served_at_once_and_repeated_once() {
        let starts = simulate(|second| second == 40);
        assert_eq!(starts[..6], [2, 32, 40, 42, 72, 102]);
    }

    #[test]
    fn a_request_flood_causes_two_transfers_in_ten_seconds() {
        let transfers = simulate(|_| true).len();
        assert!((360..=725).contains(&transfers), "{transfers}");
    }

    #[test]
    fn an_endless_transfer_uses_less_than_five_percent_of_a_core() {
        for progress in [Progress::Complete, Progress::Incomplete] {
            let (mut master, mut now, mut used) = (Master::new(Time::ZERO), Time::ZERO, Duration::ZERO);
            master.on_report([192, 0, 2, 1].into(), progress, 0, now);
            master.start_transfer(now);
            while now.since(Time::ZERO) < Duration::from_secs(600) {
                master.charge(STEP, now + STEP);
                (used, now) = (used + STEP, master.resumes_at().max(now + STEP));
            }
            assert!((20..30).contains(&used.as_secs()), "{progress:?}: {used:?}");
        }
    }

    #[test]
    fn forged_reports_use_bounded_memory_and_slow_transfers_down_within_limits() {
        let mut master = Master::new(Time::ZERO);
        for n in 0..=255 {
            master.on_report([192, 0, 2, n].into(), Progress::Incomplete, u32::MAX, Time::ZERO);
        }
        assert_eq!((master.peers().count(), master.batch_pause()), (MAX_PEERS, 8 * BATCH_PAUSE));
        master.expire_peers(Time::ZERO + PEER_TIMEOUT);
        assert_eq!((master.peers().count(), master.batch_pause()), (0, BATCH_PAUSE));
    }

    #[test]
    fn short_timeouts_shorten_the_refresh_interval() {
        let seconds = |tcp, udp| refresh_interval(Timeouts { tcp, tcp_fin: 120, udp }).as_secs();
        assert_eq!([seconds(900, 300), seconds(15, 300), seconds(900, 1)], [30, 5, 2]);
    }
}

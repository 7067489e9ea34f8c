//! Decides when and how fast the master sends its table.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use lvs_core::ipvs::plan::Timeouts;
use lvs_core::time::Time;

use super::message::{MAX_PEERS, PEER_TIMEOUT, Progress};

const MIN_REFRESH_INTERVAL: Duration = Duration::from_secs(2);
const MAX_REFRESH_INTERVAL: Duration = Duration::from_secs(30);
/// The minimum pause between two transfers.
const MIN_PAUSE: Duration = Duration::from_secs(1);
/// This many requests from backups for the connection table are served without delay. After that, one is served per
/// [`REQUEST_COST`].
const REQUEST_BURST: u32 = 3;
const REQUEST_COST: Duration = Duration::from_secs(10);
/// The intervals between periodic transfers and, on average, between requested ones are at least this multiple of a
/// transfer's duration. This limits the load of a large table.
const IDLE_FACTOR: u32 = 9;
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

    /// Returns true if a transfer must start now. The caller reports its end with [`Self::on_transfer_end`].
    pub(super) fn start_transfer(&mut self, now: Time) -> bool {
        let cost = REQUEST_COST.max(self.last_duration * IDLE_FACTOR);
        let is_requested = self.backups.values().any(|report| report.progress == Progress::Incomplete);
        let has_budget = self.budget_full_at.since(now) <= cost * (REQUEST_BURST - 1);
        if now < self.pause_until {
            return false;
        }
        self.is_serving_request = is_requested && has_budget;
        if self.is_serving_request {
            self.budget_full_at = self.budget_full_at.max(now) + cost;
        }
        self.is_serving_request || now >= self.next_refresh
    }

    pub(super) fn on_transfer_end(&mut self, duration: Duration, interval: Duration, now: Time) {
        if self.is_serving_request {
            // The request was charged before the duration was known.
            let charged = REQUEST_COST.max(self.last_duration * IDLE_FACTOR);
            self.budget_full_at = self.budget_full_at + (duration * IDLE_FACTOR).saturating_sub(charged);
        }
        self.last_duration = duration;
        self.pause_until = now + MIN_PAUSE;
        // The kernel's listing skips entries if the table shrinks while it is read, so a requested transfer is repeated early.
        let interval = if self.is_serving_request { MIN_REFRESH_INTERVAL } else { interval };
        self.next_refresh = now + interval.max(duration * IDLE_FACTOR);
    }

    /// Estimates the longest time until an entry that is sent now is sent again.
    pub(super) fn horizon(&self, interval: Duration) -> Duration {
        interval.max(self.last_duration * IDLE_FACTOR) + self.last_duration + 2 * MIN_PAUSE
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
    fn simulate(duration: Duration, requests: impl Fn(u64) -> bool) -> Vec<u64> {
        let (mut master, mut now, mut starts) = (Master::new(Time::ZERO), Time::ZERO, Vec::new());
        while let second @ ..3600 = now.since(Time::ZERO).as_secs() {
            let progress = if requests(second) { Progress::Incomplete } else { Progress::Complete };
            master.on_report([192, 0, 2, 1].into(), progress, 0, now);
            if master.start_transfer(now) {
                starts.push(second);
                now = now + duration;
                master.on_transfer_end(duration, MAX_REFRESH_INTERVAL, now);
            }
            now = now + STEP;
        }
        starts
    }

    #[test]
    fn a_request_is_served_at_once_and_repeated_once() {
        let starts = simulate(Duration::ZERO, |second| second == 40);
        assert_eq!(starts[..6], [2, 32, 40, 42, 72, 102]);
    }

    #[test]
    fn a_request_flood_causes_two_transfers_in_ten_seconds() {
        let transfers = simulate(Duration::ZERO, |_| true).len();
        assert!((360..=725).contains(&transfers), "{transfers}");
    }

    #[test]
    fn a_large_table_leaves_the_master_mostly_idle() {
        let duration = Duration::from_secs(20);
        let busy_percent = |flood| simulate(duration, |_| flood).len() * 20 * 100 / 3600;
        assert!(busy_percent(false) <= 10, "{}", busy_percent(false));
        assert!(busy_percent(true) <= 22, "{}", busy_percent(true));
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

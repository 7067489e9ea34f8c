//! Schedules the samples of the connection counters: frequent, within a CPU budget, and none without traffic.

use std::time::Duration;

use lvs_core::time::Time;

/// The shortest time between the starts of two samples.
const INTERVAL: Duration = Duration::from_millis(125);
/// The polling interval while IPVS has no traffic. Only the traffic totals are read then.
const IDLE_INTERVAL: Duration = Duration::from_millis(250);
/// Sampling may use 1/N of the time, so large tables are sampled less often. Including wake-ups, that is about 1% of a
/// CPU.
const CPU_SHARE_DIVISOR: u32 = 150;
/// The longest pause after a time slice of sampling, which may have been slow only because the host was busy. Fast
/// samples save up to this much unused pause time, so that one slow slice does not delay the next sample.
const MAX_PAUSE: Duration = Duration::from_millis(500);
/// Sampling stops when the IPVS traffic totals have not changed for this long. The kernel updates them every 2 s.
const IDLE_TIMEOUT: Duration = Duration::from_secs(5);

/// The sampling schedule.
#[derive(Debug, Default)]
pub(crate) struct SamplingRate {
    /// When the last sample began.
    begun: Time,
    /// The earliest time at which sampling may continue without exceeding its CPU budget.
    within_budget_at: Time,
    /// The IPVS traffic totals, and when they last changed.
    totals: Vec<u8>,
    traffic: Time,
}

impl SamplingRate {
    /// Returns true if the connection counters should be sampled. `totals` holds the IPVS traffic totals, and is empty
    /// if they cannot be read.
    pub(crate) fn begin(&mut self, totals: Vec<u8>, now: Time) -> bool {
        self.begun = now;
        if totals.is_empty() || std::mem::replace(&mut self.totals, totals) != self.totals {
            self.traffic = now;
        }
        self.has_traffic()
    }

    fn has_traffic(&self) -> bool {
        self.begun <= self.traffic + IDLE_TIMEOUT
    }

    /// Returns when to continue after a time slice, or when to sample again if the slice was the sample's last.
    pub(crate) fn next(&mut self, began: Time, ended: Time, was_last: bool) -> Time {
        self.within_budget_at = self.within_budget_at.max(ended - MAX_PAUSE)
            + (ended.since(began) * CPU_SHARE_DIVISOR).min(MAX_PAUSE);
        let next = self.within_budget_at.max(ended);
        let interval = if self.has_traffic() { INTERVAL } else { IDLE_INTERVAL };
        if was_last { next.max(self.begun + interval) } else { next }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: Duration = Duration::from_secs(60);

    /// Returns the number and total duration of the samples in a minute. `totals` gives the totals at each second.
    fn minute(parts: u32, part: Duration, totals: impl Fn(u64) -> u64) -> (u32, Duration) {
        let (mut sampling_rate, mut now, mut samples, mut work) =
            (SamplingRate::default(), Time::ZERO, 0, Duration::ZERO);
        while now < Time::ZERO + MINUTE {
            if !sampling_rate.begin(totals(now.as_nanos() / 1_000_000_000).to_string().into_bytes(), now) {
                now = sampling_rate.next(now, now, true);
                continue;
            }
            samples += 1;
            for n in 1..=parts {
                work += part;
                now = sampling_rate.next(now, now + part, n == parts);
            }
        }
        (samples, work)
    }

    #[test]
    fn sampling_stays_within_its_cpu_budget() {
        let micros = Duration::from_micros;
        let small = minute(1, micros(50), |second| second);
        assert_eq!(small, (480, micros(50) * 480), "eight samples per second");
        for parts in [10, 100] {
            let (samples, work) = minute(parts, micros(1000), |second| second);
            assert!(
                samples > 0 && work <= (MINUTE + MINUTE / 10) / CPU_SHARE_DIVISOR,
                "{parts}: {samples} samples, {work:?}"
            );
        }
    }

    #[test]
    fn only_repeated_slow_samples_delay_the_next() {
        let (mut sampling_rate, mut now) = (SamplingRate::default(), Time::ZERO + MINUTE);
        let pauses = [500, 500, 4000, 500, 4000, 4000, 4000].map(|micros| {
            sampling_rate.begin(Vec::new(), now);
            let next = sampling_rate.next(now, now + Duration::from_micros(micros), true);
            next.since(std::mem::replace(&mut now, next)).as_millis()
        });
        assert_eq!(pauses, [125, 125, 125, 125, 329, 500, 500]);
    }

    #[test]
    fn sampling_stops_without_traffic() {
        assert_eq!(minute(1, Duration::ZERO, |_| 0).0, 41, "sampling stops after five seconds");
        assert_eq!(
            minute(1, Duration::ZERO, |second| u64::from(second >= 50)).0,
            82,
            "sampling resumes with the traffic"
        );
    }
}

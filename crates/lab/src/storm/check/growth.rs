//! Decides whether a daemon's memory and file descriptors stay bounded.

use std::fmt;

use super::{Invariant, Violation};

/// How much a daemon may grow during one schedule or round, which can add instances and services. Two more instances
/// with VMACs and a tracked script need 13 descriptors.
const SCHEDULE_ALLOWANCE: Usage = Usage { memory_kib: 1024, descriptors: 20 };
/// How much the median may rise between the last two thirds of a long run: four pages, and no descriptor.
const TREND_TOLERANCE: Usage = Usage { memory_kib: 16, descriptors: 0 };
const MIN_SAMPLES: usize = 9;

/// The resources that a process uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Usage {
    /// Resident anonymous memory.
    pub memory_kib: u64,
    /// Open file descriptors.
    pub descriptors: u64,
}

impl Usage {
    fn is_within(self, base: Self, allowance: Self) -> bool {
        self.memory_kib <= base.memory_kib + allowance.memory_kib
            && self.descriptors <= base.descriptors + allowance.descriptors
    }

    fn median(samples: &[Self]) -> Self {
        let median = |field: fn(&Self) -> u64| {
            let mut values: Vec<_> = samples.iter().map(field).collect();
            values.sort_unstable();
            values[values.len() / 2]
        };
        Self { memory_kib: median(|usage| usage.memory_kib), descriptors: median(|usage| usage.descriptors) }
    }
}

impl fmt::Display for Usage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} KiB/{} fds", self.memory_kib, self.descriptors)
    }
}

pub(crate) fn check_growth(name: &str, before: Usage, now: Usage) -> Option<Violation> {
    Invariant::Growth
        .require(now.is_within(before, SCHEDULE_ALLOWANCE), || format!("{name} grew from {before} to {now}"))
}

/// The median usage in each third of a long run.
#[derive(Clone, Copy, Debug)]
pub struct Trend([Usage; 3]);

impl Trend {
    /// Computes the median of each third of the samples. Returns `None` if there are too few samples.
    pub fn of(samples: &[Usage]) -> Option<Self> {
        let third = |n: usize| Usage::median(&samples[n * samples.len() / 3..(n + 1) * samples.len() / 3]);
        (samples.len() >= MIN_SAMPLES).then(|| Self([0, 1, 2].map(third)))
    }

    /// Returns true if the last third is no higher than the second. The first third is the warm-up.
    pub fn levels_off(self) -> bool {
        self.0[2].is_within(self.0[1], TREND_TOLERANCE)
    }
}

impl fmt::Display for Trend {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [first, second, third] = self.0;
        let verdict = if self.levels_off() { "levels off" } else { "STILL GROWS" };
        write!(f, "{verdict} (median of each third: {first}, {second}, {third})")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn levels_off(usage: fn(u64) -> (u64, u64)) -> bool {
        let samples = (0..60).map(usage).map(|(memory_kib, descriptors)| Usage { memory_kib, descriptors });
        Trend::of(&samples.collect::<Vec<_>>()).unwrap().levels_off()
    }

    #[test]
    fn warm_up_and_spikes_are_not_leaks() {
        assert!(levels_off(|n| (500 + 20 * n.min(15), 20)));
        assert!(levels_off(|n| if n == 55 { (2000, 30) } else { (500, 20) }));
    }

    #[test]
    fn slow_leaks_are_detected() {
        assert!(!levels_off(|n| (500 + n, 20)));
        assert!(!levels_off(|n| (500, 20 + n / 20)));
    }

    #[test]
    fn short_runs_have_no_trend() {
        assert!(Trend::of(&[Usage { memory_kib: 500, descriptors: 20 }; 8]).is_none());
    }

    #[test]
    fn growth_within_a_schedule_is_limited() {
        let usage = |memory_kib, descriptors| Usage { memory_kib, descriptors };
        let violates = |now| check_growth("vrrpd", usage(500, 20), now).is_some();
        assert_eq!([usage(900, 26), usage(1600, 20), usage(500, 41)].map(violates), [false, true, true]);
    }
}

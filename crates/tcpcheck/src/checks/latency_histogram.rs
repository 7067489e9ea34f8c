//! The latency of passed attempts, as a Prometheus histogram.

use std::time::Duration;

/// Upper bounds of the buckets in seconds.
pub(crate) const BOUNDS: [f64; 13] =
    [0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.05, 0.1, 0.5, 1.0, 5.0, 10.0];

/// Counts attempts by latency.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Histogram {
    counts: [u64; BOUNDS.len()],
    count: u64,
    sum: f64,
}

impl Histogram {
    /// Records the latency of one attempt.
    pub(crate) fn add(&mut self, took: Duration) {
        let seconds = took.as_secs_f64();
        if let Some(i) = BOUNDS.iter().position(|b| seconds <= *b) {
            self.counts[i] += 1;
        }
        self.count += 1;
        self.sum += seconds;
    }

    /// Returns, for each bucket bound, the number of attempts that took at most that long.
    pub(crate) fn cumulative(&self) -> impl Iterator<Item = u64> {
        self.counts.iter().scan(0, |sum, n| {
            *sum += n;
            Some(*sum)
        })
    }

    /// Returns the number of recorded attempts.
    pub(crate) fn count(&self) -> u64 {
        self.count
    }

    /// The sum of all latencies in seconds.
    pub(crate) fn sum(&self) -> f64 {
        self.sum
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn buckets_are_cumulative() {
        let mut h = Histogram::default();
        for ms in [0, 1, 2, 20_000] {
            h.add(Duration::from_millis(ms));
        }
        let counts: Vec<_> = h.cumulative().collect();
        assert_eq!(counts, [1, 1, 1, 2, 3, 3, 3, 3, 3, 3, 3, 3, 3]);
        assert_eq!((h.count(), h.sum()), (4, 20.003));
    }
}

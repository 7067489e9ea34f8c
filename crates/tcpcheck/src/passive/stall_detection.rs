//! Detects from the kernel's connection counters that a real server has stopped completing handshakes.
//!
//! IPVS counts a half-open connection as active. A server that refuses or is gone therefore gains active connections while none
//! becomes inactive. So does a healthy server with long-lived connections; the connection table tells the two apart.

use lvs_protocol::tcpcheck::Connections;

/// The number of consecutive samples that must show possibly stalled connections. They span more time than most
/// handshakes take.
const MIN_SAMPLES: u8 = 2;
/// If the IPVS connection table cannot be read, a rise in a server's active connections counts as a stall only if it
/// exceeds their random variation by this many standard deviations.
const SIGNIFICANT_DEVIATIONS: u64 = 5;
/// The smallest rise in active connections that counts as a stall, for a server that had none.
const MIN_SIGNIFICANT_BACKLOG: u64 = 3;

/// The recent history of a real server's counters.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Stall {
    last: Connections,
    /// Active connections gained since a connection last ended, less those known to be established.
    backlog: u32,
    /// The number of consecutive samples in which `backlog` was not zero.
    samples: u8,
}

impl Stall {
    /// Starts tracking a server from its current counters, without assuming a stall.
    pub(crate) fn new(last: Connections) -> Self {
        Self { last, ..Self::default() }
    }

    /// Returns true if a connection has opened or closed since the last sample. Expiring entries only lower the counters.
    pub(crate) fn has_traffic(&self, seen: Connections) -> bool {
        seen.active > self.last.active || seen.inactive > self.last.inactive
    }

    /// Records a sample. Returns true if the server keeps gaining active connections while none end, a possible stall
    /// that [`Self::confirm`] should examine.
    pub(crate) fn observe(&mut self, seen: Connections) -> bool {
        if seen.inactive > self.last.inactive || seen.active < self.last.active {
            *self = Self::new(self.last);
        }
        self.backlog += seen.active.saturating_sub(self.last.active);
        self.last = seen;
        if self.backlog > 0 {
            self.samples = self.samples.saturating_add(1);
        }
        self.samples >= MIN_SAMPLES
    }

    /// Returns true if the possibly stalled connections justify a fast probe. `half_open` is the number of the server's
    /// recent half-open connections, or `None` if the connection table was too large to read.
    pub(crate) fn confirm(&mut self, half_open: Option<u32>) -> bool {
        match half_open {
            Some(count) if count < self.backlog => {
                (self.backlog, self.samples) = (count, u8::from(count > 0));
                false
            }
            None if !self.is_significant() => false,
            _ => {
                *self = Self::new(self.last);
                true
            }
        }
    }

    /// Returns true if the rise in active connections is too large to be random. Their count is roughly Poisson
    /// distributed, so its variance equals its level.
    fn is_significant(&self) -> bool {
        let variance = u64::from(self.last.active - self.backlog);
        u64::from(self.backlog).pow(2)
            >= SIGNIFICANT_DEVIATIONS.pow(2) * variance + MIN_SIGNIFICANT_BACKLOG.pow(2)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the indexes of the samples (active, inactive, half-open) that lead to a probe.
    fn probes(start: u32, samples: impl IntoIterator<Item = (u32, u32, Option<u32>)>) -> Vec<usize> {
        let mut stall = Stall::new(Connections { active: start, inactive: 0 });
        let mut probes = |(active, inactive, half_open)| {
            stall.observe(Connections { active, inactive }) && stall.confirm(half_open)
        };
        (0..).zip(samples).filter(|(_, sample)| probes(*sample)).map(|(index, _)| index).collect()
    }

    #[test]
    fn one_stuck_handshake_is_probed_at_the_second_sample() {
        assert_eq!(probes(0, [(0, 5, Some(0)), (1, 6, Some(1)), (1, 6, Some(1)), (1, 6, Some(1))]), [2]);
    }

    #[test]
    fn a_server_that_completes_connections_is_not_probed() {
        assert_eq!(probes(0, (1..500).map(|n| (n, n, Some(n)))), [0; 0]);
    }

    #[test]
    fn long_lived_connections_are_not_probed_even_with_a_handshake_in_flight() {
        for in_flight in [0, 1] {
            assert_eq!(probes(0, (1..500).map(|n| (n, 0, Some(in_flight)))), [0; 0]);
        }
    }

    #[test]
    fn a_failure_among_long_lived_connections_is_probed_within_three_samples() {
        for failure in 20..24 {
            let first = probes(0, (1..40u32).map(|n| (n, 0, Some(n.saturating_sub(failure)))))[0];
            assert!((failure..failure + 3).contains(&(first as u32)), "{first} after {failure}");
        }
    }

    #[test]
    fn without_the_connection_table_only_a_significant_backlog_is_probed() {
        assert_eq!(probes(100, [(115, 0, None), (130, 0, None), (95, 0, None), (120, 0, None)]), [0; 0]);
        assert_eq!(probes(100, [(225, 0, None), (350, 0, None)]), [1]);
        assert_eq!(probes(0, [(1, 0, None), (2, 0, None), (3, 0, None)]), [2]);
    }
}

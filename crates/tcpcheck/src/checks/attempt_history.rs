//! Decides whether a regular attempt that is refused or connects late justifies a fast probe.
//!
//! The connection counters cannot show a dead server whose clients keep closing their connections, as with HTTP keep-alive.
//! The regular attempts can, and they cost a healthy server nothing extra.

/// A server counts as distant after this many consecutive attempts that passed with a late handshake. A single one may
/// have lost its SYN.
const DISTANT_AFTER_LATE_PASSES: u8 = 2;
/// In the long run, a check starts at most one series of probes per this many passed attempts.
const PASSES_PER_SERIES: u8 = 10;
/// The number of series that may start in quick succession, so that a false alarm does not delay a real one.
const MAX_BURST: u8 = 3;

/// The recent attempts of one check, and the probes that they have started.
#[derive(Clone, Copy, Debug)]
pub(crate) struct AttemptHistory {
    /// True if the handshake of the attempt in flight was late.
    is_late: bool,
    /// The consecutive passed attempts whose handshake was late.
    late_passes: u8,
    /// The passed attempts that have not been spent on probes.
    credit: u8,
}

impl Default for AttemptHistory {
    /// A server counts as distant until it has responded in time.
    fn default() -> Self {
        Self { is_late: false, late_passes: DISTANT_AFTER_LATE_PASSES, credit: Self::MAX_CREDIT }
    }
}

impl AttemptHistory {
    const MAX_CREDIT: u8 = MAX_BURST * PASSES_PER_SERIES;

    /// Records that the handshake of the attempt in flight is late.
    pub(crate) fn record_late_handshake(&mut self) {
        self.is_late = true;
    }

    /// Records the end of an attempt. Returns true if its handshake was late.
    pub(crate) fn record_end(&mut self, has_passed: bool) -> bool {
        if has_passed {
            self.late_passes = if self.is_late { self.late_passes.saturating_add(1) } else { 0 };
            self.credit = (self.credit + 1).min(Self::MAX_CREDIT);
        }
        std::mem::take(&mut self.is_late)
    }

    /// Returns true if a late handshake is normal for this server.
    pub(crate) fn is_distant(&self) -> bool {
        self.late_passes >= DISTANT_AFTER_LATE_PASSES
    }

    /// Spends the credit for one series of probes. Returns false if there is too little.
    pub(crate) fn try_spend(&mut self) -> bool {
        let Some(rest) = self.credit.checked_sub(PASSES_PER_SERIES) else { return false };
        self.credit = rest;
        true
    }

    /// Restores the full credit, because the server has really failed.
    pub(crate) fn refund(&mut self) {
        self.credit = Self::MAX_CREDIT;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the indexes of the attempts that start a probe. All pass, either in time (`.`) or late (`L`).
    fn probes(attempts: &str) -> Vec<usize> {
        let (mut history, mut probes) = (AttemptHistory::default(), Vec::new());
        for (index, attempt) in attempts.char_indices() {
            if attempt == 'L' {
                history.record_late_handshake();
                if !history.is_distant() && history.try_spend() {
                    probes.push(index);
                }
            }
            history.record_end(true);
        }
        probes
    }

    #[test]
    fn a_false_alarm_does_not_delay_the_next_probe() {
        assert_eq!(probes(".LL.L"), [1, 2, 4]);
    }

    #[test]
    fn a_distant_server_is_not_probed() {
        let distant = "L".repeat(1000);
        assert_eq!(probes(&distant), [0; 0]);
        assert_eq!(probes(&format!(".{distant}")), [1, 2], "the server becomes distant");
    }

    #[test]
    fn an_erratic_server_gets_one_probe_per_ten_attempts() {
        assert_eq!(probes(&".L".repeat(500)).len(), 102);
    }
}

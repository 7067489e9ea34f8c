//! Limits how often vrrpd restores addresses and VMACs that another program keeps removing.

use std::time::Duration;

use lvs_core::time::Time;

/// This many repairs are made without delay. After that there is one per [`REPAIR_INTERVAL`], so that vrrpd does not spin
/// against a program that keeps undoing them.
const REPAIR_BURST: u32 = 20;

const REPAIR_INTERVAL: Duration = Duration::from_secs(1);

/// A token bucket that limits how often vrrpd restores addresses and VMACs that another program removes.
#[derive(Default)]
pub(super) struct RepairLimit {
    /// When the bucket is full again.
    full_at: Time,
}

impl RepairLimit {
    pub(super) fn count(&mut self, now: Time) {
        self.full_at = self.full_at.max(now) + REPAIR_INTERVAL;
    }

    /// Returns the earliest time of the next repair.
    pub(super) fn next_allowed(&self, now: Time) -> Time {
        now + (self.full_at - now).saturating_sub(REPAIR_INTERVAL * (REPAIR_BURST - 1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repairs_slow_down_after_a_burst_and_recover() {
        let (mut limit, mut now) = (RepairLimit::default(), Time::ZERO);
        for _ in 0..REPAIR_BURST + 10 {
            now = limit.next_allowed(now);
            limit.count(now);
        }
        assert_eq!(now - Time::ZERO, 10 * REPAIR_INTERVAL);
        let later = now + 2 * REPAIR_INTERVAL;
        assert_eq!(limit.next_allowed(later), later);
    }
}

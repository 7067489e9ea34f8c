//! Batches table writes. The first change is written immediately, and those that follow closely are written together.

use std::time::Duration;

use lvs_core::time::Time;

/// The minimum time between two writes, which limits a mass failure to 100 writes per second.
const INTERVAL: Duration = Duration::from_millis(10);

/// Tracks the time of the last write.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Debounce {
    last_write: Time,
}

impl Debounce {
    /// Returns when pending changes should be written to the table, which may be in the past.
    pub(crate) fn due(&self, has_changes: bool) -> Option<Time> {
        has_changes.then(|| self.last_write + INTERVAL)
    }

    /// Records a write.
    pub(crate) fn written(&mut self, now: Time) {
        self.last_write = now;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ms(n: u64) -> Time {
        Time::from_nanos(n * 1_000_000)
    }

    /// Returns the times of the writes for changes at these times, in milliseconds.
    fn writes(changes: &[u64]) -> Vec<u64> {
        let (mut debounce, mut at, mut waiting) = (Debounce::default(), Vec::new(), false);
        for now in 1000..2000 {
            waiting |= changes.contains(&now);
            if debounce.due(waiting).is_some_and(|due| due <= ms(now)) {
                debounce.written(ms(now));
                waiting = false;
                at.push(now);
            }
        }
        at
    }

    #[test]
    fn batches_changes_within_10_ms() {
        assert_eq!(writes(&[1100]), [1100]);
        assert_eq!(writes(&[1100, 1101, 1105, 1109]), [1100, 1110]);
        assert_eq!(writes(&[1100, 1110]), [1100, 1110]);
        assert_eq!(writes(&[1100, 1103, 1111, 1150]), [1100, 1110, 1120, 1150]);
    }

    #[test]
    fn limits_writes_to_100_per_second() {
        assert_eq!(writes(&(1000..2000).collect::<Vec<_>>()).len(), 100);
    }

    #[test]
    fn nothing_is_due_without_changes() {
        assert_eq!(Debounce::default().due(false), None);
    }
}

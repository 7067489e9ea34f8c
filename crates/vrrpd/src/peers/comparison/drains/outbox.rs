//! Paces the messages. They share their port with connection sync, whose socket a burst would overflow. No I/O.

use std::collections::VecDeque;
use std::time::Duration;

use lvs_core::time::Time;
use lvs_protocol::shared_drains::DrainEntry;

const MESSAGES_PER_BURST: usize = 4;
/// With this pause, the entries of 16,000 servers take a second.
const BURST_INTERVAL: Duration = Duration::from_millis(10);
/// More than leave between two repetitions.
const MAX_MESSAGES: usize = 1024;

/// The messages that wait for their turn.
#[derive(Default)]
pub(super) struct Outbox {
    messages: VecDeque<Vec<DrainEntry>>,
    next_burst: Time,
}

impl Outbox {
    /// Adds a message. It takes the place of an earlier one that begins with the same server.
    pub(super) fn push(&mut self, entries: Vec<DrainEntry>) {
        let first = |message: &[DrainEntry]| message.first().map(|entry| entry.server);
        if let Some(earlier) = self.messages.iter_mut().find(|earlier| first(earlier) == first(&entries)) {
            *earlier = entries;
        } else if self.messages.len() < MAX_MESSAGES {
            self.messages.push_back(entries);
        }
    }

    /// Returns when the next messages may leave.
    pub(super) fn deadline(&self) -> Option<Time> {
        (!self.messages.is_empty()).then_some(self.next_burst)
    }

    /// Removes the messages that may leave now.
    pub(super) fn take_due(&mut self, now: Time) -> Vec<Vec<DrainEntry>> {
        if self.deadline().is_none_or(|due| now < due) {
            return Vec::new();
        }

        self.next_burst = now + BURST_INTERVAL;
        self.messages.drain(..self.messages.len().min(MESSAGES_PER_BURST)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::super::message::tests::entry;
    use super::*;

    #[test]
    fn long_list_leaves_in_small_bursts_and_a_repetition_does_not_lengthen_it() {
        let mut outbox = Outbox::default();
        for state in [1, 0] {
            for last in 1..=6 {
                outbox.push(vec![entry(&format!("10.0.0.{last}"), state)]);
            }
        }

        assert_eq!(outbox.take_due(Time::ZERO).len(), MESSAGES_PER_BURST);
        assert!(outbox.take_due(Time::ZERO).is_empty());
        let rest = outbox.take_due(outbox.deadline().unwrap());
        assert_eq!(rest, [[entry("10.0.0.5", 0)], [entry("10.0.0.6", 0)]]);
        assert_eq!(outbox.deadline(), None);
    }
}

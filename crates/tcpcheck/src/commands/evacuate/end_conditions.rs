//! Decides from the kernel's counters when an evacuation has waited long enough. No I/O.

use std::time::Duration;

use lvs_core::draining::RemainingConnections;
use lvs_core::ipvs::ServerState;
use lvs_core::ipvs::table::ServiceKey;
use lvs_core::time::Time;

use crate::drain::evacuation::{is_mark, is_udp};

/// After this time without a packet, the open connections are idle, or the director has missed their end.
const IDLE_TIME: Duration = Duration::from_secs(120);
/// After this time without a packet, no inactive connection is a handshake or a half-closed download.
/// The kernel updates its packet counters every 2 s.
const CLOSING_TIME: Duration = Duration::from_secs(3);
/// How long UDP flows may go on before they are moved, as with the default `--grace` of a roll.
const UDP_GRACE: Duration = Duration::from_secs(60);

/// What an evacuation still waits for. It displays as the hint after a timeout.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Obstacle {
    #[error(
        "open connections count until they are idle for 2 minutes; wait longer, or let the server close them"
    )]
    Open,
    #[error("closed connections expire within about 2 minutes; wait longer")]
    Closed,
    #[error("UDP flows may go on for a minute")]
    Flows,
}

/// The sum of the counters of the servers' table entries.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Sample {
    pub left: RemainingConnections,
    /// The inactive connections that are UDP flows.
    pub flows: u64,
    /// The inactive connections that could lead a client to the servers after the evacuation.
    reusable: u64,
    /// The packets from clients in services with an address, except those for UDP.
    packets: u64,
    /// The packets from clients in firewall marks, including those of UDP flows.
    mark_packets: u64,
    /// True if the connection table shows that the latest `mark_packets` were all UDP.
    pub are_marks_quiet: bool,
}

/// What happens to the inactive connections of a table entry at the end of an evacuation.
#[derive(Clone, Copy, Debug)]
pub(super) enum Fate {
    /// The entry is removed, and the kernel drops them.
    Dropped,
    /// `expire_nodest_conn` stays on, so a new connection from the same port goes to another server.
    Rescheduled,
    /// They lead to the server until they expire.
    Kept,
}

impl Sample {
    /// Adds the counters of one table entry, whose inactive connections include this many UDP flows.
    pub(super) fn add(&mut self, key: &ServiceKey, server: &ServerState, flows: u64, fate: Fate) {
        self.left += RemainingConnections::from(server);
        self.flows += flows;
        if let Fate::Kept = fate {
            self.reusable += u64::from(server.inactive) - flows;
        }

        if is_mark(key) {
            self.mark_packets += server.stats.packets_in;
        } else if !is_udp(key) {
            self.packets += server.stats.packets_in;
        }
    }
}

/// A packet counter, and when it last changed.
#[derive(Clone, Copy)]
struct Counter {
    packets: u64,
    changed: Time,
}

impl Counter {
    fn update(&mut self, packets: u64, now: Time) {
        if packets != self.packets {
            *self = Self { packets, changed: now };
        }
    }
}

/// The traffic that an evacuation has seen so far.
pub(super) struct Traffic {
    flows_end: Time,
    is_counted: bool,
    services: Counter,
    marks: Counter,
    /// Since when the connection table has shown only UDP packets in the marks.
    marks_quiet_since: Time,
}

impl Traffic {
    /// Starts the observation. Unless the kernel counts packets, no open connection is taken for idle.
    pub(super) fn new(now: Time, timeout: Duration, is_counted: bool) -> Self {
        let (flows_end, counter) = (now + UDP_GRACE.min(timeout), Counter { packets: 0, changed: now });
        Self { flows_end, is_counted, services: counter, marks: counter, marks_quiet_since: now }
    }

    /// Records a sample, and returns `None` if the wait is over.
    pub(super) fn observe(&mut self, sample: &Sample, now: Time) -> Option<Obstacle> {
        self.services.update(sample.packets, now);
        self.marks.update(sample.mark_packets, now);
        if !sample.are_marks_quiet {
            self.marks_quiet_since = now;
        }

        let last_mark_packet = self.marks.changed.min(self.marks_quiet_since);
        let quiet_time = now.since(self.services.changed.max(last_mark_packet));
        let is_idle = self.is_counted && quiet_time >= IDLE_TIME;
        let is_closing = sample.left.inactive > sample.flows && quiet_time < CLOSING_TIME;
        if sample.left.active > 0 && !is_idle {
            Some(Obstacle::Open)
        } else if sample.reusable > 0 || is_closing {
            Some(Obstacle::Closed)
        } else if sample.flows > 0 && now < self.flows_end {
            Some(Obstacle::Flows)
        } else {
            None
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the second at which a wait of 10 minutes ends, if packets arrive for the first 10 s.
    fn end(sample: Sample, is_counted: bool) -> Option<u64> {
        let at = |second| Time::from_nanos(0) + Duration::from_secs(second);
        let mut traffic = Traffic::new(at(0), Duration::from_secs(600), is_counted);
        (0..600).find(|&second| {
            traffic.observe(&Sample { packets: second.min(10), ..sample }, at(second)).is_none()
        })
    }

    fn with(active: u64, inactive: u64) -> Sample {
        Sample { left: RemainingConnections { active, inactive, persistent: 1 }, ..Sample::default() }
    }

    #[test]
    fn each_kind_of_connection_has_its_own_wait() {
        assert_eq!(end(with(0, 0), true), Some(0));
        assert_eq!(end(with(1, 0), true), Some(130));
        assert_eq!(end(with(0, 1), true), Some(13));
        assert_eq!(end(Sample { flows: 1, ..with(0, 1) }, true), Some(60));
        assert_eq!(end(Sample { reusable: 1, ..with(0, 1) }, true), None);
    }

    #[test]
    fn busy_flows_of_a_mark_keep_no_other_connection_busy() {
        let at = |second| Time::from_nanos(0) + Duration::from_secs(second);
        let mut traffic = Traffic::new(at(0), Duration::from_secs(600), true);

        let end = (0..600).find(|&second| {
            let sample =
                Sample { flows: 1, mark_packets: second, are_marks_quiet: second > 10, ..with(1, 1) };
            traffic.observe(&sample, at(second)).is_none()
        });

        assert_eq!(end, Some(130));
    }

    #[test]
    fn no_connection_is_idle_without_packet_counters() {
        assert_eq!(end(with(1, 0), false), None);
    }
}

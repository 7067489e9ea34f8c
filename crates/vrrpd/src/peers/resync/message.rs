//! Control messages between directors, sent to the multicast group of the kernel's sync daemons.
//!
//! Each is a valid IPVS sync message with zero connections, which the kernel's receiver ignores:
//!
//! ```text
//! IPVS header (8 bytes) | "resync/1" | VRID | kind | two big-endian 32-bit values
//! ```

use std::time::Duration;

/// How often masters send a heartbeat and backups send a report.
pub(super) const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(1);
/// A peer that has sent nothing for this long is forgotten.
pub(super) const PEER_TIMEOUT: Duration = Duration::from_secs(5);
/// Limits the memory that forged source addresses can use.
pub(super) const MAX_PEERS: usize = 16;

const MAGIC: &[u8; 8] = b"resync/1";
const MESSAGE_BYTES: u8 = 26;

/// Identifies one cluster among those that share a multicast group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Cluster {
    pub(super) sync_id: u8,
    /// The VRID of the instance that `lvs_sync_daemon` names, or 0.
    pub(super) vrid: u8,
}

/// How much of the master's table a backup has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Progress {
    /// Entries may be missing. Reporting this requests a transfer.
    Incomplete,
    Receiving,
    Complete,
}

/// A control message. `sequence` is the number of datagrams of any kind that the master sent before it, which reveals losses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Message {
    Heartbeat {
        sequence: u32,
    },
    Begin {
        sequence: u32,
    },
    End {
        sequence: u32,
        connections: u32,
    },
    /// Sent by a backup. The master slows down as `failures`, the number of transfers with losses, grows.
    Report {
        progress: Progress,
        failures: u32,
    },
}

impl Cluster {
    fn prefix(self) -> Vec<u8> {
        [&[0, self.sync_id, 0, MESSAGE_BYTES, 0, 1, 0, 0][..], MAGIC, &[self.vrid]].concat()
    }

    pub(super) fn encode(self, message: Message) -> Vec<u8> {
        let (kind, first, second) = match message {
            Message::Heartbeat { sequence } => (1, sequence, 0),
            Message::Begin { sequence } => (2, sequence, 0),
            Message::End { sequence, connections } => (3, sequence, connections),
            Message::Report { progress: Progress::Incomplete, failures } => (4, failures, 0),
            Message::Report { progress: Progress::Receiving, failures } => (5, failures, 0),
            Message::Report { progress: Progress::Complete, failures } => (6, failures, 0),
        };
        [&self.prefix()[..], &[kind], &first.to_be_bytes(), &second.to_be_bytes()].concat()
    }

    /// Returns `None` for connection data and for messages of other clusters.
    pub(super) fn decode(self, datagram: &[u8]) -> Option<Message> {
        let (kind, values) = datagram.strip_prefix(&self.prefix()[..])?.split_first()?;
        let (first, second) = values.split_first_chunk()?;
        let (first, second) = (u32::from_be_bytes(*first), u32::from_be_bytes(second.try_into().ok()?));
        Some(match kind {
            1 => Message::Heartbeat { sequence: first },
            2 => Message::Begin { sequence: first },
            3 => Message::End { sequence: first, connections: second },
            4 => Message::Report { progress: Progress::Incomplete, failures: first },
            5 => Message::Report { progress: Progress::Receiving, failures: first },
            6 => Message::Report { progress: Progress::Complete, failures: first },
            _ => return None,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_round_trip_within_their_cluster_only() {
        let cluster = Cluster { sync_id: 7, vrid: 51 };
        let reports = [Progress::Incomplete, Progress::Receiving, Progress::Complete]
            .map(|progress| Message::Report { progress, failures: 2 });
        let others = [
            Message::Heartbeat { sequence: 1 },
            Message::Begin { sequence: u32::MAX },
            Message::End { sequence: 3, connections: 500_000 },
        ];
        for message in reports.into_iter().chain(others) {
            let bytes = cluster.encode(message);
            assert_eq!(bytes.len(), usize::from(MESSAGE_BYTES), "the kernel logs a wrong size");
            assert_eq!(cluster.decode(&bytes), Some(message));
            assert_eq!(Cluster { vrid: 52, ..cluster }.decode(&bytes), None);
            assert_eq!(Cluster { sync_id: 8, ..cluster }.decode(&bytes), None);
            assert!((0..bytes.len()).all(|length| cluster.decode(&bytes[..length]).is_none()));
        }
    }
}

//! Tracks whether the backup has received a complete table and everything after it.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

use lvs_core::time::Time;
use lvs_protocol::vrrpd::TransferSummary;

use super::message::{MAX_PEERS, Message, PEER_TIMEOUT, Progress};

/// The datagrams from one socket of a master. A master opens a new socket whenever its role changes.
struct Stream {
    /// The sequence number that the next datagram has if none is lost.
    expected: u32,
    progress: Progress,
    /// The start of the running transfer.
    started: Option<Time>,
    last_seen: Time,
}

/// The masters that this backup receives from.
#[derive(Default)]
pub(super) struct Backup {
    masters: BTreeMap<SocketAddr, Stream>,
    failures: u32,
}

impl Backup {
    /// Counts a datagram with connections.
    pub(super) fn on_data(&mut self, from: SocketAddr) {
        if let Some(stream) = self.masters.get_mut(&from) {
            stream.expected = stream.expected.wrapping_add(1);
        }
    }

    /// Handles a control message. Returns a summary if the message ends a transfer without losses.
    pub(super) fn on_message(
        &mut self,
        from: SocketAddr,
        message: Message,
        now: Time,
    ) -> Option<TransferSummary> {
        let sequence = match message {
            Message::Heartbeat { sequence } | Message::Begin { sequence } | Message::End { sequence, .. } => {
                sequence
            }
            Message::Report { .. } => return None,
        };
        self.masters.retain(|known, _| *known == from || known.ip() != from.ip());
        if self.masters.len() >= MAX_PEERS && !self.masters.contains_key(&from) {
            return None;
        }
        let new =
            Stream { expected: sequence, progress: Progress::Incomplete, started: None, last_seen: now };
        let stream = self.masters.entry(from).or_insert(new);
        if stream.expected != sequence {
            self.failures = self.failures.saturating_add(stream.invalidate().into());
        }
        (stream.expected, stream.last_seen) = (sequence.wrapping_add(1), now);
        match message {
            Message::Begin { .. } => {
                stream.started = Some(now);
                stream.progress = stream.progress.max(Progress::Receiving);
                None
            }
            Message::End { connections, .. } => {
                let started = stream.started.take()?;
                stream.progress = Progress::Complete;
                Some(TransferSummary::new(connections, now.since(started)))
            }
            Message::Heartbeat { .. } | Message::Report { .. } => None,
        }
    }

    pub(super) fn is_receiving_from(&self, master: SocketAddr) -> bool {
        self.masters.get(&master).is_some_and(|stream| stream.started.is_some())
    }

    /// Requests the table again because the kernel dropped datagrams that reached this host.
    pub(super) fn on_local_loss(&mut self) {
        for stream in self.masters.values_mut() {
            self.failures = self.failures.saturating_add(stream.invalidate().into());
        }
    }

    /// Requests the table again, without slowing the master down as a loss does.
    pub(super) fn request_table(&mut self) {
        for stream in self.masters.values_mut() {
            stream.invalidate();
        }
    }

    /// Returns true if there is a master, and the tables of all masters have arrived.
    pub(super) fn is_complete(&self) -> bool {
        self.masters.values().map(|stream| stream.progress).min() == Some(Progress::Complete)
    }

    /// Returns the master if there is exactly one.
    pub(super) fn sole_master(&self) -> Option<SocketAddr> {
        self.masters.keys().next().copied().filter(|_| self.masters.len() == 1)
    }

    /// Forgets all masters, so that the backup requests their connection tables again.
    pub(super) fn forget_masters(&mut self) {
        self.masters.clear();
    }

    pub(super) fn expire_peers(&mut self, now: Time) {
        self.masters.retain(|_, stream| now.since(stream.last_seen) < PEER_TIMEOUT);
    }

    pub(super) fn peers(&self) -> impl Iterator<Item = (IpAddr, Progress)> {
        self.masters.iter().map(|(address, stream)| (address.ip(), stream.progress))
    }

    /// Returns the report to send, or `None` if no master would read it.
    pub(super) fn report(&self) -> Option<Message> {
        let progress = self.masters.values().map(|stream| stream.progress).min()?;
        Some(Message::Report { progress, failures: self.failures })
    }
}

impl Stream {
    /// Marks the table as incomplete. Returns true if this fails a running transfer.
    fn invalidate(&mut self) -> bool {
        self.progress = Progress::Incomplete;
        self.started.take().is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MASTER: SocketAddr = SocketAddr::new(IpAddr::V4(std::net::Ipv4Addr::new(192, 0, 2, 1)), 4000);

    /// Delivers `received` of the three data datagrams of a transfer that uses five sequence numbers from `first`.
    fn transfer(backup: &mut Backup, first: u32, received: usize) -> Option<TransferSummary> {
        backup.on_message(MASTER, Message::Begin { sequence: first }, Time::ZERO);
        (0..received).for_each(|_| backup.on_data(MASTER));
        let end = Message::End { sequence: first.wrapping_add(4), connections: 99 };
        backup.on_message(MASTER, end, Time::ZERO)
    }

    fn report(progress: Progress, failures: u32) -> Option<Message> {
        Some(Message::Report { progress, failures })
    }

    #[test]
    fn only_a_transfer_without_losses_completes_the_table() {
        let mut backup = Backup::default();
        assert_eq!(backup.report(), None, "nothing is sent to a master that is not vrrpd");
        assert_eq!(transfer(&mut backup, u32::MAX - 6, 2), None);
        assert_eq!(backup.report(), report(Progress::Incomplete, 1));
        assert_eq!(transfer(&mut backup, u32::MAX - 1, 3).map(|summary| summary.connections), Some(99));
        assert_eq!(backup.report(), report(Progress::Complete, 1));
    }

    #[test]
    fn joining_in_the_middle_of_a_transfer_does_not_complete_the_table() {
        let mut backup = Backup::default();
        backup.on_message(MASTER, Message::End { sequence: 9, connections: 99 }, Time::ZERO);
        assert_eq!(backup.report(), report(Progress::Incomplete, 0));
    }

    #[test]
    fn a_gap_a_new_master_socket_or_a_local_loss_requests_the_table_again() {
        let after = |event: fn(&mut Backup)| {
            let mut backup = Backup::default();
            transfer(&mut backup, 0, 3);
            event(&mut backup);
            backup.report()
        };
        fn heartbeat(backup: &mut Backup, port: u16, sequence: u32) {
            backup.on_message(
                SocketAddr::new(MASTER.ip(), port),
                Message::Heartbeat { sequence },
                Time::ZERO,
            );
        }
        assert_eq!(after(|backup| heartbeat(backup, 4000, 5)), report(Progress::Complete, 0));
        assert_eq!(after(|backup| heartbeat(backup, 4000, 6)), report(Progress::Incomplete, 0));
        assert_eq!(after(|backup| heartbeat(backup, 4001, 5)), report(Progress::Incomplete, 0));
        assert_eq!(after(Backup::on_local_loss), report(Progress::Incomplete, 0));
        assert_eq!(after(|backup| backup.expire_peers(Time::ZERO + PEER_TIMEOUT)), None);
    }
}

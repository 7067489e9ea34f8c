//! Sends many netlink messages in one write, either independently or as one transaction.

use std::io::Cursor;

use neli::consts::nl::NlmF;

use super::socket::messages;
use super::{Message, Netlink, NetlinkError, message};
use crate::sys::poll::readable;

/// A message to be sent with others in one write.
pub(crate) struct Request {
    /// The message type.
    pub kind: u16,
    /// The flags, apart from `REQUEST` and `ACK`.
    pub flags: NlmF,
    /// The payload after the netlink header.
    pub body: Vec<u8>,
}

impl Netlink {
    /// Sends the requests in one write, and asks for an acknowledgement of the one at index `acknowledged`. Returns the
    /// sequence numbers of the first request and of that one.
    fn write_batch(&mut self, batch: &[Request], acknowledged: usize) -> Result<(u32, u32), NetlinkError> {
        let first = self.seq.wrapping_add(1);
        let mut datagram = Cursor::new(Vec::new());
        for (index, request) in batch.iter().enumerate() {
            let ack = if index == acknowledged { NlmF::ACK } else { NlmF::empty() };
            self.seq = self.seq.wrapping_add(1);
            message::append(&mut datagram, request.kind, request.flags | ack, self.seq, &request.body);
        }
        self.write(datagram.get_ref())?;
        Ok((first, first.wrapping_add(acknowledged as u32)))
    }

    /// Sends all messages of a batch in one write and calls `on_error` with the index of each that failed.
    ///
    /// The kernel executes every message in order; an error stops none of the others. Only the last is
    /// acknowledged, so a batch without errors costs one write, one poll and one read. An `Err` means that the
    /// socket failed, and it is unknown which messages were executed.
    pub(crate) fn send_batch(
        &mut self,
        batch: &[Request],
        mut on_error: impl FnMut(usize, NetlinkError),
    ) -> Result<(), NetlinkError> {
        let Some(last) = batch.len().checked_sub(1) else { return Ok(()) };
        if last > 0 {
            self.enlarge_receive_queue();
        }
        let (first, last_seq) = self.write_batch(batch, last)?;
        // All replies are queued when the write returns, but the last one may be missing: the kernel does not acknowledge
        // stopping an IPVS sync daemon whose thread has not run yet.
        while readable(&*self) {
            self.receive()?;
            for m in messages(&self.received).filter(Message::is_status) {
                let index = usize::try_from(m.seq.wrapping_sub(first)).unwrap_or(usize::MAX);
                if index > last {
                    continue;
                }
                if let Err(e) = m.status() {
                    on_error(index, e);
                }
                if m.seq == last_seq {
                    return Ok(());
                }
            }
        }
        Ok(())
    }

    /// Sends a netfilter batch, enclosed in begin and end markers, which the kernel applies atomically. Returns the
    /// error of the first message that failed.
    pub(crate) fn transaction(&mut self, batch: &[Request]) -> Result<(), NetlinkError> {
        self.enlarge_receive_queue();
        // The kernel does not acknowledge the end marker.
        let (first, last) = self.write_batch(batch, batch.len().saturating_sub(2))?;
        let mut result = Ok(());
        loop {
            self.receive()?;
            for m in messages(&self.received).filter(Message::is_status) {
                let status = m.status();
                if m.seq == first && status.is_err() {
                    // The kernel rejected the batch as a whole and sends no further replies.
                    return status;
                }
                result = result.and(status);
                if m.seq == last {
                    return result;
                }
            }
        }
    }
}

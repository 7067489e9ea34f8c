//! Sends many netlink messages in one write, either independently or as one transaction.

use super::socket::messages;
use super::{Netlink, NetlinkError};
use crate::sys::netlink::message::{NLM_F_ACK, NLM_F_REQUEST, NLMSG_ERROR, append};
use crate::sys::poll::readable;

/// Messages to be sent in one write; see `Netlink::send_batch`.
#[derive(Default)]
pub struct Batch {
    bytes: Vec<u8>,
    starts: Vec<usize>,
}

impl Batch {
    /// Appends a message of this type; `fill` appends its body.
    pub fn push(&mut self, kind: u16, flags: u16, fill: impl FnOnce(&mut Vec<u8>)) {
        let start = self.bytes.len();
        self.starts.push(start);
        append(&mut self.bytes, kind, flags | NLM_F_REQUEST, fill);
    }

    /// Returns the number of messages.
    pub fn len(&self) -> usize {
        self.starts.len()
    }

    /// Returns true if the batch has no messages.
    pub fn is_empty(&self) -> bool {
        self.starts.is_empty()
    }

    /// Removes all messages and keeps the allocation.
    pub fn clear(&mut self) {
        self.bytes.clear();
        self.starts.clear();
    }

    /// Numbers the messages from `first` on and asks for an acknowledgement of the last.
    fn seal(&mut self, first: u32) {
        self.number(first);
        self.request_ack(self.len().saturating_sub(1));
    }

    /// Numbers the messages from `first` on and requests an acknowledgement of the last one before the netfilter
    /// end-of-batch marker. Returns the sequence number of that message.
    fn seal_transaction(&mut self, first: u32) -> u32 {
        self.number(first);
        let at = self.len().saturating_sub(2);
        self.request_ack(at);
        first.wrapping_add(u32::try_from(at).unwrap_or(u32::MAX))
    }

    fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    fn number(&mut self, first: u32) {
        for (i, start) in self.starts.iter().enumerate() {
            let seq = first.wrapping_add(u32::try_from(i).unwrap_or(u32::MAX));
            self.bytes[start + 8..start + 12].copy_from_slice(&seq.to_ne_bytes());
        }
    }

    fn request_ack(&mut self, message: usize) {
        if let Some(start) = self.starts.get(message) {
            let flags = u16::from_ne_bytes([self.bytes[start + 6], self.bytes[start + 7]]) | NLM_F_ACK;
            self.bytes[start + 6..start + 8].copy_from_slice(&flags.to_ne_bytes());
        }
    }
}

impl Netlink {
    /// Sends all messages of a batch in one write and calls `on_error` with the index of each that failed.
    ///
    /// The kernel executes every message in order; an error stops none of the others. Only the last is
    /// acknowledged, so a batch without errors costs one write, one poll and one read. An `Err` means that the
    /// socket failed, and it is unknown which messages were executed.
    pub(crate) fn send_batch(
        &mut self,
        batch: &mut Batch,
        mut on_error: impl FnMut(usize, NetlinkError),
    ) -> Result<(), NetlinkError> {
        let Some(last) = batch.len().checked_sub(1) else { return Ok(()) };
        let first = self.seq.wrapping_add(1);
        let last_seq = first.wrapping_add(u32::try_from(last).unwrap_or(u32::MAX));
        self.seq = last_seq;
        batch.seal(first);
        if last > 0 {
            self.enlarge_receive_queue();
        }
        self.write(batch.bytes())?;
        // All replies are queued when the write returns, but the last one may be missing: the kernel does not acknowledge
        // stopping an IPVS sync daemon whose thread has not run yet.
        while readable(&*self) {
            self.receive()?;
            for m in messages(&self.received).filter(|m| m.kind == NLMSG_ERROR) {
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
    pub(crate) fn transaction(&mut self, batch: &mut Batch) -> Result<(), NetlinkError> {
        self.enlarge_receive_queue();
        let first = self.seq.wrapping_add(1);
        let last = batch.seal_transaction(first);
        self.seq = last.wrapping_add(1);
        self.write(batch.bytes())?;
        let mut result = Ok(());
        loop {
            self.receive()?;
            for m in messages(&self.received).filter(|m| m.kind == NLMSG_ERROR) {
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

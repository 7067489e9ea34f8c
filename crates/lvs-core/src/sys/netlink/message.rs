//! Frames netlink messages, and reads the status from an acknowledgement.

use std::io::Cursor;

use neli::consts::alignto;
use neli::consts::nl::{NlmF, Nlmsg, NlmsgerrAttr};
use neli::err::NlmsghdrAck;
use neli::nl::{NlPayload, NlmsghdrBuilder};
use neli::types::{Buffer, GenlBuffer};
use neli::{FromBytes, Size, ToBytes};
use nix::errno::Errno;

use super::NetlinkError;
use crate::nlattr::{built, parse, text};

/// A netlink header without its payload. neli's `Nlmsghdr` cannot parse an error that echoes only the header of the request
/// (`NLM_F_CAPPED`), and batches depend on those.
type Header = NlmsghdrAck<u16>;

/// Appends a request to a datagram.
pub(super) fn append(datagram: &mut Cursor<Vec<u8>>, kind: u16, flags: NlmF, seq: u32, body: &[u8]) {
    let message = NlmsghdrBuilder::default()
        .nl_type(kind)
        .nl_flags(flags | NlmF::REQUEST)
        .nl_seq(seq)
        .nl_payload(NlPayload::Payload(body));
    built(message.build()).to_bytes(datagram).expect("writing to a Vec cannot fail");
}

/// A received message.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Message<'a> {
    /// The message type.
    pub kind: u16,
    pub(super) flags: NlmF,
    /// The sequence number of the request.
    pub(super) seq: u32,
    /// The payload after the netlink header.
    pub body: &'a [u8],
}

/// Iterates over the messages of a datagram, and stops at a truncated one.
pub(super) fn all(mut datagram: &[u8]) -> impl Iterator<Item = Message<'_>> {
    std::iter::from_fn(move || {
        let header = Header::from_bytes(&mut Cursor::new(datagram)).ok()?;
        let len = *header.nl_len() as usize;
        let body = datagram.get(header.padded_size()..len)?;
        datagram = datagram.get(alignto(len)..).unwrap_or_default();
        Some(Message { kind: *header.nl_type(), flags: *header.nl_flags(), seq: *header.nl_seq(), body })
    })
}

impl Message<'_> {
    /// Returns true for NLMSG_ERROR, which is either an error or an acknowledgement.
    pub(super) fn is_status(&self) -> bool {
        self.kind == u16::from(Nlmsg::Error)
    }

    /// Returns the result in an NLMSG_ERROR message.
    pub(super) fn status(&self) -> Result<(), NetlinkError> {
        let (code, rest) = self.body.split_first_chunk().ok_or(NetlinkError::of(Errno::EIO))?;
        match i32::from_ne_bytes(*code) {
            0 => Ok(()),
            code => {
                Err(NetlinkError { errno: Errno::from_raw(code.wrapping_neg()), text: self.error_text(rest) })
            }
        }
    }

    /// Reads the extended acknowledgement, which follows the echoed request.
    fn error_text(&self, echo: &[u8]) -> Option<String> {
        if !self.flags.contains(NlmF::ACK_TLVS) {
            return None;
        }
        let request = Header::from_bytes(&mut Cursor::new(echo)).ok()?;
        let is_capped = self.flags.contains(NlmF::CAPPED);
        let echoed = if is_capped { request.padded_size() } else { *request.nl_len() as usize };
        let attrs: GenlBuffer<NlmsgerrAttr, Buffer> = parse(echo.get(alignto(echoed)..)?)?;
        attrs.get_attr_handle().get_attribute(NlmsgerrAttr::Msg).and_then(text).map(str::to_owned)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::nlattr::{attr, serialize};

    #[test]
    fn error_text_follows_a_full_or_capped_echo() {
        let mut request = Cursor::new(Vec::new());
        append(&mut request, 16, NlmF::ACK, 7, &[1; 8]);
        let request = request.into_inner();
        let explanation = serialize(&attr(NlmsgerrAttr::Msg, "no such device"));
        for (flags, echo) in [(NlmF::empty(), &request[..]), (NlmF::CAPPED, &request[..16])] {
            let body = [&(-19i32).to_ne_bytes(), echo, &explanation].concat();
            let mut datagram = Cursor::new(Vec::new());
            append(&mut datagram, Nlmsg::Error.into(), flags | NlmF::ACK_TLVS, 7, &body);
            let statuses: Vec<_> = all(datagram.get_ref()).map(|m| (m.seq, m.status())).collect();
            let error = NetlinkError { errno: Errno::ENODEV, text: Some("no such device".to_owned()) };
            assert_eq!(statuses, [(7, Err(error))]);
            assert_eq!(all(&datagram.get_ref()[..20]).count(), 0, "a truncated message is dropped");
        }
    }
}

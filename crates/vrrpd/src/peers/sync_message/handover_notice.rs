//! The messages that report the progress of a VIP handover. They extend the kernel's protocol.

use std::net::IpAddr;

use super::{HEADER_BYTES, MAX_MESSAGE_BYTES, Packer, TYPE_INET6, put_address};

/// The maximum size of an address in a notice: a type byte and an IPv6 address.
const MAX_ADDRESS_BYTES: usize = 17;

/// A message that reports the progress of a VIP handover to the other directors, sent alongside the sync records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Notice {
    /// The connections of the VIPs are being sent, or will be soon.
    Telling,
    /// The VIPs have been released, and all their connections have been sent.
    GivenUp,
}

impl Notice {
    /// Each notice with its tag on the wire.
    const ALL: [(Self, &[u8]); 2] = [(Self::Telling, b"telling "), (Self::GivenUp, b"given up")];

    /// Encodes the notice for sync ID `id`. The messages have a connection count of 0, so kernel receivers ignore them.
    pub fn messages(self, id: u8, vips: impl IntoIterator<Item = IpAddr>) -> Vec<Vec<u8>> {
        let named = Self::ALL.iter().filter(|(notice, _)| *notice == self);
        let empty: Vec<u8> = Packer::new(id)
            .message
            .into_iter()
            .chain(named.flat_map(|(_, word)| word.iter().copied()))
            .collect();
        let mut messages = vec![empty.clone()];
        for vip in vips {
            if messages.last().is_none_or(|m| m.len() + MAX_ADDRESS_BYTES > MAX_MESSAGE_BYTES) {
                messages.push(empty.clone());
            }
            if let Some(message) = messages.last_mut() {
                message.push(if vip.is_ipv6() { TYPE_INET6 } else { 0 });
                put_address(message, vip);
            }
        }
        for message in &mut messages {
            let size = u16::try_from(message.len()).unwrap_or(u16::MAX);
            message[2..4].copy_from_slice(&size.to_be_bytes());
        }
        messages
    }

    /// Decodes a notice and its VIPs. Returns `None` for any other message.
    pub fn read(message: &[u8]) -> Option<(Self, Vec<IpAddr>)> {
        let (header, body) = message.split_at_checked(HEADER_BYTES)?;
        let named = |(notice, word): &(Self, &[u8])| Some((*notice, body.strip_prefix(*word)?));
        let (notice, mut rest) = Self::ALL.iter().find_map(named).filter(|_| header[4] == 0)?;
        let mut vips = Vec::new();
        while let Some((kind, after)) = rest.split_first() {
            let (vip, next) = match *kind {
                0 => after.split_first_chunk::<4>().map(|(a, next)| (IpAddr::from(*a), next))?,
                _ => after.split_first_chunk::<16>().map(|(a, next)| (IpAddr::from(*a), next))?,
            };
            vips.push(vip);
            rest = next;
        }
        Some((notice, vips))
    }
}

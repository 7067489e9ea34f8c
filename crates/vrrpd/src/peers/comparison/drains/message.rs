//! The control message with a director's drains. Releases that do not know its kind ignore it.
//!
//! ```text
//! control header | 1 to 4 VIPs | the director's address (16) | number of entries (2) | 0 to 40 entries | authentication
//! entry: address (16) | port (2) | state (1) | stamp (8)
//! ```
//!
//! The port of each VIP is the VRID of its instance. The highest bit of the state selects all ports of the address.
//! A longer list takes several messages, each of which is valid alone.

use std::net::IpAddr;

use lvs_core::addr::Endpoint;
use lvs_protocol::shared_drains::{DrainEntry, MAX_ENTRIES_PER_MESSAGE};
use lvs_protocol::tcpcheck::Drained;

use crate::config::Spec;
use crate::peers::comparison::message::MAX_VIPS_PER_INSTANCE;
use crate::peers::control::{DRAINS_KIND, ITEM_BYTES, decode_frame, decode_item, encode_frame, encode_item};

const ENTRY_BYTES: usize = ITEM_BYTES + 1 + 8;
const ALL_PORTS: u8 = 0x80;

/// Some of a director's entries, for the directors that share one of its instances.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DrainMessage {
    /// The address under which the sender is reported.
    pub director: IpAddr,
    /// The entries, without those whose state this release does not know.
    pub entries: Vec<DrainEntry>,
    vips: Vec<Endpoint>,
}

impl DrainMessage {
    /// Creates a message for the instance `spec`. Entries beyond the limit are dropped.
    pub(super) fn new(director: IpAddr, spec: &Spec, entries: &[DrainEntry]) -> Self {
        let vips = spec.vips.iter().take(MAX_VIPS_PER_INSTANCE);
        Self {
            director,
            entries: entries.iter().take(MAX_ENTRIES_PER_MESSAGE).copied().collect(),
            vips: vips.map(|vip| Endpoint::new(vip.prefix.addr, spec.vrid.into())).collect(),
        }
    }

    /// Returns true if the sender's instance has the VRID and one of the VIPs of `spec`.
    pub(super) fn is_for(&self, spec: &Spec) -> bool {
        self.vips.iter().any(|vip| vip.port == u16::from(spec.vrid) && spec.has_vip(vip.addr))
    }

    /// Returns the datagram without its authentication.
    pub fn encode(&self) -> Vec<u8> {
        let mut rest = encode_item(&Endpoint::new(self.director, self.entries.len() as u16));
        for entry in &self.entries {
            let (endpoint, scope) = match entry.server {
                Drained::Host(address) => (Endpoint::new(address, 0), ALL_PORTS),
                Drained::Server(endpoint) => (endpoint, 0),
            };
            rest.extend(encode_item(&endpoint));
            rest.push(u8::from(entry.state) | scope);
            rest.extend(entry.stamp.to_be_bytes());
        }
        encode_frame(DRAINS_KIND, &self.vips, &rest)
    }

    /// Returns the message and its length in bytes, or `None` for any other datagram and for one beyond the limits.
    pub fn decode(datagram: &[u8]) -> Option<(Self, usize)> {
        let (DRAINS_KIND, vips, rest) = decode_frame(datagram)? else { return None };
        let (sender, rest) = rest.split_at_checked(ITEM_BYTES)?;
        let Endpoint { addr: director, port: count } = decode_item(sender)?;
        if vips.len() > MAX_VIPS_PER_INSTANCE || usize::from(count) > MAX_ENTRIES_PER_MESSAGE {
            return None;
        }

        let (entries, authentication) = rest.split_at_checked(usize::from(count) * ENTRY_BYTES)?;
        let entries = entries.chunks_exact(ENTRY_BYTES).filter_map(decode_entry).collect();
        Some((Self { director, entries, vips }, datagram.len() - authentication.len()))
    }
}

fn decode_entry(bytes: &[u8]) -> Option<DrainEntry> {
    let (item, rest) = bytes.split_at_checked(ITEM_BYTES)?;
    let (endpoint, (state, stamp)) = (decode_item(item)?, rest.split_first()?);
    let server =
        if state & ALL_PORTS == 0 { Drained::Server(endpoint) } else { Drained::Host(endpoint.addr) };

    let stamp = u64::from_be_bytes(stamp.try_into().ok()?);
    Some(DrainEntry { server, stamp, state: (state & !ALL_PORTS).try_into().ok()? })
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::config::Vip;
    use crate::config::tests::plain;

    pub(in super::super) fn spec(vips: u8) -> Spec {
        let vip = |last| Vip::plain("eth0", format!("10.0.0.{}/32", 9 + last).parse().unwrap());
        plain("eth0", 51, (0..vips).map(vip).collect())
    }

    pub(in super::super) fn entry(server: &str, state: u8) -> DrainEntry {
        DrainEntry { server: server.parse().unwrap(), stamp: 0x0102, state: state.try_into().unwrap() }
    }

    #[test]
    fn format_is_fixed_and_no_truncation_is_accepted() {
        let sent = DrainMessage::new(
            [10, 0, 0, 2].into(),
            &spec(1),
            &[entry("10.0.0.5", 9), entry("10.0.0.6:80", 0)],
        );
        let mapped = |last: u8, port: u8| [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 255, 255, 10, 0, 0, last, 0, port];
        let expected = [
            &b"\0\0\0\x6c\0\x01\0\0handover\x21\x01"[..],
            &mapped(9, 51),
            &mapped(2, 2),
            &mapped(5, 0),
            b"\x89\0\0\0\0\0\0\x01\x02",
            &mapped(6, 80),
            b"\0\0\0\0\0\0\0\x01\x02",
        ]
        .concat();

        assert_eq!(sent.encode(), expected);
        assert_eq!(DrainMessage::decode(&[&expected[..], b"tag"].concat()), Some((sent, expected.len())));
        assert!((0..expected.len()).all(|length| DrainMessage::decode(&expected[..length]).is_none()));
    }

    #[test]
    fn entry_of_a_later_release_is_skipped_and_a_message_beyond_the_limits_is_refused() {
        let message = DrainMessage::new([10, 0, 0, 2].into(), &spec(9), &[entry("10.0.0.5", 1); 50]);
        let mut bytes = message.encode();
        let last_state = bytes.len() - 9;
        bytes[last_state] = 0x40;
        assert_eq!(DrainMessage::decode(&bytes).unwrap().0.entries.len(), MAX_ENTRIES_PER_MESSAGE - 1);

        let many_entries = DrainMessage { entries: vec![entry("10.0.0.5", 1); 41], ..message.clone() };
        let many_vips = DrainMessage { vips: vec![message.vips[0]; 5], ..message };
        for message in [many_entries, many_vips] {
            assert_eq!(DrainMessage::decode(&message.encode()), None);
        }
    }
}

//! The 28 bytes that follow a signed VRRP message. The layout was derived from captured packets of keepalived 2.4.3.
//!
//! ```text
//! | type = 1 | key ID | 0 (2 bytes) | sequence (8 bytes) | first half of the HMAC-SHA256 (16 bytes) |
//! ```

use std::borrow::Cow;
use std::net::IpAddr;

use hmac::{Hmac, KeyInit, Mac};
use lvs_core::addr::Family;
use lvs_core::conf::model::HmacKey;
use sha2::Sha256;

use super::replay::Sequence;
use crate::protocol::packet::{self, CHECKSUM};

const TYPE_HMAC: u8 = 1;
const FIELDS_BYTES: usize = 12;
const TAG_BYTES: usize = 16;
pub(super) const TRAILER_BYTES: usize = FIELDS_BYTES + TAG_BYTES;

/// A received message with a trailer that has not been verified yet.
pub(super) struct Signed<'a> {
    message: &'a [u8],
    fields: &'a [u8; FIELDS_BYTES],
    tag: &'a [u8; TAG_BYTES],
}

impl<'a> Signed<'a> {
    /// Returns `None` unless the IP payload is a VRRP message followed by exactly one trailer.
    pub(super) fn parse(payload: &'a [u8], family: Family) -> Option<Self> {
        let (message, trailer) = payload.split_at_checked(packet::declared_length(payload, family)?)?;
        Self::new(message, trailer)
    }

    /// Returns `None` unless `trailer` is exactly one trailer.
    pub(super) fn new(message: &'a [u8], trailer: &'a [u8]) -> Option<Self> {
        let (fields, tag) = trailer.split_first_chunk::<FIELDS_BYTES>()?;
        (fields[0] == TYPE_HMAC).then_some(Self { message, fields, tag: tag.try_into().ok()? })
    }

    pub(super) fn key_id(&self) -> u8 {
        self.fields[1]
    }

    pub(super) fn sequence(&self) -> Sequence {
        let [_, _, _, _, sequence @ ..] = *self.fields;
        Sequence(u64::from_be_bytes(sequence))
    }

    /// Checks the signature in constant time.
    pub(super) fn is_signed_by(&self, key: &HmacKey, src: IpAddr) -> bool {
        mac(key, src, self.message, self.fields).verify_truncated_left(self.tag).is_ok()
    }

    /// Like [`Self::is_signed_by`] for a trailer from [`for_datagram`].
    pub(super) fn is_datagram_signed_by(&self, key: &HmacKey) -> bool {
        datagram_mac(key, self.message, self.fields).verify_truncated_left(self.tag).is_ok()
    }
}

/// Returns an IP payload as it would have been sent without a signature. It does not verify the signature.
pub fn without_trailer(payload: &[u8], src: IpAddr, dst: IpAddr) -> Cow<'_, [u8]> {
    let Some(signed) = Signed::parse(payload, Family::of(src)) else { return payload.into() };
    let mut message = Cow::from(signed.message);
    if src.is_ipv6() && packet::checksum(true, payload, src, dst) == 0 {
        set_ipv6_checksum(message.to_mut(), src, dst);
    }
    message
}

/// Appends the trailer to a complete VRRP message.
pub(super) fn append(
    message: &mut Vec<u8>,
    (key_id, key): (u8, &HmacKey),
    sequence: Sequence,
    src: IpAddr,
    dst: IpAddr,
) {
    let fields = encode_fields(key_id, sequence);
    let tag = mac(key, src, message, &fields).finalize().into_bytes();
    message.extend(fields.iter().chain(&tag[..TAG_BYTES]));
    // The checksum covers the trailer over IPv6, but not over IPv4.
    if src.is_ipv6() {
        set_ipv6_checksum(message, src, dst);
    }
}

/// Returns the trailer for a message that is no advertisement. Such a message names its sender itself.
pub(super) fn for_datagram(message: &[u8], (key_id, key): (u8, &HmacKey), sequence: Sequence) -> Vec<u8> {
    let fields = encode_fields(key_id, sequence);
    let tag = datagram_mac(key, message, &fields).finalize().into_bytes();
    [&fields, &tag[..TAG_BYTES]].concat()
}

fn encode_fields(key_id: u8, sequence: Sequence) -> [u8; FIELDS_BYTES] {
    let mut fields = [TYPE_HMAC, key_id, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0];
    fields[4..].copy_from_slice(&sequence.0.to_be_bytes());
    fields
}

/// The input for an advertisement begins with the byte 4 or 6, so neither kind of signature is valid for the other.
fn datagram_mac(key: &HmacKey, message: &[u8], fields: &[u8; FIELDS_BYTES]) -> Hmac<Sha256> {
    Hmac::<Sha256>::new_from_slice(key.expose())
        .expect("HMAC accepts keys of any length")
        .chain_update(b"datagram")
        .chain_update(message)
        .chain_update(fields)
}

fn set_ipv6_checksum(bytes: &mut [u8], src: IpAddr, dst: IpAddr) {
    bytes[CHECKSUM].fill(0);
    let checksum = packet::checksum(true, bytes, src, dst);
    bytes[CHECKSUM].copy_from_slice(&checksum.to_be_bytes());
}

/// The destination is not signed, so one signature is valid for all unicast peers. The checksum and the tag count as zeros.
fn mac(key: &HmacKey, src: IpAddr, message: &[u8], fields: &[u8; FIELDS_BYTES]) -> Hmac<Sha256> {
    let (family, address) = match src {
        IpAddr::V4(address) => (4, u128::from(address.to_bits()) << 96),
        IpAddr::V6(address) => (6, address.to_bits()),
    };
    let (version, vrid) = (message[0] >> 4, message[1]);
    Hmac::<Sha256>::new_from_slice(key.expose())
        .expect("HMAC accepts keys of any length")
        .chain_update([family, version, vrid, 0])
        .chain_update(address.to_be_bytes())
        .chain_update(&message[..CHECKSUM.start])
        .chain_update([0; 2])
        .chain_update(&message[CHECKSUM.end..])
        .chain_update(fields)
        .chain_update([0; TAG_BYTES])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protocol::packet::Packet;

    /// Packets of keepalived 2.4.3 with key 7, which is the bytes 0 to 31.
    const VECTORS: [(&str, &str, &str); 2] = [
        (
            "192.0.2.1",
            "224.0.0.18",
            "2133c80100015465c00002640000000000000000\
             010700006b2f4c12d5830000617cb072998b608c663d9d79e71d7602",
        ),
        (
            "2001:db8::1",
            "2001:db8::2",
            "3136c801006469c120010db8000000000000000000000100\
             010700006b2f4c132439000059b3407b0f0472455e04941847ecdfcb",
        ),
    ];

    fn vectors() -> [(IpAddr, IpAddr, Vec<u8>); 2] {
        VECTORS.map(|(src, dst, hex)| {
            let bytes = (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap());
            (src.parse().unwrap(), dst.parse().unwrap(), bytes.collect())
        })
    }

    fn key() -> HmacKey {
        HmacKey::parse(&(0..32).collect::<Vec<u8>>()).unwrap()
    }

    #[test]
    fn keepaliveds_packets_are_verified_and_reproduced() {
        for (src, dst, bytes) in vectors() {
            let signed = Signed::parse(&bytes, Family::of(src)).unwrap();
            assert!(signed.key_id() == 7 && signed.is_signed_by(&key(), src), "{src}");
            let mut message = without_trailer(&bytes, src, dst).into_owned();
            assert_eq!(Packet::parse(&message, src, dst).unwrap().priority, 200);
            append(&mut message, (7, &key()), signed.sequence(), src, dst);
            assert_eq!(message, bytes);
        }
    }

    #[test]
    fn any_changed_bit_or_source_invalidates_a_packet() {
        for (src, dst, bytes) in vectors() {
            let is_valid = |bytes: &[u8], src| {
                let signed = Signed::parse(bytes, Family::of(src)).filter(|s| s.is_signed_by(&key(), src));
                signed.is_some() && Packet::parse_with_trailer(bytes, TRAILER_BYTES, src, dst).is_ok()
            };
            assert!(is_valid(&bytes, src) && !is_valid(&bytes, dst));
            for bit in 0..8 * bytes.len() {
                let mut changed = bytes.clone();
                changed[bit / 8] ^= 1 << (bit % 8);
                assert!(!is_valid(&changed, src), "{src}: bit {bit}");
            }
        }
    }
}

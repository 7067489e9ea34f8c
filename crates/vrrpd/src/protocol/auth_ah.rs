//! The IPsec authentication header (AH) of VRRPv2 advertisements over IPv4 (`auth_type AH`, RFC 2338 and 2402).
//!
//! Two details follow keepalived, for interoperability. The integrity check value (ICV, HMAC-MD5-96) covers the TTL of
//! multicast packets only. All routers of a VRID share one sequence: each continues from the highest number that it has
//! sent or accepted, and rejects any number that is not higher as a replay.

use std::net::Ipv4Addr;

use hmac::{Hmac, KeyInit, Mac};
use md5::Md5;

use crate::protocol::packet::PROTOCOL as VRRP;
use crate::protocol::validate::Reject;

/// The IP protocol number of AH.
pub const PROTOCOL: u8 = 51;
const AH_BYTES: usize = 24;
/// The offset of the ICV in the authentication header, directly after the sequence number.
const ICV_OFFSET: usize = 12;
const IPV4_HEADER_BYTES: usize = 20;
const TTL_OFFSET: usize = 8;

/// The fields of an outgoing IPv4 header that the ICV covers.
#[derive(Clone, Copy, Debug)]
pub struct Ipv4Header {
    /// The source address.
    pub src: Ipv4Addr,
    /// The destination address: the multicast group or a unicast peer.
    pub dst: Ipv4Addr,
    /// The time to live.
    pub ttl: u8,
    /// The Identification field.
    pub id: u16,
}

/// Returns `advert` prefixed with an authentication header that is signed with `key`.
pub fn seal(key: &[u8], sequence: u32, header: Ipv4Header, advert: &[u8]) -> Vec<u8> {
    let total = u16::try_from(IPV4_HEADER_BYTES + AH_BYTES + advert.len()).unwrap_or(u16::MAX);
    let mut packet = vec![0x45, 0];
    packet.extend_from_slice(&total.to_be_bytes());
    packet.extend_from_slice(&header.id.to_be_bytes());
    let ttl = if header.dst.is_multicast() { header.ttl } else { 0 };
    packet.extend_from_slice(&[0, 0, ttl, PROTOCOL, 0, 0]);
    packet.extend_from_slice(&header.src.octets());
    packet.extend_from_slice(&header.dst.octets());
    // The length field counts 32-bit words, minus two. keepalived uses the source address as the SPI.
    packet.extend_from_slice(&[VRRP, (AH_BYTES / 4 - 2) as u8, 0, 0]);
    packet.extend_from_slice(&header.src.octets());
    packet.extend_from_slice(&sequence.to_be_bytes());
    packet.extend_from_slice(&[0; AH_BYTES - ICV_OFFSET]);
    packet.extend_from_slice(advert);
    let icv = mac(key, &packet).finalize().into_bytes();
    packet[IPV4_HEADER_BYTES + ICV_OFFSET..IPV4_HEADER_BYTES + AH_BYTES]
        .copy_from_slice(&icv[..AH_BYTES - ICV_OFFSET]);
    packet.split_off(IPV4_HEADER_BYTES)
}

/// Returns the advertisement that follows the authentication header, unverified. It is empty if `payload` is too short.
pub fn advert(payload: &[u8]) -> &[u8] {
    payload.get(AH_BYTES..).unwrap_or_default()
}

/// Verifies the authentication header of a complete IPv4 packet and returns its sequence number.
///
/// # Errors
/// Fails if the ICV is wrong (different password or modified packet), or if the sequence number is not above `last`.
pub fn open(key: &[u8], last: u32, packet: &[u8]) -> Result<u32, Reject> {
    let start = packet.first().map_or(0, |first| usize::from(first & 0xf) * 4);
    let (Some(ah), true) = (packet.get(start..start + AH_BYTES), start >= IPV4_HEADER_BYTES) else {
        return Err(Reject::Forged);
    };
    let (number, icv) = ([ah[8], ah[9], ah[10], ah[11]], &ah[ICV_OFFSET..]);
    let mut sealed = packet.to_vec();
    // Zero the mutable fields (type of service, fragmentation, header checksum) and the ICV itself.
    for part in [1..2, 6..8, 10..12, start + ICV_OFFSET..start + AH_BYTES] {
        sealed[part].fill(0);
    }
    let is_authentic = |sealed: &[u8]| mac(key, sealed).verify_truncated_left(icv).is_ok();
    let is_unicast = !Ipv4Addr::new(packet[16], packet[17], packet[18], packet[19]).is_multicast();
    // The ICV of a unicast packet may cover the TTL too: vrrpd 0.9.0 keeps sending that form once it has received it.
    let covers_ttl = is_authentic(&sealed);
    sealed[TTL_OFFSET] = 0;
    if !(covers_ttl || is_unicast && is_authentic(&sealed)) {
        return Err(Reject::Forged);
    }
    let number = u32::from_be_bytes(number);
    if number > last { Ok(number) } else { Err(Reject::Repeated { number, last }) }
}

fn mac(key: &[u8], packet: &[u8]) -> Hmac<Md5> {
    // HMAC accepts keys of any length, so the fallback is never used.
    let mut mac = Hmac::<Md5>::new_from_slice(key).unwrap_or_else(|_| Hmac::new(&Default::default()));
    mac.update(packet);
    mac
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Two packets captured from keepalived 2.2.7 with the password `secret`.
    const KEEPALIVED_PACKETS: [&str; 2] = [
        "45c0004400010000ff33d0a90a090001e0000012700400000a0900010000000121132a59b416a2dc57aef21d\
         21336402020163ee0a0900640a0900650000000000000000",
        "45c0004400020000ff33d0a80a090001e0000012700400000a090001000001f6ae51dce8c6777986576cdc71\
         21336402020163ee0a0900640a0900650000000000000000",
    ];

    fn bytes(hex: &str) -> Vec<u8> {
        (0..hex.len()).step_by(2).map(|i| u8::from_str_radix(&hex[i..i + 2], 16).unwrap()).collect()
    }

    #[test]
    fn verifies_and_reproduces_keepalived_packets() {
        for (hex, number, id) in [(KEEPALIVED_PACKETS[0], 1, 1), (KEEPALIVED_PACKETS[1], 502, 2)] {
            let packet = bytes(hex);
            assert_eq!(open(b"secret", 0, &packet), Ok(number));
            let header = Ipv4Header { src: [10, 9, 0, 1].into(), dst: [224, 0, 0, 18].into(), ttl: 255, id };
            assert_eq!(seal(b"secret", number, header, advert(&packet[20..])), packet[20..]);
        }
    }

    #[test]
    fn unicast_packet_survives_a_router_and_its_icv_may_cover_the_ttl() {
        let multicast = bytes(KEEPALIVED_PACKETS[0]);
        let header = Ipv4Header { src: [10, 9, 0, 1].into(), dst: [10, 9, 1, 1].into(), ttl: 255, id: 1 };
        let mut packet = [&multicast[..16], &header.dst.octets()].concat();
        packet[TTL_OFFSET] = 254;
        packet.extend(seal(b"secret", 1, header, advert(&multicast[20..])));
        assert_eq!(open(b"secret", 0, &packet), Ok(1));

        let icv = IPV4_HEADER_BYTES + ICV_OFFSET..IPV4_HEADER_BYTES + AH_BYTES;
        for part in [1..2, 10..12, icv.clone()] {
            packet[part].fill(0);
        }
        let with_ttl = mac(b"secret", &packet).finalize().into_bytes();
        packet[icv].copy_from_slice(&with_ttl[..AH_BYTES - ICV_OFFSET]);
        assert_eq!(open(b"secret", 0, &packet), Ok(1));
    }

    #[test]
    fn rejects_replayed_and_modified_packets() {
        let packet = bytes(KEEPALIVED_PACKETS[1]);
        assert_eq!(open(b"secret", 502, &packet), Err(Reject::Repeated { number: 502, last: 502 }));
        assert_eq!(open(b"secret", 501, &packet), Ok(502));
        assert_eq!(open(b"geheim", 0, &packet), Err(Reject::Forged));
        // The offsets of the priority and the sequence number.
        for offset in [46, 31] {
            let mut changed = packet.clone();
            changed[offset] ^= 1;
            assert_eq!(open(b"secret", 0, &changed), Err(Reject::Forged), "{offset}");
        }
        for len in 0..44 {
            assert_eq!(open(b"secret", 0, &packet[..len]), Err(Reject::Forged), "{len}");
        }
    }
}

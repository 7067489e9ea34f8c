//! Parses and encodes VRRP advertisements.
//!
//! ```text
//!  0                   1                   2                   3
//! |Version| Type=1|      VRID     |    Priority   | Count IPvX Addr|
//! |   Auth Type   |   Adver Int   |          Checksum              |  version 2 (RFC 3768 5.3): seconds
//! |(rsvd) |     Max Adver Int     |          Checksum              |  version 3 (RFC 9568 5.2): centiseconds
//! |                         IPvX Address(es)                       |
//! |                  Authentication Data (8 bytes)                 |  version 2 over IPv4 only
//! ```
//!
//! [`Packet::parse`] never panics or allocates, and checks only that a packet is well-formed.
//! [`validate`](super::validate) decides whether a virtual router accepts it.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::time::Duration;

use lvs_core::addr::Family;
use pnet::packet::ip::IpNextHeaderProtocol;
use pnet::packet::util;
use serde::{Deserialize, Serialize};

/// VRRP's IP protocol number.
pub const PROTOCOL: u8 = 112;
const HEADER_BYTES: usize = 8;
/// The position of the checksum in a message.
pub(crate) const CHECKSUM: std::ops::Range<usize> = 6..HEADER_BYTES;
/// The length of the VRRPv2 Authentication Data field, in bytes.
pub const AUTH_DATA: usize = 8;
const TYPE_ADVERTISEMENT: u8 = 1;
/// The first byte of a CARP packet, which is the same as that of a VRRPv2 advertisement. In place of the address
/// count, CARP has the number of 32-bit words after the header.
const CARP_FIRST_BYTE: u8 = 0x21;
/// The fixed length of a CARP packet, over both IPv4 and IPv6.
const CARP_LENGTH: usize = 36;
/// The largest value of the 12-bit Max Advertise Interval field of VRRPv3.
const MAX_V3_CENTISECONDS: u128 = 4095;

/// The VRRP version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Version {
    /// VRRPv2 (RFC 3768): intervals in whole seconds and an optional cleartext password. The RFC covers only IPv4, but
    /// with `version 2` keepalived also uses this format over IPv6, without the password.
    V2,
    /// VRRPv3 (RFC 5798 and 9568): IPv4 and IPv6, intervals in centiseconds, no authentication.
    V3,
}

/// The authentication type and data of a VRRPv2 packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Auth {
    /// No authentication: type 0, or any VRRPv3 packet.
    None,
    /// Type 1: the password, padded with zero bytes.
    Pass([u8; AUTH_DATA]),
    /// Type 2 (AH) or any other number; also type 1 over IPv6, where the password is not sent.
    Other(u8),
}

impl Auth {
    /// Returns the value of the Auth Type field.
    pub fn number(self) -> u8 {
        match self {
            Self::None => 0,
            Self::Pass(_) => 1,
            Self::Other(kind) => kind,
        }
    }
}

/// A VRRP advertisement. `Vips` is [`Addresses`] for a received packet and a slice for an outgoing one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Packet<Vips> {
    /// The VRRP version of the packet.
    pub version: Version,
    /// The virtual router identifier.
    pub vrid: u8,
    /// The sender's priority. 0 means that it stops being master, and 255 that it is the address owner.
    pub priority: u8,
    /// The sender's advertisement interval.
    pub interval: Duration,
    /// The VRRPv2 authentication type and password.
    pub auth: Auth,
    /// True if the checksum includes the pseudo-header (RFC 2460 8.1). VRRPv3 over IPv4 has both variants: RFC 9568
    /// 5.2.8, Cisco and Juniper omit the pseudo-header, while keepalived and FRR include it by default.
    pub pseudo_header: bool,
    /// The advertised VIPs, in the sender's order.
    pub vips: Vips,
}

/// The address list of a received packet, borrowed from the receive buffer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Addresses<'a> {
    bytes: &'a [u8],
    family: Family,
}

/// The reason why a packet is not a well-formed advertisement.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Malformed {
    /// The packet is shorter than a VRRP header, or than its address count requires.
    #[error("too short: {have} bytes instead of {need}")]
    Short {
        /// The number of bytes received.
        have: usize,
        /// The expected number of bytes.
        need: usize,
    },
    /// The packet is longer than its address count allows.
    #[error("too long: {have} bytes instead of {need}")]
    Long {
        /// The number of bytes received.
        have: usize,
        /// The expected number of bytes.
        need: usize,
    },
    /// The Version field is neither 2 nor 3.
    #[error("unknown version {0}")]
    Version(u8),
    /// The Type field is not ADVERTISEMENT.
    #[error("unknown type {0}")]
    Type(u8),
    /// The checksum is wrong: the packet is corrupt, or the sender computes the checksum differently.
    #[error("wrong checksum")]
    Checksum,
    /// The VRID is 0, which is invalid.
    #[error("virtual router id 0")]
    Vrid,
    /// The packet is CARP, the BSD protocol that shares VRRP's protocol number, group and virtual MAC addresses.
    #[error(
        "it is CARP (pfSense, OPNsense, BSD) with vhid {0}, not VRRP: give this instance another virtual_router_id to run both on one LAN"
    )]
    Carp(u8),
}

impl<'a> Addresses<'a> {
    /// Returns the number of addresses in the packet.
    pub fn len(&self) -> usize {
        self.bytes.len() / address_bytes(self.family)
    }

    /// Returns true if the packet lists no addresses.
    pub fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    /// Iterates over the addresses in packet order.
    pub fn iter(&self) -> impl Iterator<Item = IpAddr> + Clone + 'a {
        self.bytes.chunks_exact(address_bytes(self.family)).map(|c| match <[u8; 4]>::try_from(c) {
            Ok(four) => IpAddr::from(Ipv4Addr::from(four)),
            Err(_) => <[u8; 16]>::try_from(c).map_or(Ipv6Addr::UNSPECIFIED, Ipv6Addr::from).into(),
        })
    }
}

impl<'a> Packet<Addresses<'a>> {
    /// Parses the payload of an IP packet. `src` and `dst` are needed for the checksum's pseudo-header.
    ///
    /// # Errors
    /// Returns the first defect found in the packet.
    pub fn parse(bytes: &'a [u8], src: IpAddr, dst: IpAddr) -> Result<Self, Malformed> {
        Self::parse_with_trailer(bytes, 0, src, dst)
    }

    /// Parses a payload that ends with a signature of `trailer_bytes`. The checksum covers the signature only over IPv6.
    ///
    /// # Errors
    /// As [`Self::parse`].
    pub fn parse_with_trailer(
        payload: &'a [u8],
        trailer_bytes: usize,
        src: IpAddr,
        dst: IpAddr,
    ) -> Result<Self, Malformed> {
        let bytes = &payload[..payload.len().saturating_sub(trailer_bytes)];
        let summed = if src.is_ipv6() { payload } else { bytes };
        let have = bytes.len();
        let Some((&[first, vrid, priority, count, fifth, sixth, ..], rest)) =
            bytes.split_at_checked(HEADER_BYTES)
        else {
            return Err(Malformed::Short { have, need: HEADER_BYTES });
        };

        if first == CARP_FIRST_BYTE
            && usize::from(count) == (CARP_LENGTH - HEADER_BYTES) / 4
            && have == CARP_LENGTH
        {
            return Err(Malformed::Carp(vrid));
        }

        let family = Family::of(src);
        let version = version_of(first >> 4)?;
        if first & 0xf != TYPE_ADVERTISEMENT {
            return Err(Malformed::Type(first & 0xf));
        }
        let listed = usize::from(count) * address_bytes(family);
        check_length(have, length(version, count, family))?;

        let is_valid = |pseudo_header| checksum(pseudo_header, summed, src, dst) == 0;
        let pseudo_header = family == Family::Inet6 || version == Version::V3 && is_valid(true);
        if !is_valid(pseudo_header) {
            return Err(Malformed::Checksum);
        }
        if vrid == 0 {
            return Err(Malformed::Vrid);
        }

        let (vips, data) = rest.split_at(listed);
        let (auth, interval) = match version {
            Version::V2 => (auth_of(fifth, data), Duration::from_secs(sixth.into())),
            Version::V3 => (Auth::None, centiseconds(fifth & 0xf, sixth)),
        };
        let vips = Addresses { bytes: vips, family };
        Ok(Self { version, vrid, priority, interval, auth, pseudo_header, vips })
    }
}

impl Packet<&[IpAddr]> {
    /// Appends the encoded packet to `out`. `src` and `dst` are needed for the checksum's pseudo-header.
    pub fn emit(&self, src: IpAddr, dst: IpAddr, out: &mut Vec<u8>) {
        let start = out.len();
        // Addresses of the other family belong in `virtual_ipaddress_excluded`. The count field holds at most 255.
        let vips = self.vips.iter().filter(|v| v.is_ipv4() == src.is_ipv4()).take(255);
        let (version, [fifth, sixth]) = match self.version {
            Version::V2 => (2, [self.auth.number(), whole_seconds(self.interval)]),
            Version::V3 => (3, wire_centiseconds(self.interval)),
        };
        let first = version << 4 | TYPE_ADVERTISEMENT;
        out.extend_from_slice(&[first, self.vrid, self.priority, 0, fifth, sixth, 0, 0]);
        for vip in vips {
            match vip {
                IpAddr::V4(a) => out.extend_from_slice(&a.octets()),
                IpAddr::V6(a) => out.extend_from_slice(&a.octets()),
            }
            out[start + 3] += 1;
        }
        if self.version == Version::V2 && src.is_ipv4() {
            out.extend_from_slice(&match self.auth {
                Auth::Pass(password) => password,
                Auth::None | Auth::Other(_) => [0; AUTH_DATA],
            });
        }
        let pseudo_header = src.is_ipv6() || self.version == Version::V3 && self.pseudo_header;
        let sum = checksum(pseudo_header, &out[start..], src, dst);
        out[start + 6..start + HEADER_BYTES].copy_from_slice(&sum.to_be_bytes());
    }
}

/// Returns the length of a message according to its header, or `None` if the header is cut off or has an unknown version.
pub(crate) fn declared_length(bytes: &[u8], family: Family) -> Option<usize> {
    let [first, _, _, count] = *bytes.first_chunk()?;
    Some(length(version_of(first >> 4).ok()?, count, family))
}

fn length(version: Version, count: u8, family: Family) -> usize {
    let auth_data = if version == Version::V2 && family == Family::Inet { AUTH_DATA } else { 0 };
    HEADER_BYTES + usize::from(count) * address_bytes(family) + auth_data
}

fn address_bytes(family: Family) -> usize {
    match family {
        Family::Inet => 4,
        Family::Inet6 => 16,
    }
}

fn version_of(number: u8) -> Result<Version, Malformed> {
    match number {
        2 => Ok(Version::V2),
        3 => Ok(Version::V3),
        _ => Err(Malformed::Version(number)),
    }
}

fn check_length(have: usize, need: usize) -> Result<(), Malformed> {
    match have.cmp(&need) {
        std::cmp::Ordering::Less => Err(Malformed::Short { have, need }),
        std::cmp::Ordering::Greater => Err(Malformed::Long { have, need }),
        std::cmp::Ordering::Equal => Ok(()),
    }
}

fn auth_of(kind: u8, data: &[u8]) -> Auth {
    match (kind, data.try_into()) {
        (0, _) => Auth::None,
        (1, Ok(password)) => Auth::Pass(password),
        _ => Auth::Other(kind),
    }
}

fn centiseconds(high: u8, low: u8) -> Duration {
    Duration::from_millis(u64::from(u16::from_be_bytes([high, low])) * 10)
}

fn wire_centiseconds(interval: Duration) -> [u8; 2] {
    // At most 4095, so the cast keeps the value.
    ((interval.as_millis() / 10).min(MAX_V3_CENTISECONDS) as u16).to_be_bytes()
}

fn whole_seconds(interval: Duration) -> u8 {
    u8::try_from(interval.as_secs()).unwrap_or(u8::MAX)
}

/// Computes the Internet checksum. The result is 0 for a packet with a correct checksum field.
pub(crate) fn checksum(pseudo_header: bool, bytes: &[u8], src: IpAddr, dst: IpAddr) -> u16 {
    // pnet can leave one word out of the sum. This index is beyond every packet.
    const SKIP_NONE: usize = usize::MAX;
    let protocol = IpNextHeaderProtocol(PROTOCOL);
    match (src, dst) {
        (IpAddr::V4(src), IpAddr::V4(dst)) if pseudo_header => {
            util::ipv4_checksum(bytes, SKIP_NONE, &[], &src, &dst, protocol)
        }
        (IpAddr::V6(src), IpAddr::V6(dst)) if pseudo_header => {
            util::ipv6_checksum(bytes, SKIP_NONE, &[], &src, &dst, protocol)
        }
        _ => util::checksum(bytes, SKIP_NONE),
    }
}

#[cfg(test)]
mod tests;

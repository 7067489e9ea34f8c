//! The nftables constants that differ between IPv4 and IPv6.

use crate::addr::Family;

pub(super) struct FamilyLayout {
    /// The name of the set that holds the family's addresses.
    pub(super) set: &'static str,
    /// NFPROTO_IPV4 or NFPROTO_IPV6.
    pub(super) number: u8,
    /// The length of an address in bytes.
    pub(super) len: u32,
    /// The offset of the destination address in the IP header.
    pub(super) destination: u32,
    /// nft's type number for `ipv4_addr` or `ipv6_addr`, which it needs to list the set.
    pub(super) key_type: u32,
}

pub(super) fn layout(family: Family) -> FamilyLayout {
    match family {
        Family::Inet => FamilyLayout { set: "vips4", number: 2, len: 4, destination: 16, key_type: 7 },
        Family::Inet6 => FamilyLayout { set: "vips6", number: 10, len: 16, destination: 24, key_type: 8 },
    }
}

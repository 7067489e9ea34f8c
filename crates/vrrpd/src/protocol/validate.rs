//! Validates received advertisements (RFC 9568 7.1) before they reach the state machine.

use std::net::IpAddr;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::protocol::auth_hmac::AuthError;
use crate::protocol::packet::{Addresses, Auth, Malformed, Packet, Version};

/// The required TTL of multicast advertisements (RFC 9568 5.1.1.3). Any other value means that the packet was routed.
const TTL: u8 = 255;

/// An advertisement that has passed validation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Advert {
    /// The sender's primary IP address.
    pub src: IpAddr,
    /// The sender's priority; 0 when it stops being master.
    pub priority: u8,
    /// The sender's advertisement interval.
    pub interval: Duration,
}

/// The IP header fields of a received packet that validation needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IpHeader {
    /// The source address.
    pub src: IpAddr,
    /// The destination address: the multicast group or a local address.
    pub dst: IpAddr,
    /// The TTL or hop limit on arrival.
    pub ttl: u8,
}

/// A peer that may send unicast advertisements.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Peer {
    /// The peer's IP address.
    pub addr: IpAddr,
    /// The lowest TTL accepted from this peer.
    pub min_ttl: u8,
    /// The highest TTL accepted from this peer.
    pub max_ttl: u8,
}

/// The criteria by which one virtual router accepts advertisements.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdvertFilter {
    /// The configured VRRP version. Other versions are rejected, except VRRPv3 over IPv6.
    pub version: Version,
    /// The configured advertisement interval. VRRPv2 rejects packets with a different one.
    #[serde(rename = "interval")]
    pub advert_interval: Duration,
    /// The configured authentication, which packets must match.
    pub auth: Auth,
    /// The VIPs of this router, in advertised order.
    pub vips: Vec<IpAddr>,
    /// The unicast peers. The list is empty with multicast.
    pub peers: Vec<Peer>,
    /// True if unicast packets are accepted only from the listed peers.
    pub check_source: bool,
    /// The multicast group that old VRRPv3 unicast peers use as the checksum's destination. `None` rejects such packets.
    #[serde(default, rename = "old_sum")]
    pub old_checksum_group: Option<IpAddr>,
}

/// The reason why a received packet is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Reject {
    /// The packet is not a well-formed advertisement.
    #[error("{0}")]
    Malformed(#[from] Malformed),
    /// A multicast packet has a TTL other than 255, so it came from another network.
    #[error("TTL {0} instead of 255: it did not come from this network")]
    Ttl(u8),
    /// A unicast packet has a TTL outside the peer's `min_ttl` and `max_ttl`.
    #[error("TTL {0} outside this peer's min_ttl and max_ttl")]
    PeerTtl(u8),
    /// The sender of a unicast packet is not a configured peer.
    #[error("the sender is not in unicast_peer")]
    NotPeer,
    /// The packet was multicast, but this router uses unicast.
    #[error("it was sent to {0}, but this instance uses unicast_peer")]
    Group(IpAddr),
    /// The source address is this router's own.
    #[error("the sender has this router's own address")]
    OwnAddress,
    /// The packet has a different VRRP version.
    #[error("VRRP version {}, here it is {}", number(*.theirs), number(*.ours))]
    Version {
        /// The version of the packet.
        theirs: Version,
        /// The configured version.
        ours: Version,
    },
    /// A VRRPv2 packet has a different advertisement interval. Version 2 requires equal intervals.
    #[error("advertisement interval {}, here it is {} (version 2 requires equal intervals)", theirs.as_secs(), ours.as_secs())]
    Interval {
        /// The interval in the packet.
        theirs: Duration,
        /// The configured interval.
        ours: Duration,
    },
    /// The packet has a different authentication type.
    #[error("authentication type {theirs}, here it is {ours}")]
    AuthType {
        /// The authentication type in the packet.
        theirs: u8,
        /// The configured authentication type.
        ours: u8,
    },
    /// The VRRPv2 password does not match.
    #[error("wrong password: both routers may now be master")]
    Password,
    /// The integrity check of the authentication header (AH) failed.
    #[error("its authentication header is invalid: auth_pass differs, or the packet was modified in transit")]
    Forged,
    /// The AH sequence number is not above the last one, so the packet is a replay.
    #[error("a replayed packet: AH sequence number {number} after {last}")]
    Repeated {
        /// The sequence number in the packet.
        number: u32,
        /// The highest sequence number sent or accepted so far.
        last: u32,
    },
    /// The sender belongs to an unrelated virtual router with the same VRID.
    #[error(
        "it lists none of this instance's addresses, so it belongs to another cluster; give each cluster its own virtual_router_id"
    )]
    Foreign,
    /// The packet failed the checks of `auth_hmac`.
    #[error("{0}")]
    Signature(#[from] AuthError),
}

impl Reject {
    /// The values of the `reason` label in metrics, indexed by [`Reject::kind`].
    pub const KINDS: [&'static str; 25] = [
        "short",
        "long",
        "version_unknown",
        "type",
        "checksum",
        "vrid",
        "ttl",
        "peer_ttl",
        "not_peer",
        "own_address",
        "version",
        "interval",
        "auth_type",
        "password",
        "group",
        "carp",
        "forged",
        "repeated",
        "foreign",
        "unexpected_signature",
        "unsigned",
        "unknown_key",
        "bad_signature",
        "stale",
        "replayed",
    ];

    /// Returns the index of this reason in [`Reject::KINDS`] and in the counters.
    pub fn kind(&self) -> usize {
        match self {
            Self::Malformed(Malformed::Short { .. }) => 0,
            Self::Malformed(Malformed::Long { .. }) => 1,
            Self::Malformed(Malformed::Version(_)) => 2,
            Self::Malformed(Malformed::Type(_)) => 3,
            Self::Malformed(Malformed::Checksum) => 4,
            Self::Malformed(Malformed::Vrid) => 5,
            Self::Ttl(_) => 6,
            Self::PeerTtl(_) => 7,
            Self::NotPeer => 8,
            Self::OwnAddress => 9,
            Self::Version { .. } => 10,
            Self::Interval { .. } => 11,
            Self::AuthType { .. } => 12,
            Self::Password => 13,
            Self::Group(_) => 14,
            Self::Malformed(Malformed::Carp(_)) => 15,
            Self::Forged => 16,
            Self::Repeated { .. } => 17,
            Self::Foreign => 18,
            Self::Signature(AuthError::Unexpected) => 19,
            Self::Signature(AuthError::Unsigned) => 20,
            Self::Signature(AuthError::UnknownKey(_)) => 21,
            Self::Signature(AuthError::BadSignature(_)) => 22,
            Self::Signature(AuthError::Stale { .. }) => 23,
            Self::Signature(AuthError::Replayed) => 24,
        }
    }

    /// Returns true if this rejection depends only on the packet and the [`AdvertFilter`], so that replaying a
    /// recording can reproduce it.
    pub fn is_reproducible(&self) -> bool {
        !matches!(self, Self::Forged | Self::Repeated { .. } | Self::Foreign | Self::Signature(_))
    }
}

impl AdvertFilter {
    /// Validates a parsed packet. `own` is the source address of this router's advertisements.
    ///
    /// # Errors
    /// Returns the first reason to reject the packet.
    pub fn check(
        &self,
        packet: &Packet<Addresses<'_>>,
        header: IpHeader,
        own: Option<IpAddr>,
    ) -> Result<Advert, Reject> {
        if own == Some(header.src) {
            return Err(Reject::OwnAddress);
        }
        self.check_header(header)?;
        // Always accept VRRPv3 over IPv6, even with `version 2`, because it is the standard.
        let advert = Advert { src: header.src, priority: packet.priority, interval: packet.interval };
        if packet.version == Version::V3 && header.src.is_ipv6() {
            return Ok(advert);
        }
        if packet.version != self.version {
            return Err(Reject::Version { theirs: packet.version, ours: self.version });
        }
        self.check_auth(packet.auth)?;
        if self.version == Version::V2 && packet.interval.as_secs() != self.advert_interval.as_secs() {
            return Err(Reject::Interval { theirs: packet.interval, ours: self.advert_interval });
        }
        Ok(advert)
    }

    /// Parses a unicast packet whose checksum was computed for the multicast group, as keepalived did up to 1.3.6.
    pub fn parse_old_checksum<'a>(&self, bytes: &'a [u8], header: IpHeader) -> Option<Packet<Addresses<'a>>> {
        let group = self.old_checksum_group.filter(|_| !header.dst.is_multicast())?;
        Packet::parse(bytes, header.src, group).ok()
    }

    /// Returns true if a packet lists other addresses than this router, ignoring their order.
    pub fn has_other_vips(&self, packet: &Packet<Addresses<'_>>) -> bool {
        packet.vips.len() != self.vips.len() || packet.vips.iter().any(|v| !self.vips.contains(&v))
    }

    fn check_header(&self, header: IpHeader) -> Result<(), Reject> {
        if self.peers.is_empty() {
            return match (header.dst.is_multicast(), header.ttl) {
                (true, TTL) => Ok(()),
                (true, ttl) => Err(Reject::Ttl(ttl)),
                (false, _) => Err(Reject::NotPeer),
            };
        }
        // Another instance on this interface may have joined the group. Its packets do not concern a unicast instance.
        if header.dst.is_multicast() {
            return Err(Reject::Group(header.dst));
        }
        match self.peers.iter().find(|p| p.addr == header.src) {
            Some(p) if header.ttl < p.min_ttl || header.ttl > p.max_ttl => Err(Reject::PeerTtl(header.ttl)),
            None if self.check_source => Err(Reject::NotPeer),
            _ => Ok(()),
        }
    }

    fn check_auth(&self, theirs: Auth) -> Result<(), Reject> {
        match (theirs, self.auth) {
            (Auth::None, Auth::None) => Ok(()),
            (Auth::Pass(a), Auth::Pass(b)) if a == b => Ok(()),
            (Auth::Pass(_), Auth::Pass(_)) => Err(Reject::Password),
            (theirs, ours) if theirs == ours => Ok(()),
            (theirs, ours) => Err(Reject::AuthType { theirs: theirs.number(), ours: ours.number() }),
        }
    }
}

fn number(version: Version) -> u8 {
    match version {
        Version::V2 => 2,
        Version::V3 => 3,
    }
}

#[cfg(test)]
mod tests;

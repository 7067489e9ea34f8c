//! Decides whether an advertisement may take part in the election.
//!
//! Every received advertisement passes through [`Instance::validate`], whether it comes from a VRRP socket, from a capture below the
//! firewall, or arrives while cleaning up after a killed daemon. Validation changes nothing. Only [`Instance::accept`] updates the
//! instance, and it requires the [`Validated`] proof.

use lvs_core::sys::socket::raw::Received;
use lvs_core::time::Time;

use super::{Instance, log_messages};
use crate::config::Spec;
use crate::protocol::auth_ah;
use crate::protocol::auth_hmac::{Clocks, Verified};
use crate::protocol::foreign_routers::Overlap;
use crate::protocol::packet::{Addresses, Packet, Version};
use crate::protocol::validate::{Advert, IpHeader, Reject};

/// An advertisement that has not been validated.
#[derive(Clone, Copy, Debug)]
pub struct Incoming<'a> {
    /// The IP header.
    pub header: IpHeader,
    /// The VRRP message, with its signature if it has one.
    pub message: &'a [u8],
    /// The whole IPv4 packet if it has an authentication header, otherwise empty.
    ah_packet: &'a [u8],
    /// The firewall dropped the packet, possibly on purpose.
    is_captured: bool,
}

impl<'a> Incoming<'a> {
    /// Wraps a packet that a raw socket for this IP protocol has read into `buffer`.
    pub fn from_socket(protocol: u8, received: &Received, buffer: &'a [u8]) -> Self {
        let header = IpHeader { src: received.src, dst: received.dst, ttl: received.ttl };
        let payload = &buffer[received.payload.clone()];
        let (message, ah_packet) = match protocol {
            auth_ah::PROTOCOL => (auth_ah::advert(payload), &buffer[..received.payload.end]),
            _ => (payload, &[][..]),
        };
        Self { header, message, ah_packet, is_captured: false }
    }

    /// Wraps a message that was captured below the firewall.
    pub fn captured(header: IpHeader, message: &'a [u8]) -> Self {
        Self { header, message, ah_packet: &[], is_captured: true }
    }

    /// Returns the VRID field, which even a malformed message may have.
    pub fn vrid(&self) -> Option<u8> {
        self.message.get(1).copied()
    }
}

/// An advertisement that has passed [`Instance::validate`].
#[derive(Clone, Copy, Debug)]
pub struct Validated<'a> {
    advert: Advert,
    header: IpHeader,
    packet: Packet<Addresses<'a>>,
    ah_sequence: Option<u32>,
    signature: Verified,
    old_checksum: bool,
    addresses_match: bool,
}

impl Validated<'_> {
    /// Returns the fields that the state machine needs.
    pub fn advert(&self) -> Advert {
        self.advert
    }
}

impl Spec {
    /// Compares the addresses of a packet with those of this router.
    pub fn overlap(&self, packet: &Packet<Addresses<'_>>) -> Overlap {
        Overlap::of(&self.advert_filter.vips, |addr| self.has_vip(addr), packet.vips.iter())
    }
}

impl Instance {
    /// Checks the authentication, the format and the sender of an advertisement that carries this instance's VRID.
    ///
    /// # Errors
    /// Returns the first reason to ignore the advertisement.
    pub fn validate<'a>(&self, incoming: &Incoming<'a>, now: Time) -> Result<Validated<'a>, Reject> {
        let Incoming { header, message, ah_packet, is_captured } = *incoming;
        let filter = &self.spec.advert_filter;
        let ah_sequence = self
            .spec
            .ah_key
            .as_ref()
            .map(|key| auth_ah::open(key, self.ah_sequence, ah_packet))
            .transpose()?;
        let signature = self.auth.verify(self.spec.auth_hmac.as_ref(), message, header.src, Clocks::now)?;
        let parsed = Packet::parse_with_trailer(message, signature.trailer_bytes(), header.src, header.dst);
        let message = &message[..message.len() - signature.trailer_bytes()];
        let packet = parsed.or_else(|why| filter.parse_old_checksum(message, header).ok_or(why))?;
        let advert = filter.check(&packet, header, self.source)?;
        let addresses_match = match self.spec.overlap(&packet) {
            Overlap::Full => true,
            // Overriding the firewall is safe only if the sender would serve every address that this router gives up.
            Overlap::Partial => !is_captured,
            Overlap::Mixed | Overlap::None => false,
        };
        let is_configured_peer = || !is_captured && filter.peers.iter().any(|peer| peer.addr == header.src);
        if !(addresses_match || is_configured_peer() || self.recent_peers.contains(header.src, now)) {
            return Err(Reject::Foreign);
        }
        Ok(Validated {
            advert,
            header,
            packet,
            ah_sequence,
            signature,
            old_checksum: parsed.is_err(),
            addresses_match,
        })
    }

    /// Updates the counters and the knowledge about the sender, and logs differences in its configuration.
    pub fn accept(&mut self, validated: &Validated<'_>, now: Time) {
        let Validated { advert, header, packet, ah_sequence, signature, old_checksum, addresses_match } =
            *validated;
        self.ah_sequence = ah_sequence.unwrap_or(self.ah_sequence);
        if let Some(offset_secs) = self.auth.accept(signature) {
            log_messages::clock_skew(self, header, offset_secs, now);
        }
        if addresses_match {
            self.recent_peers.refresh(header.src, now);
        }
        if self.spec.advert_filter.has_other_vips(&packet) {
            log_messages::other_vips(self, &packet, header, now);
        }
        if std::mem::replace(&mut self.old_checksum, old_checksum) != old_checksum {
            log_messages::checksum_changed(self, header);
        }
        let other_checksum =
            packet.version == Version::V3 && packet.pseudo_header != self.spec.sends_pseudo_header();
        if self.stats.count_advert(advert, other_checksum, now) {
            log_messages::other_checksum(self, header);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::IpAddr;
    use std::time::Duration;

    use super::*;
    use crate::config::Vip;
    use crate::config::tests::plain;
    use crate::protocol::validate::Peer;

    fn addr(last: u8) -> IpAddr {
        [192, 168, 15, last].into()
    }

    /// An instance with the addresses .111 and .112.
    fn instance() -> Instance {
        let vips = [111, 112].map(addr);
        let mut spec =
            plain("ens192", 51, vips.map(|a| Vip::plain("ens192", lvs_core::addr::Prefix::host(a))).to_vec());
        spec.advert_filter.vips = vips.to_vec();
        Instance::new(spec)
    }

    /// Offers an advertisement from .101 with these addresses.
    fn offer(instance: &mut Instance, vips: &[u8], is_captured: bool, minute: u64) -> Result<(), Reject> {
        let filter = &instance.spec.advert_filter;
        let dst = if filter.peers.is_empty() { instance.spec.mcast_group } else { addr(100) };
        let header = IpHeader { src: addr(101), dst, ttl: 255 };
        let vips: Vec<IpAddr> = vips.iter().copied().map(addr).collect();
        let (version, interval, auth) = (filter.version, filter.advert_interval, filter.auth);
        let mut message = Vec::new();
        Packet { version, vrid: 51, priority: 200, interval, auth, pseudo_header: true, vips: &vips[..] }
            .emit(header.src, dst, &mut message);
        let now = Time::ZERO + Duration::from_secs(60 * minute);
        let validated =
            instance.validate(&Incoming { header, message: &message, ah_packet: &[], is_captured }, now)?;
        instance.accept(&validated, now);
        Ok(())
    }

    #[test]
    fn unknown_sender_needs_a_nested_address_list_and_all_addresses_below_the_firewall() {
        assert_eq!(offer(&mut instance(), &[119], false, 0), Err(Reject::Foreign));
        assert_eq!(offer(&mut instance(), &[111, 119], false, 0), Err(Reject::Foreign));
        assert_eq!(offer(&mut instance(), &[111], false, 0), Ok(()));
        assert_eq!(offer(&mut instance(), &[111], true, 0), Err(Reject::Foreign));
        assert_eq!(offer(&mut instance(), &[111, 112, 119], true, 0), Ok(()));
    }

    #[test]
    fn peer_may_replace_all_addresses_for_a_grace_period() {
        for is_captured in [false, true] {
            let mut instance = instance();
            assert_eq!(offer(&mut instance, &[111, 112], is_captured, 0), Ok(()));
            assert_eq!(offer(&mut instance, &[119], is_captured, 9), Ok(()));
            assert_eq!(offer(&mut instance, &[119], is_captured, 10), Err(Reject::Foreign));
        }
    }

    #[test]
    fn configured_unicast_peer_is_never_foreign_unless_the_firewall_drops_it() {
        let mut instance = instance();
        instance.spec.advert_filter.peers.push(Peer { addr: addr(101), min_ttl: 0, max_ttl: 255 });
        assert_eq!(offer(&mut instance, &[119], false, 0), Ok(()));
        assert_eq!(offer(&mut instance, &[119], true, 0), Err(Reject::Foreign));
    }

    #[test]
    fn captured_advertisement_cannot_bypass_authentication() {
        let mut instance = instance();
        instance.spec.ah_key = Some(b"secret".to_vec());
        assert_eq!(offer(&mut instance, &[111, 112], true, 0), Err(Reject::Forged));
    }
}

//! Builds, signs and sends advertisements.

use std::io;
use std::iter;
use std::net::IpAddr;

use lvs_core::addr::Mac;
use lvs_core::sys::ethernet::direct;
use lvs_core::sys::socket::raw::Route;

use crate::host::sockets::network_io::NetworkIo;
use crate::instance::Instance;
use crate::protocol::auth_ah::{self, Ipv4Header};
use crate::protocol::auth_hmac::Clocks;
use crate::protocol::packet::Packet;

/// The TTL of multicast advertisements (RFC 9568 5.1.1.3).
const TTL: u8 = 255;
/// The IPv4 type of service and IPv6 traffic class of advertisements: DSCP CS6 (network control).
pub(super) const TRAFFIC_CLASS: u8 = 0xc0;

impl NetworkIo {
    /// Sends an advertisement, to every unicast peer or to the multicast group. A multicast advertisement is also
    /// copied to the MAC addresses in `direct_targets`.
    ///
    /// # Errors
    /// Returns the last send error. The remaining peers are still tried.
    pub fn advertise(
        &mut self,
        instance: &mut Instance,
        priority: u8,
        direct_targets: &[Mac],
    ) -> io::Result<()> {
        // A master that has lost its own address still resigns, so that a backup need not wait for its timer.
        let source = instance.source.or(instance.last_source.filter(|_| priority == 0));
        let (Some(link), Some(src)) = (instance.link, source) else {
            return Err(io::ErrorKind::AddrNotAvailable.into());
        };
        instance.last_source = source;

        let spec = &instance.spec;
        let link = self.tx_link(spec, link);
        let Some(vrrp) = self.sockets.iter().find(|socket| socket.is_for(spec, link)) else {
            return Err(io::ErrorKind::NotConnected.into());
        };

        let packet = Packet {
            version: spec.params.version,
            vrid: spec.vrid,
            priority,
            interval: spec.params.advert_interval,
            auth: spec.advert_filter.auth,
            pseudo_header: spec.pseudo_header,
            vips: &spec.advert_filter.vips[..],
        };

        let checksum_group =
            spec.advert_filter.old_checksum_group.filter(|_| spec.old_checksum || instance.old_checksum);
        let peers = &spec.advert_filter.peers;
        // A frame to a virtual MAC address that both hosts share would not leave the switch, so it is broadcast.
        let direct_macs = direct_targets.iter().map(|mac| {
            let is_shared = spec.vmacs().any(|vmac| vmac.mac == *mac);
            Some(if is_shared { Mac::BROADCAST } else { *mac })
        });
        let group = iter::once(None).chain(direct_macs).map(|mac| (spec.mcast_group, TTL, mac));
        let group = group.filter(|_| peers.is_empty());
        let targets = group.chain(peers.iter().map(|p| (p.addr, spec.unicast_ttl, None)));

        let mut result = Ok(());
        // All peers get the same sequence number, which must exceed that of the previous master.
        instance.ah_sequence = instance.ah_sequence.wrapping_add(1);
        let mut sign = instance.auth.signer(spec.auth_hmac.as_ref(), src, Clocks::now);
        for (dst, ttl, mac) in targets {
            // A router that also receives the multicast would reject a copy with the same number as a replay.
            instance.ah_sequence = instance.ah_sequence.wrapping_add(u32::from(mac.is_some()));
            if mac.is_some() {
                sign = instance.auth.signer(spec.auth_hmac.as_ref(), src, Clocks::now);
            }
            // The kernel would replace an ID of 0.
            instance.ip_id = instance.ip_id.wrapping_add(1).max(1);

            self.packet.clear();
            packet.emit(src, checksum_group.unwrap_or(dst), &mut self.packet);
            sign(&mut self.packet, dst);
            if let (Some(key), IpAddr::V4(src), IpAddr::V4(dst)) = (&spec.ah_key, src, dst) {
                let header = Ipv4Header { src, dst, ttl, id: instance.ip_id };
                self.packet = auth_ah::seal(key, instance.ah_sequence, header, &self.packet);
            }

            let route = Route { src, dst, ttl, id: instance.ip_id };
            if let Some(mac) = mac {
                let frame =
                    self.host.mac(link).map(|own| direct(own, mac, spec.protocol(), route, &self.packet));
                // A lost copy is repeated with the next advertisement.
                let _ = frame.map(|frame| self.garp.frames.send(link, &frame));
            } else if let Err(e) = vrrp.socket.send(route, &self.packet, &mut self.scratch) {
                result = Err(io::Error::new(e.kind(), format!("to {dst}: {e}")));
            }
        }
        result
    }
}

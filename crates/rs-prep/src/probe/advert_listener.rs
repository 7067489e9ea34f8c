//! Receives the VRRP advertisements for a VIP.

use std::collections::BTreeSet;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::time::Duration;

use anyhow::{Context, Result};
use lvs_core::addr::Family;
use lvs_core::sys::clock;
use lvs_core::sys::poll::{Interest, Poll};
use lvs_core::sys::socket::raw::RawIp;
use lvs_core::time::Time;

use super::instances::Instance;
use super::packet_socket::PacketSocket;
use crate::host::HostState;

/// The IP protocol of VRRP (RFC 9568 section 5.1.1.4).
const VRRP: u8 = 112;
/// Large enough for an advertisement with 255 IPv6 addresses.
const MAX_ADVERT_BYTES: usize = 4096;
/// Limits each read of a socket, so that a flood cannot delay the deadline.
const MAX_ADVERTS_PER_READ: usize = 1024;

/// An advertisement for the VIP.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Advert {
    pub sender: IpAddr,
    pub vrid: u8,
    /// True if it arrived on another interface, for an instance that has the VIP on the probed one.
    pub is_from_heartbeat_link: bool,
}

struct Socket {
    raw: RawIp,
    family: Family,
    is_heartbeat_link: bool,
}

/// Receives advertisements on the probed interface and on those of the VIP's instances.
pub(super) struct AdvertListener<'a> {
    vip: IpAddr,
    instances: &'a [Instance],
    sockets: Vec<Socket>,
    poll: Poll,
    until: Time,
}

impl<'a> AdvertListener<'a> {
    /// Starts to receive advertisements for the time `wait`.
    pub(super) fn open(
        wire: &PacketSocket,
        host: &HostState,
        vip: IpAddr,
        instances: &'a [Instance],
        wait: Duration,
    ) -> Result<Self> {
        let (probed, family) = (wire.device.as_str(), Family::of(vip));
        let raw = listen(probed, wire.link(), family)
            .with_context(|| format!("{probed}: cannot listen for VRRP advertisements"))?;
        let mut sockets = vec![Socket { raw, family, is_heartbeat_link: false }];

        let mut others = BTreeSet::new();
        for instance in instances {
            others.insert((probed, instance.family, false));
            if let Some(interface) = instance.interface.as_deref().filter(|name| *name != probed) {
                others.insert((interface, instance.family, instance.vip_device == probed));
            }
        }
        // On a backup, the kernel delivers advertisements from a virtual MAC only to the macvlan with that address.
        for nic in host.nics.iter().filter(|nic| nic.up && nic.mac.is_virtual_router()) {
            let family = if nic.mac.0[4] == 1 { Family::Inet } else { Family::Inet6 };
            others.insert((&nic.name, family, false));
        }
        others.remove(&(probed, family, false));

        // The file may be that of another host, whose interfaces or address family this one lacks.
        for (device, family, is_heartbeat_link) in others {
            let Some(nic) = host.nic(device) else { continue };
            if let Ok(raw) = listen(device, nic.index, family) {
                sockets.push(Socket { raw, family, is_heartbeat_link });
            }
        }

        let poll = Poll::new()?;
        for socket in &sockets {
            poll.add(&socket.raw, 0, Interest::Read)?;
        }
        Ok(Self { vip, instances, sockets, poll, until: clock::now() + wait })
    }

    pub(super) fn has_expired(&self) -> bool {
        clock::now() >= self.until
    }

    /// Waits for a packet or the deadline, and returns the distinct advertisements for the VIP that have arrived.
    pub(super) fn receive(&mut self) -> Result<Vec<Advert>> {
        self.poll.wait(Some(self.until), &mut Vec::new())?;

        let (mut buffer, mut adverts) = ([0; MAX_ADVERT_BYTES], Vec::new());
        for socket in &mut self.sockets {
            for _ in 0..MAX_ADVERTS_PER_READ {
                let Some(packet) = socket.raw.receive(&mut buffer)? else { break };
                let payload = &buffer[packet.payload];
                let [_, vrid, ..] = *payload else { continue };
                let advert =
                    Advert { sender: packet.src, vrid, is_from_heartbeat_link: socket.is_heartbeat_link };
                if advertises_vip(payload, socket.family, self.vip, self.instances)
                    && !adverts.contains(&advert)
                {
                    adverts.push(advert);
                }
            }
        }
        Ok(adverts)
    }
}

/// Opens a socket that receives the multicast advertisements of `family`.
fn listen(device: &str, link: u32, family: Family) -> io::Result<RawIp> {
    let group: IpAddr = match family {
        Family::Inet => Ipv4Addr::new(224, 0, 0, 18).into(),
        Family::Inet6 => Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 0x12).into(),
    };
    let socket = RawIp::open(family, VRRP, device, link)?;
    socket.join(group)?;
    Ok(socket)
}

/// Returns true if a VRRPv2 or VRRPv3 advertisement lists `vip`, or belongs to an instance that excludes it.
fn advertises_vip(advertisement: &[u8], family: Family, vip: IpAddr, instances: &[Instance]) -> bool {
    let [_, vrid, _, count, _, _, _, _, addresses @ ..] = advertisement else { return false };
    let lists =
        |vip: &[u8]| addresses.chunks_exact(vip.len()).take(usize::from(*count)).any(|addr| addr == vip);
    let is_listed = match vip {
        IpAddr::V4(vip) => lists(&vip.octets()),
        IpAddr::V6(vip) => lists(&vip.octets()),
    };
    let is_excluded =
        instances.iter().any(|own| own.excludes_vip && (own.vrid, own.family) == (*vrid, family));
    is_listed && family == Family::of(vip) || is_excluded
}

#[cfg(test)]
mod tests {
    use Family::{Inet, Inet6};

    use super::*;
    use crate::cluster::role::tests::config;
    use crate::probe::instances;

    #[test]
    fn advertisement_must_match_the_vip() {
        let [vip, other, six] = ["10.0.0.100", "10.0.0.101", "fd00::100"].map(|vip| vip.parse().unwrap());
        let of = |vrid, count, rest: &[u8]| [&[0x31, vrid, 100, count, 0, 100, 0, 0], rest].concat();
        let four = of(52, 1, &[10, 0, 0, 101, 10, 0, 0, 100]);
        assert!(advertises_vip(&four, Inet, other, &[]));
        assert!(!advertises_vip(&four, Inet, vip, &[]), "what follows the addresses is a password");
        assert!(
            !advertises_vip(&four[..9], Inet, other, &[]) && !advertises_vip(&[], Inet, other, &[]),
            "cut"
        );
        assert!(advertises_vip(
            &of(52, 1, &Ipv6Addr::new(0xfd00, 0, 0, 0, 0, 0, 0, 0x100).octets()),
            Inet6,
            six,
            &[]
        ));

        let file = config(
            "vrrp_instance V {
                 interface ens192\n virtual_router_id 52\n virtual_ipaddress {\n 10.0.0.101\n }
                 virtual_ipaddress_excluded {\n 10.0.0.100\n fd00::100\n }
             }",
        );
        for vip in [vip, six] {
            let unlisted = instances::holding(&file, vip);
            assert!(advertises_vip(&four, Inet, vip, &unlisted), "{vip}");
            assert!(!advertises_vip(&four, Inet6, vip, &unlisted), "the same VRID in another family");
            assert!(!advertises_vip(&of(51, 0, &[]), Inet, vip, &unlisted));
        }
    }
}

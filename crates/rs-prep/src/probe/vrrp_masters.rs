//! Listens for VRRP advertisements to identify real servers that are also the VIP's master.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::path::Path;
use std::time::Duration;

use anyhow::Result;
use lvs_core::addr::{Family, Mac};
use lvs_core::conf::Config;
use lvs_core::runtime::config as conf;
use lvs_core::sys::clock;
use lvs_core::sys::ethernet::ParsedFrame;
use lvs_core::sys::poll::{Interest, Poll};
use lvs_core::sys::socket::raw::RawIp;

use crate::cluster::config_file;
use crate::host::HostState;
use crate::probe::packet_socket::PacketSocket;
use crate::probe::survey::Survey;

/// The IP protocol of VRRP (RFC 9568 section 5.1.1.4).
const VRRP: u8 = 112;
/// Time to wait for advertisements: about the master down interval for advertisements sent once a second.
pub(super) const TIMEOUT: Duration = Duration::from_millis(3500);
const MIN_TIMEOUT: Duration = Duration::from_millis(1500);
/// Large enough for an advertisement with 255 IPv6 addresses.
pub(super) const MAX_ADVERT_BYTES: usize = 4096;
/// Time to wait for the MAC address of an advertisement's sender.
pub(super) const RESOLVE_TIMEOUT: Duration = Duration::from_millis(300);

/// If a real server answered for the VIP, listens for advertisements and records the masters in `survey`. `file`
/// overrides the default keepalived.conf.
pub(super) fn find(
    wire: &mut PacketSocket,
    host: &HostState,
    survey: &mut Survey,
    file: Option<&Path>,
    timeout: Duration,
) -> Result<()> {
    // If this host has the VIP without VRRP, no VRRP master is expected.
    if !survey.has_possible_leak() || survey.held_here && host.director_daemons.is_empty() {
        return Ok(());
    }
    let unlisted = unlisted_routers(file, survey.vip);
    let own = Family::of(survey.vip);
    let mut sockets = vec![(own, listen(&wire.device, wire.link(), own)?)];
    // A virtual router of the other family may hold the VIP. It is ignored if this host lacks that family.
    if let Some((_, other)) = unlisted.iter().find(|(_, family)| *family != own) {
        sockets.extend(listen(&wire.device, wire.link(), *other).ok().map(|socket| (*other, socket)));
    }
    let mut poll = Poll::new()?;
    for (_, socket) in &sockets {
        poll.add(socket, 0, Interest::Read)?;
    }
    let (mut events, mut buffer, mut senders) = (Vec::new(), [0; MAX_ADVERT_BYTES], Vec::new());
    // If this host holds the VIP, another answer is an error either way, so a short `--timeout` may cut the wait.
    let wait = if survey.held_here { timeout.mul_f32(3.5).clamp(MIN_TIMEOUT, TIMEOUT) } else { TIMEOUT };
    let until = clock::now() + wait;
    while clock::now() < until && survey.has_possible_leak() {
        poll.wait(Some(until), &mut events)?;
        for (family, socket) in &mut sockets {
            while let Some(advertisement) = socket.receive(&mut buffer)? {
                let is_for_vip =
                    advertises_vip(&buffer[advertisement.payload], *family, survey.vip, &unlisted);
                if is_for_vip && !senders.contains(&advertisement.src) {
                    senders.push(advertisement.src);
                    survey.masters.extend(mac_of(wire, advertisement.src, &survey.answers)?);
                }
            }
        }
    }
    Ok(())
}

/// Opens a socket that receives the multicast advertisements of `family`.
pub(super) fn listen(device: &str, link: u32, family: Family) -> io::Result<RawIp> {
    let group: IpAddr = match family {
        Family::Inet => Ipv4Addr::new(224, 0, 0, 18).into(),
        Family::Inet6 => Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 0x12).into(),
    };
    let socket = RawIp::open(family, VRRP, device, link)?;
    socket.join(group)?;
    Ok(socket)
}

/// Returns the virtual routers that hold `vip` without advertising it, according to `file` or the default keepalived.conf.
pub(super) fn unlisted_routers(file: Option<&Path>, vip: IpAddr) -> Vec<(u8, Family)> {
    let config = config_file::read(file.unwrap_or(Path::new(conf::DEFAULT_PATH)), |_| {});
    config.map(|config| routers_with_excluded_vip(&config, vip)).unwrap_or_default()
}

/// Returns the VRID and family of each instance that lists `vip` in `virtual_ipaddress_excluded`.
fn routers_with_excluded_vip(config: &Config, vip: IpAddr) -> Vec<(u8, Family)> {
    let excludes = config.instances.iter().filter(|i| i.excluded.iter().any(|held| held.prefix.addr == vip));
    excludes.map(|instance| (*instance.vrid, *instance.family)).collect()
}

/// Returns true if a VRRPv2 or VRRPv3 advertisement lists `vip`, or has a VRID and family in `unlisted`. Those are the
/// virtual routers that hold `vip` without advertising it (`virtual_ipaddress_excluded`).
pub(super) fn advertises_vip(
    advertisement: &[u8],
    family: Family,
    vip: IpAddr,
    unlisted: &[(u8, Family)],
) -> bool {
    let [_, number, _, count, _, _, _, _, addresses @ ..] = advertisement else { return false };
    let lists =
        |vip: &[u8]| addresses.chunks_exact(vip.len()).take(usize::from(*count)).any(|addr| addr == vip);
    let is_listed = match vip {
        IpAddr::V4(vip) => lists(&vip.octets()),
        IpAddr::V6(vip) => lists(&vip.octets()),
    };
    is_listed && family == Family::of(vip) || unlisted.contains(&(*number, family))
}

/// Resolves `sender` and returns its MAC address if that is in `answers`.
fn mac_of(wire: &mut PacketSocket, sender: IpAddr, answers: &[Mac]) -> Result<Option<Mac>> {
    let mut found = None;
    wire.query(sender)?;
    wire.listen(clock::now() + RESOLVE_TIMEOUT, |_, packet| {
        if let ParsedFrame::Claim { addr, mac, answer: true } = packet {
            found = Some(mac).filter(|mac| addr == sender && answers.contains(mac));
        }
        Ok(found.is_some())
    })?;
    Ok(found)
}

#[cfg(test)]
mod tests {
    use Family::{Inet, Inet6};

    use super::*;
    use crate::cluster::role::tests::config;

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
            let unlisted = routers_with_excluded_vip(&file, vip);
            assert!(advertises_vip(&four, Inet, vip, &unlisted), "{vip}");
            assert!(!advertises_vip(&four, Inet6, vip, &unlisted), "the same VRID in another family");
            assert!(!advertises_vip(&of(51, 0, &[]), Inet, vip, &unlisted));
        }
    }
}

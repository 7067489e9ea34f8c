//! Finds the VRID under which each host that answers for the VIP advertises it, for `probe --dad`.

use std::net::IpAddr;
use std::path::Path;

use anyhow::{Context, Result};
use lvs_core::addr::{Family, Mac};
use lvs_core::sys::clock;
use lvs_core::sys::ethernet::ParsedFrame;
use lvs_core::sys::poll::{Interest, Poll};
use lvs_core::sys::socket::raw::RawIp;
use lvs_core::time::Time;

use super::vrrp_masters::{
    MAX_ADVERT_BYTES, RESOLVE_TIMEOUT, TIMEOUT, advertises_vip, listen, unlisted_routers,
};
use crate::host::HostState;
use crate::probe::packet_socket::PacketSocket;
use crate::probe::survey::Survey;

/// Limits each read of a socket, so that a flood cannot delay the deadline.
const MAX_ADVERTS_PER_READ: usize = 1024;

/// The sender and VRID of an advertisement for the VIP.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Advert {
    sender: IpAddr,
    vrid: u8,
}

/// Receives VRRP advertisements for [`TIMEOUT`] from the moment it is opened.
pub(super) struct AdvertListener {
    sockets: Vec<(Family, RawIp)>,
    poll: Poll,
    unlisted: Vec<(u8, Family)>,
    until: Time,
}

impl AdvertListener {
    /// Starts to receive advertisements. `file` overrides the default keepalived.conf.
    pub(super) fn open(
        wire: &PacketSocket,
        host: &HostState,
        vip: IpAddr,
        file: Option<&Path>,
    ) -> Result<Self> {
        let (own, unlisted) = (Family::of(vip), unlisted_routers(file, vip));
        let socket = listen(&wire.device, wire.link(), own)
            .with_context(|| format!("{}: cannot listen for VRRP advertisements", wire.device))?;
        let mut sockets = vec![(own, socket)];
        // A virtual router of the other family may hold the VIP. It is ignored if this host lacks that family.
        if let Some((_, other)) = unlisted.iter().find(|(_, family)| *family != own) {
            sockets.extend(listen(&wire.device, wire.link(), *other).ok().map(|socket| (*other, socket)));
        }
        // On a backup, the kernel delivers advertisements from a virtual MAC only to the macvlan with the same address.
        for nic in host.nics.iter().filter(|nic| nic.up && nic.mac.is_virtual_router()) {
            let family = if nic.mac.0[4] == 1 { Family::Inet } else { Family::Inet6 };
            sockets.extend(listen(&nic.name, nic.index, family).ok().map(|socket| (family, socket)));
        }
        let poll = Poll::new()?;
        for (_, socket) in &sockets {
            poll.add(socket, 0, Interest::Read)?;
        }
        Ok(Self { sockets, poll, unlisted, until: clock::now() + TIMEOUT })
    }

    /// Records the masters among the responders and their VRIDs. Returns when each responder has one, or at the deadline.
    pub(super) fn identify_owners(&mut self, wire: &mut PacketSocket, survey: &mut Survey) -> Result<()> {
        let mut events = Vec::new();
        while !is_complete(survey) {
            let adverts = self.receive(survey.vip)?;
            record_virtual_macs(survey, &adverts);
            if !adverts.is_empty() && !is_complete(survey) {
                resolve_senders(wire, survey, &adverts)?;
            }
            if is_complete(survey) || clock::now() >= self.until {
                break;
            }
            self.poll.wait(Some(self.until), &mut events)?;
        }
        Ok(())
    }

    /// Returns the distinct advertisements for `vip` that have arrived.
    fn receive(&mut self, vip: IpAddr) -> Result<Vec<Advert>> {
        let (mut buffer, mut adverts) = ([0; MAX_ADVERT_BYTES], Vec::new());
        for (family, socket) in &mut self.sockets {
            for _ in 0..MAX_ADVERTS_PER_READ {
                let Some(packet) = socket.receive(&mut buffer)? else { break };
                let payload = &buffer[packet.payload];
                let [_, vrid, ..] = *payload else { continue };
                let advert = Advert { sender: packet.src, vrid };
                if advertises_vip(payload, *family, vip, &self.unlisted) && !adverts.contains(&advert) {
                    adverts.push(advert);
                }
            }
        }
        Ok(adverts)
    }
}

fn is_complete(survey: &Survey) -> bool {
    survey.answers.iter().all(|mac| survey.vrid_of(*mac).is_some())
}

/// Records that the host of `mac` is the master of `vrid`, if `mac` answered for the VIP.
fn record(survey: &mut Survey, mac: Mac, vrid: u8) {
    if survey.answers.contains(&mac) && survey.vrid_of(mac).is_none() {
        survey.masters.push(mac);
        survey.vrids.push((mac, vrid));
    }
}

/// Matches virtual MAC addresses by the VRID in them (RFC 9568 section 7.3), because the sender's address may resolve to
/// the underlying interface.
fn record_virtual_macs(survey: &mut Survey, adverts: &[Advert]) {
    for advert in adverts {
        let family = if advert.sender.is_ipv4() { 1 } else { 2 };
        record(survey, Mac([0, 0, 0x5e, 0, family, advert.vrid]), advert.vrid);
    }
}

/// Matches the other responders by resolving the senders of the advertisements.
fn resolve_senders(wire: &mut PacketSocket, survey: &mut Survey, adverts: &[Advert]) -> Result<()> {
    for advert in adverts {
        wire.query(advert.sender)?;
    }
    wire.listen(clock::now() + RESOLVE_TIMEOUT, |_, packet| {
        let ParsedFrame::Claim { addr, mac, answer: true } = packet else { return Ok(false) };
        if let Some(advert) = adverts.iter().find(|advert| advert.sender == addr) {
            record(survey, mac, advert.vrid);
        }
        Ok(is_complete(survey))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::probe::findings::tests::{mac, survey};

    #[test]
    fn virtual_mac_must_match_vrid_and_family() {
        let answers = vec![
            Mac([0, 0, 0x5e, 0, 1, 51]),
            Mac([0, 0, 0x5e, 0, 2, 51]),
            Mac([0, 0, 0x5e, 0, 1, 52]),
            mac(51),
        ];
        let mut survey = Survey { answers: answers.clone(), ..survey() };
        record_virtual_macs(&mut survey, &[Advert { sender: "192.168.15.101".parse().unwrap(), vrid: 51 }]);
        assert_eq!(survey.vrids, [(answers[0], 51)]);
        assert!(!is_complete(&survey));
    }
}

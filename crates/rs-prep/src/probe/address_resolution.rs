//! Resolves the VIP and the real servers with ARP or neighbour discovery, and records every host that responds.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use anyhow::{Result, ensure};
use lvs_core::addr::{Family, Mac};
use lvs_core::ipvs::table::Table;
use lvs_core::sys::clock;
use lvs_core::sys::ethernet::{self, ParsedFrame};
use lvs_core::sys::rtnl::Rtnl;

use crate::host::{Address, HostState};
use crate::probe::packet_socket::PacketSocket;
use crate::probe::survey::Survey;
use crate::probe::syn_direct_routing::source;
use crate::probe::timing::{BATCH_INTERVAL, BATCH_SIZE, Timing};

impl Survey {
    /// Creates the probe results for `vip`, with only local information so far. `table` is this host's IPVS table.
    pub(crate) fn of(vip: IpAddr, wire: &PacketSocket, host: &HostState, table: &Table) -> Result<Self> {
        let served = table.services.keys().filter_map(|key| Some(key.vip()?.addr)).collect();
        Ok(Self { known: neighbours(vip)?, ..Self::new(vip, &wire.device, host, served) })
    }

    pub(super) fn new(vip: IpAddr, device: &str, host: &HostState, mut served: Vec<IpAddr>) -> Self {
        served.sort();
        Self {
            vip,
            device: device.to_owned(),
            vip_device: device.to_owned(),
            dad: false,
            tests_announcements: false,
            held_here: host.answers_for(vip),
            active_active: is_active_active(host, vip, &served),
            served,
            answers: Vec::new(),
            announcers: Vec::new(),
            masters: Vec::new(),
            adverts: Vec::new(),
            servers: Vec::new(),
            known: Vec::new(),
        }
    }
}

/// Returns true for an active-active director, which has the VIP on a dummy for a routing daemon and runs no VRRP.
fn is_active_active(host: &HostState, vip: IpAddr, served: &[IpAddr]) -> bool {
    let on_dummy = |held: &Address| host.lacks_arp(&held.device) && !host.is_loopback(&held.device);
    host.director_daemons.is_empty() && host.addresses_of(vip).any(on_dummy) && served.contains(&vip)
}

/// Returns the entries of the kernel's neighbour table for the family of `addr`.
fn neighbours(addr: IpAddr) -> Result<Vec<(Mac, IpAddr)>> {
    let neighbours = Rtnl::open()?.neighbours(Family::of(addr))?;
    Ok(neighbours.into_iter().map(|neighbour| (neighbour.mac, neighbour.addr)).collect())
}

/// Resolves the VIPs and each real server. Waits for the whole timeout, because a leaking host may respond late.
pub(crate) fn resolve(
    wire: &mut PacketSocket,
    host: &HostState,
    surveys: &mut [Survey],
    timing: Timing,
) -> Result<()> {
    let rips = surveys.iter().flat_map(|survey| &survey.servers).map(|server| server.rip).collect();
    let mut claims = Claims::default();
    for wait in timing.waits() {
        claims.query_unresolved(wire, host, &rips, timing)?;
        for batch in surveys.chunks(BATCH_SIZE) {
            ensure!(!timing.has_expired(), "there was no time left to resolve the VIPs");
            for survey in batch {
                query_vip(wire, host, survey)?;
            }
            claims.listen(wire, host, BATCH_INTERVAL)?;
        }
        claims.listen(wire, host, wait)?;
    }
    for survey in surveys {
        claims.add_to(survey);
    }
    Ok(())
}

/// Returns the MAC address of each next hop that has one, as soon as all have answered.
pub(super) fn resolve_next_hops(
    wire: &mut PacketSocket,
    host: &HostState,
    hops: &BTreeSet<IpAddr>,
    timing: Timing,
) -> Result<BTreeMap<IpAddr, Mac>> {
    let mut claims = Claims::default();
    for wait in timing.waits() {
        claims.query_unresolved(wire, host, hops, timing)?;
        if claims.has_resolved(hops) {
            break;
        }
        wire.listen(clock::now() + wait, |_, packet| {
            claims.record(host, packet);
            Ok(matches!(packet, ParsedFrame::Claim { .. }) && claims.has_resolved(hops))
        })?;
    }
    let mut macs = BTreeMap::new();
    // Overlay networks such as flannel have static entries for next hops that do not answer ARP.
    for family in hops.iter().map(|hop| Family::of(*hop)).collect::<BTreeSet<_>>() {
        macs.extend(Rtnl::open()?.neighbours(family)?.into_iter().map(|known| (known.addr, known.mac)));
    }
    macs.extend(claims.answers.iter().filter_map(|(addr, answers)| Some((*addr, *answers.first()?))));
    Ok(macs)
}

fn query_vip(wire: &PacketSocket, host: &HostState, survey: &Survey) -> Result<()> {
    if survey.vip.is_ipv6() {
        wire.query(survey.vip)
    } else if survey.dad {
        wire.send(&ethernet::address_probe(wire.mac, survey.vip))
    } else {
        wire.send(&vip_request(wire.mac, host, survey))
    }
}

/// Builds the ARP request for the VIP, with a sender address if a suitable one exists, because proxy ARP and `arp_filter`
/// ignore ARP probes.
fn vip_request(own: Mac, host: &HostState, survey: &Survey) -> Vec<u8> {
    match source(host, survey, survey.vip) {
        Some(from) if !survey.served.contains(&from) => ethernet::request(own, from, survey.vip),
        _ => ethernet::address_probe(own, survey.vip),
    }
}

/// The MAC addresses that other hosts have given for each IP address, in order of arrival.
#[derive(Default)]
pub(super) struct Claims {
    answers: BTreeMap<IpAddr, Vec<Mac>>,
    /// The senders of ARP requests and of gratuitous ARP.
    senders: BTreeMap<IpAddr, Vec<Mac>>,
}

impl Claims {
    pub(super) fn record(&mut self, host: &HostState, packet: ParsedFrame) {
        let ParsedFrame::Claim { addr, mac, answer } = packet else { return };
        if !host.is_own(mac) {
            let claims = if answer { &mut self.answers } else { &mut self.senders };
            add_new(claims.entry(addr).or_default(), [&mac]);
        }
    }

    /// Enters the claims for the survey's VIP and servers.
    pub(super) fn add_to(&self, survey: &mut Survey) {
        let answers = |addr: IpAddr| self.answers.get(&addr).into_iter().flatten();
        let senders = |addr: IpAddr| self.senders.get(&addr).into_iter().flatten();
        add_new(&mut survey.answers, answers(survey.vip));
        add_new(&mut survey.announcers, senders(survey.vip));
        for server in survey.servers.iter_mut().filter(|server| server.rip != survey.vip) {
            add_new(&mut server.macs, answers(server.rip).chain(senders(server.rip)));
        }
    }

    fn has_resolved(&self, targets: &BTreeSet<IpAddr>) -> bool {
        targets.iter().all(|target| self.answers.contains_key(target))
    }

    fn query_unresolved(
        &mut self,
        wire: &mut PacketSocket,
        host: &HostState,
        targets: &BTreeSet<IpAddr>,
        timing: Timing,
    ) -> Result<()> {
        let unresolved: Vec<_> = targets.iter().filter(|target| !self.answers.contains_key(target)).collect();
        for batch in unresolved.chunks(BATCH_SIZE) {
            ensure!(!timing.has_expired(), "there was no time left to resolve the servers");
            for target in batch {
                wire.query(**target)?;
            }
            self.listen(wire, host, BATCH_INTERVAL)?;
        }
        Ok(())
    }

    fn listen(&mut self, wire: &mut PacketSocket, host: &HostState, wait: Duration) -> Result<()> {
        wire.listen(clock::now() + wait, |_, packet| {
            self.record(host, packet);
            Ok(false)
        })
    }
}

fn add_new<'a>(list: &mut Vec<Mac>, macs: impl IntoIterator<Item = &'a Mac>) {
    for mac in macs {
        if !list.contains(mac) {
            list.push(*mac);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::testing::held;
    use crate::probe::findings::tests::{mac, survey};

    #[test]
    fn vip_request_never_uses_a_vip_as_sender() {
        let sender = |own: &str| {
            let host = HostState { addresses: vec![held(own, "ens192", "")], ..HostState::default() };
            let survey = Survey { served: vec!["192.168.15.112".parse().unwrap()], ..survey() };
            vip_request(mac(100), &host, &survey)[28..32].to_vec()
        };
        assert_eq!(sender("192.168.15.100/21"), [192, 168, 15, 100]);
        for vip in ["192.168.15.111/32", "192.168.15.112/32"] {
            assert_eq!(sender(vip), [0; 4], "the request must not announce {vip}");
        }
    }
}

//! Resolves the VIP and the real servers with ARP or neighbour discovery, and records every host that responds.

use std::net::IpAddr;
use std::time::Duration;

use anyhow::Result;
use lvs_core::addr::{Family, Mac};
use lvs_core::ipvs::table::Table;
use lvs_core::sys::clock;
use lvs_core::sys::ethernet::{self, ParsedFrame};
use lvs_core::sys::rtnl::Rtnl;
use lvs_core::time::Time;

use crate::host::{Address, HostState};
use crate::probe::packet_socket::{BATCH_INTERVAL, PacketSocket, RESEND_AFTER};
use crate::probe::survey::Survey;
use crate::probe::syn_direct_routing::source;

impl Survey {
    /// Creates the probe results for `vip`, with only local information so far. `table` is this host's IPVS table.
    pub(crate) fn of(vip: IpAddr, wire: &PacketSocket, host: &HostState, table: &Table) -> Result<Self> {
        let (device, known) = (wire.device.clone(), neighbours(vip)?);
        let held_here = host.answers_for(vip);
        let served: Vec<_> = table.services.keys().filter_map(|key| Some(key.vip()?.addr)).collect();
        let active_active = is_active_active(host, vip, &served);
        let (answers, announcers, masters, servers) = (vec![], vec![], vec![], vec![]);
        Ok(Self {
            vip,
            device,
            dad: false,
            held_here,
            active_active,
            served,
            answers,
            announcers,
            masters,
            vrids: Vec::new(),
            servers,
            known,
        })
    }
}

/// Returns true for an active-active director, which has the VIP on a dummy for a routing daemon and runs no VRRP.
fn is_active_active(host: &HostState, vip: IpAddr, served: &[IpAddr]) -> bool {
    let on_dummy = |held: &Address| host.lacks_arp(&held.device) && !host.is_loopback(&held.device);
    host.director_daemons.is_empty() && host.addresses_of(vip).any(on_dummy) && served.contains(&vip)
}

/// Returns the entries of the kernel's neighbour table for the family of `addr`.
pub(super) fn neighbours(addr: IpAddr) -> Result<Vec<(Mac, IpAddr)>> {
    let neighbours = Rtnl::open()?.neighbours(Family::of(addr))?;
    Ok(neighbours.into_iter().map(|neighbour| (neighbour.mac, neighbour.addr)).collect())
}

/// Resolves the VIP and each real server. Waits for the whole timeout, because a leaking host may respond late.
pub(crate) fn resolve(
    wire: &mut PacketSocket,
    host: &HostState,
    survey: &mut Survey,
    timeout: Duration,
) -> Result<()> {
    let start = clock::now();
    let deadlines = RESEND_AFTER.iter().filter(|after| **after < timeout).map(|after| start + *after);
    for until in deadlines.chain([start + timeout]) {
        let unresolved =
            survey.servers.iter().filter(|server| server.macs.is_empty()).map(|server| server.rip);
        for (index, target) in unresolved.collect::<Vec<_>>().into_iter().enumerate() {
            wire.query(target)?;
            if (index + 1) % survey.batch_size() == 0 {
                record_claims(wire, host, survey, clock::now() + BATCH_INTERVAL)?;
            }
        }
        if survey.dad {
            wire.send(&ethernet::address_probe(wire.mac, survey.vip))?;
        } else if survey.vip.is_ipv4() {
            wire.send(&vip_request(wire.mac, host, survey))?;
        } else {
            wire.query(survey.vip)?;
        }
        record_claims(wire, host, survey, until)?;
    }
    Ok(())
}

fn record_claims(wire: &mut PacketSocket, host: &HostState, survey: &mut Survey, until: Time) -> Result<()> {
    wire.listen(until, |_, packet| {
        record_claim(host, survey, packet);
        Ok(false)
    })
}

/// Builds the ARP request for the VIP, with a sender address if a suitable one exists, because proxy ARP and `arp_filter`
/// ignore ARP probes.
fn vip_request(own: Mac, host: &HostState, survey: &Survey) -> Vec<u8> {
    match source(host, survey, survey.vip) {
        Some(from) if !survey.served.contains(&from) => ethernet::request(own, from, survey.vip),
        _ => ethernet::address_probe(own, survey.vip),
    }
}

pub(super) fn record_claim(host: &HostState, survey: &mut Survey, packet: ParsedFrame) {
    let ParsedFrame::Claim { addr, mac, answer } = packet else { return };
    if host.is_own(mac) {
        return;
    }
    let list = match (addr == survey.vip, answer) {
        (true, true) => Some(&mut survey.answers),
        (true, false) => Some(&mut survey.announcers),
        _ => survey.servers.iter_mut().find(|server| server.rip == addr).map(|server| &mut server.macs),
    };
    if let Some(list) = list.filter(|list| !list.contains(&mac)) {
        list.push(mac);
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

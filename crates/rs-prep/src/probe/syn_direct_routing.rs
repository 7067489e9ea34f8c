//! Tests the ports of DR servers with SYNs to the VIP and to each server's own address.

use std::net::IpAddr;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use lvs_core::addr::{Endpoint, Mac};
use lvs_core::sys::clock;
use lvs_core::sys::ethernet::channel::PORTS;
use lvs_core::sys::ethernet::{self, ParsedFrame, Path};
use lvs_core::sys::rtnl::{Flow, Rtnl};
use lvs_core::time::Time;
use lvs_protocol::rs_prep::{PortResult, PortState};

use crate::host::HostState;
use crate::probe::address_resolution::record_claim;
use crate::probe::packet_socket::{BATCH_INTERVAL, PacketSocket, RESEND_AFTER};
use crate::probe::survey::{Server, Survey};
use crate::probe::syn_nat_tunnel::{UNUSED_PORT, distant_client};
use crate::probe::targets::ProbeTarget;

/// How long to wait for replies that, on most networks, go to the router instead.
const REPLY_PATH_TIMEOUT: Duration = Duration::from_millis(100);

/// A SYN probe and its response.
struct SynProbe {
    server: usize,
    path: Path,
    answer: Option<(PortState, Mac)>,
}

pub(super) fn test_ports(
    wire: &mut PacketSocket,
    host: &HostState,
    survey: &mut Survey,
    services: &[ProbeTarget],
    timeout: Duration,
) -> Result<()> {
    let mut probes = probes(wire.mac, host, survey, services)?;
    exchange(wire, host, survey, &mut probes, timeout)?;
    record(survey, &probes);
    Ok(())
}

/// Tests whether the servers have the VIP where the port tests cannot tell: for UDP and other services without such a
/// test, and where a firewall may drop the service's port. A host that has an address refuses a SYN to an unused port.
pub(super) fn test_vip_presence(
    wire: &mut PacketSocket,
    host: &HostState,
    survey: &mut Survey,
    timeout: Duration,
) -> Result<()> {
    let is_filtered = |tested: &PortResult| (tested.rip, tested.vip) == (PortState::Open, PortState::Silent);
    let in_doubt = survey.selected().filter(|server| {
        (server.ports.is_empty() || server.ports.iter().any(is_filtered))
            && !is_master(survey, server)
            && source(host, survey, server.rip).is_some()
    });
    let targets: Vec<_> =
        in_doubt.map(|server| ProbeTarget { rip: server.rip, port: Some(UNUSED_PORT) }).collect();
    let mut probes = probes(wire.mac, host, survey, &targets)?;
    exchange(wire, host, survey, &mut probes, timeout)?;
    for pair in probes.chunks_exact(2) {
        let [vip, rip] = pair else { continue };
        survey.servers[vip.server].has_vip = vip.answer.or(rip.answer).map(|_| vip.answer.is_some());
    }
    Ok(())
}

/// Finds the servers whose replies to distant clients come back to this director, if its kernel would drop them
/// because their source, the VIP, is a local address.
pub(super) fn test_reply_path(
    wire: &mut PacketSocket,
    host: &HostState,
    survey: &mut Survey,
    timeout: Duration,
) -> Result<()> {
    let Some(client) = distant_client(host, survey.vip).filter(|_| survey.held_here) else { return Ok(()) };
    let probe = |((server, found), number): ((usize, &Server), u16)| {
        let port = found.ports.iter().find(|tested| tested.vip == PortState::Open).map(|tested| tested.port);
        let port = port.or((found.has_vip == Some(true)).then_some(UNUSED_PORT))?;
        let (from, to) = (Endpoint::new(client, number), Endpoint::new(survey.vip, port));
        Some(SynProbe {
            server,
            path: Path { own: wire.mac, mac: *found.macs.first()?, from, to },
            answer: None,
        })
    };
    let mut probes: Vec<_> =
        survey.servers.iter().enumerate().zip(source_ports()).filter_map(probe).collect();
    let sequence = exchange(wire, host, survey, &mut probes, timeout.min(REPLY_PATH_TIMEOUT))?;
    let (returned, passed): (Vec<_>, Vec<_>) = probes.iter().partition(|probe| probe.answer.is_some());
    for probe in passed {
        // Without this, the server would retransmit its SYN-ACK to the router.
        wire.send(&ethernet::rst(&probe.path, sequence.wrapping_add(1)))?;
    }
    if !returned.is_empty() {
        let reply = Flow { to: client, from: Some(survey.vip), on: Some(wire.link()) };
        // A director without a default route may still have routes to its clients.
        let mut rtnl = Rtnl::open()?;
        let is_dropped = rtnl.route_to(client).is_ok() && rtnl.lookup_route(&reply).is_err();
        returned.iter().for_each(|probe| survey.servers[probe.server].loses_replies = is_dropped);
    }
    Ok(())
}

/// Sends the SYNs until each has a response or `timeout` passes. Returns their sequence number.
fn exchange(
    wire: &mut PacketSocket,
    host: &HostState,
    survey: &mut Survey,
    probes: &mut [SynProbe],
    timeout: Duration,
) -> Result<u32> {
    let start = clock::now();
    let sequence = start.as_nanos() as u32;
    let deadlines = RESEND_AFTER.iter().filter(|after| **after < timeout).map(|after| start + *after);
    for until in deadlines.chain([start + timeout]) {
        let open: Vec<_> =
            probes.iter().filter(|probe| probe.answer.is_none()).map(|probe| probe.path).collect();
        if open.is_empty() {
            break;
        }
        for (index, path) in open.iter().enumerate() {
            if index > 0 && index % survey.batch_size() == 0 {
                receive(wire, host, survey, probes, clock::now() + BATCH_INTERVAL)?;
            }
            wire.send(&ethernet::syn(path, sequence))?;
        }
        receive(wire, host, survey, probes, until)?;
    }
    Ok(sequence)
}

/// Records responses until each probe has one or the deadline passes.
fn receive(
    wire: &mut PacketSocket,
    host: &HostState,
    survey: &mut Survey,
    probes: &mut [SynProbe],
    until: Time,
) -> Result<()> {
    wire.listen(until, |wire, packet| {
        // The real server may send an ARP request before it replies, which reveals whether it uses the VIP as the sender.
        record_claim(host, survey, packet);
        handle_response(wire, probes, packet, survey)?;
        Ok(probes.iter().all(|probe| probe.answer.is_some()))
    })
}

/// Returns the source ports in an order that varies between runs, because a server may still have a half-open
/// connection from the last one.
fn source_ports() -> impl Iterator<Item = u16> {
    let start = clock::now().as_nanos() / 1000 % PORTS.len() as u64;
    PORTS.cycle().skip(start as usize).take(PORTS.len())
}

/// Builds two probes per target: one to the VIP, followed by one to the real server's own address.
fn probes(own: Mac, host: &HostState, survey: &Survey, services: &[ProbeTarget]) -> Result<Vec<SynProbe>> {
    let mut probes = Vec::new();
    let mut numbers = source_ports();
    for service in services {
        let Some(port) = service.port else { continue };
        let found = survey.servers.iter().enumerate().find(|(_, server)| server.rip == service.rip);
        let Some((server, mac)) = found.and_then(|(i, server)| Some((i, *server.macs.first()?))) else {
            continue;
        };
        let source = source(host, survey, service.rip).with_context(|| {
            format!("{}: no local address from which to probe {}", survey.device, service.rip)
        })?;
        for addr in [survey.vip, service.rip] {
            let Some(number) = numbers.next() else {
                bail!("too many real servers for one probe: name some with --real-server");
            };
            let path = Path { own, mac, from: Endpoint::new(source, number), to: Endpoint::new(addr, port) };
            probes.push(SynProbe { server, path, answer: None });
        }
    }
    Ok(probes)
}

/// Selects a source address on the interface, preferably in the subnet of `rip`. The probed VIP is never used, and
/// other VIPs only as a last resort, because a real server that has the address would reply to itself.
pub(super) fn source(host: &HostState, survey: &Survey, rip: IpAddr) -> Option<IpAddr> {
    let own = host.addresses.iter().filter(|held| {
        held.device == survey.device
            && held.prefix.addr != survey.vip
            && held.prefix.addr.is_ipv4() == rip.is_ipv4()
    });
    let found =
        own.map(|held| held.prefix).min_by_key(|own| (survey.served.contains(&own.addr), !own.contains(rip)));
    found.map(|prefix| prefix.addr)
}

fn handle_response(
    wire: &PacketSocket,
    probes: &mut [SynProbe],
    packet: ParsedFrame,
    survey: &Survey,
) -> Result<()> {
    let ParsedFrame::Tcp { from, port, open, reset, ack, mac } = packet else { return Ok(()) };
    let Some(probe) = probes.iter_mut().find(|probe| probe.path.from.port == port && probe.path.to == from)
    else {
        return Ok(());
    };
    if is_from_other_host(survey, &survey.servers[probe.server], from.addr, mac) {
        return Ok(());
    }
    // A bare ACK means that an old connection from this port still exists. Reset it, so that the next SYN works.
    if !reset {
        wire.send(&ethernet::rst(&probe.path, ack))?;
    }
    if open || reset {
        probe.answer.get_or_insert((if open { PortState::Open } else { PortState::Closed }, mac));
    }
    Ok(())
}

/// Returns true if `server` forwarded the SYN to another host with the VIP, which responded. A VRRP master is exempt,
/// since it may forward. So is an unknown MAC address, which may be the server's second bond port or its gateway.
fn is_from_other_host(survey: &Survey, server: &Server, from: IpAddr, mac: Mac) -> bool {
    let has_vip =
        survey.answers.contains(&mac) || survey.servers.iter().any(|other| other.macs.contains(&mac));
    from == survey.vip && has_vip && !server.macs.contains(&mac) && !is_master(survey, server)
}

fn is_master(survey: &Survey, server: &Server) -> bool {
    server.macs.iter().any(|own| survey.masters.contains(own))
}

fn record(survey: &mut Survey, probes: &[SynProbe]) {
    for pair in probes.chunks_exact(2) {
        let [vip, rip] = pair else { continue };
        let tested = result(survey, &survey.servers[vip.server], vip.path.to.port, vip.answer, rip.answer);
        survey.servers[vip.server].ports.push(tested);
    }
}

/// Combines the responses from the VIP and from the server's own address into a result.
fn result(
    survey: &Survey,
    server: &Server,
    port: u16,
    vip: Option<(PortState, Mac)>,
    rip: Option<(PortState, Mac)>,
) -> PortResult {
    let state = |answer: Option<(PortState, Mac)>| answer.map_or(PortState::Silent, |(state, _)| state);
    let is_known = |mac: &Mac| server.macs.contains(mac) || rip.is_some_and(|(_, own)| own == *mac);
    let accepted = vip.filter(|(state, _)| *state == PortState::Open).map(|(_, mac)| mac);
    let unknown_mac = accepted.filter(|mac| !is_known(mac) && !is_master(survey, server));
    PortResult { port, vip: state(vip), rip: state(rip), unknown_mac }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::testing::held;
    use crate::probe::findings::tests::{mac, survey};

    /// The kernel lists the newest IPv6 address first.
    #[test]
    fn source_address_avoids_vips() {
        let from = |served: &[&str], own: &[&str]| {
            let addresses = own.iter().map(|own| held(own, "ens192", "")).collect();
            let host = HostState { addresses, ..HostState::default() };
            let served = served.iter().map(|vip| vip.parse().unwrap()).collect();
            let survey = Survey { vip: "fd00::111".parse().unwrap(), served, ..survey() };
            source(&host, &survey, "fd00::102".parse().unwrap()).map(|own| own.to_string())
        };
        let own = ["fd00::112/64", "fd00::111/64", "fd00::101/64", "fe80::1/64"];
        assert_eq!(from(&["fd00::111", "fd00::112"], &own).as_deref(), Some("fd00::101"));
        assert_eq!(
            from(&["fd00::112"], &own[..2]).as_deref(),
            Some("fd00::112"),
            "another VIP is the last resort"
        );
        assert_eq!(from(&[], &own[1..2]), None);
    }

    #[test]
    fn response_from_unknown_mac_is_accepted_but_flagged() {
        let survey = Survey { answers: vec![mac(100)], ..survey() };
        let server = &survey.servers[0];
        let dropped = |from, last| is_from_other_host(&survey, server, from, mac(last));
        assert_eq!([102, 9, 100, 103].map(|last| dropped(survey.vip, last)), [false, false, true, true]);
        assert_eq!([102, 9, 100, 103].map(|last| dropped(server.rip, last)), [false; 4]);
        let master = Survey { masters: vec![mac(102)], ..survey.clone() };
        assert!(!is_from_other_host(&master, server, survey.vip, mac(103)));

        // The MAC address could belong to an unlisted real server to which the director forwarded the SYN.
        let unknown_mac = |survey, vip, rip| {
            let open = |last| Some((PortState::Open, mac(last)));
            result(survey, server, 80, open(vip), open(rip)).unknown_mac
        };
        assert_eq!(unknown_mac(&survey, 9, 102), Some(mac(9)));
        assert_eq!(
            [unknown_mac(&survey, 102, 102), unknown_mac(&survey, 9, 9), unknown_mac(&master, 9, 102)],
            [None; 3]
        );
    }
}

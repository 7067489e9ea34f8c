//! Tests the ports of DR servers with SYNs to the VIP and to each server's own address.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use anyhow::{Context, Result};
use lvs_core::addr::{Endpoint, Mac};
use lvs_core::sys::rtnl::{Flow, Rtnl};
use lvs_protocol::rs_prep::{PortResult, PortState};

use crate::host::HostState;
use crate::probe::packet_socket::PacketSocket;
use crate::probe::survey::{Server, Survey};
use crate::probe::syn_exchange::{Prober, Response, Syn};
use crate::probe::syn_nat_tunnel::{UNUSED_PORT, distant_client};
use crate::probe::timing::Timing;

/// How long to wait for replies that, on most networks, go to the router instead.
const REPLY_PATH_TIMEOUT: Duration = Duration::from_millis(100);

/// A selected server whose MAC address is known.
#[derive(Clone, Copy)]
struct Subject {
    /// The index of its survey.
    survey: usize,
    /// Its index in that survey.
    server: usize,
    vip: IpAddr,
    rip: IpAddr,
    mac: Mac,
}

impl Subject {
    fn syn(self, from: IpAddr, port: u16) -> Syn {
        Syn { rip: self.rip, to: Endpoint::new(self.vip, port), from, mac: self.mac, is_tunneled: false }
    }

    fn server_in(self, surveys: &mut [Survey]) -> &mut Server {
        &mut surveys[self.survey].servers[self.server]
    }
}

fn subjects(surveys: &[Survey]) -> Vec<(Subject, &Survey, &Server)> {
    let mut found = Vec::new();
    for (i, survey) in surveys.iter().enumerate() {
        for (j, server) in survey.servers.iter().enumerate().filter(|(_, server)| server.selected) {
            let Some(&mac) = server.macs.first() else { continue };
            found.push((
                Subject { survey: i, server: j, vip: survey.vip, rip: server.rip, mac },
                survey,
                server,
            ));
        }
    }
    found
}

/// Tests the selected servers of all surveys together, and enters the results there.
pub(super) fn test(
    wire: &mut PacketSocket,
    host: &HostState,
    surveys: &mut [Survey],
    timing: Timing,
) -> Result<()> {
    let guarded = surveys.iter().filter(|survey| survey.held_here && !survey.has_other_director());
    let mut prober = Prober::new(wire, host, guarded.map(|survey| survey.vip).collect());
    prober.provokes_announcements = surveys.iter().all(|survey| survey.tests_announcements);
    test_ports(&mut prober, surveys, timing)?;
    test_vip_presence(&mut prober, surveys, timing)?;
    test_reply_path(&mut prober, surveys, timing)?;
    for survey in surveys {
        prober.claims.add_to(survey);
    }
    Ok(())
}

fn test_ports(prober: &mut Prober<'_>, surveys: &mut [Survey], timing: Timing) -> Result<()> {
    let mut probes = Vec::new();
    for (subject, survey, server) in subjects(surveys) {
        for port in &server.wanted_ports {
            let from = source(prober.host, survey, server.rip).with_context(|| {
                format!("{}: no local address from which to probe {}", survey.device, server.rip)
            })?;
            probes.push((subject, subject.syn(from, *port)));
        }
    }
    let responses = exchange(prober, surveys, at_vip_and_rip(&probes), timing)?;
    for (subject, syn) in probes {
        let (Some(vip), Some(rip)) = (responses.get(&syn), responses.get(&syn.at_rip())) else { continue };
        let survey = &surveys[subject.survey];
        let tested = result(survey, &survey.servers[subject.server], syn.to.port, *vip, *rip);
        subject.server_in(surveys).ports.push(tested);
    }
    Ok(())
}

/// Tests whether the servers have the VIP where the port tests cannot tell: for UDP and other services without such a
/// test, and where a firewall may drop the service's port. A host that has an address refuses a SYN to an unused port.
fn test_vip_presence(prober: &mut Prober<'_>, surveys: &mut [Survey], timing: Timing) -> Result<()> {
    let is_filtered = |tested: &PortResult| (tested.rip, tested.vip) == (PortState::Open, PortState::Silent);
    let mut probes = Vec::new();
    for (subject, survey, server) in subjects(surveys) {
        let is_in_doubt = server.wanted_ports.is_empty() || server.ports.iter().any(is_filtered);
        if is_in_doubt && !survey.is_master(server) {
            let Some(from) = source(prober.host, survey, server.rip) else { continue };
            probes.push((subject, subject.syn(from, UNUSED_PORT)));
        }
    }
    let responses = exchange(prober, surveys, at_vip_and_rip(&probes), timing)?;
    for (subject, syn) in probes {
        let (Some(vip), Some(rip)) = (responses.get(&syn), responses.get(&syn.at_rip())) else { continue };
        subject.server_in(surveys).has_vip = vip.or(*rip).map(|_| vip.is_some());
    }
    Ok(())
}

/// Finds the servers whose replies to distant clients come back to this director, if its kernel would drop them
/// because their source, the VIP, is a local address.
fn test_reply_path(prober: &mut Prober<'_>, surveys: &mut [Survey], timing: Timing) -> Result<()> {
    let mut probes = Vec::new();
    for (subject, survey, server) in subjects(surveys).into_iter().filter(|(_, survey, _)| survey.held_here) {
        let open = server.ports.iter().find(|tested| tested.vip == PortState::Open).map(|tested| tested.port);
        let Some(port) = open.or((server.has_vip == Some(true)).then_some(UNUSED_PORT)) else { continue };
        let Some(client) = distant_client(prober.host, survey.vip) else { continue };
        probes.push((subject, subject.syn(client, port)));
    }
    let timing = Timing { timeout: timing.timeout.min(REPLY_PATH_TIMEOUT), ..timing };
    let responses = exchange(prober, surveys, probes.iter().map(|(_, syn)| *syn).collect(), timing)?;
    let mut rtnl = Rtnl::open()?;
    for (subject, syn) in probes {
        if let Some(Some(_)) = responses.get(&syn) {
            let reply = Flow { to: syn.from, from: Some(subject.vip), on: Some(prober.wire.link()) };
            // A director without a default route may still have routes to its clients.
            let is_dropped = rtnl.route_to(syn.from).is_ok() && rtnl.lookup_route(&reply).is_err();
            subject.server_in(surveys).loses_replies = is_dropped;
        }
    }
    Ok(())
}

/// Follows each SYN to the VIP by one to the server's own address.
fn at_vip_and_rip(probes: &[(Subject, Syn)]) -> Vec<Syn> {
    probes.iter().flat_map(|(_, syn)| [*syn, syn.at_rip()]).collect()
}

/// Exchanges the SYNs, and ignores the responses of other hosts that have the VIP.
fn exchange(
    prober: &mut Prober<'_>,
    surveys: &[Survey],
    syns: Vec<Syn>,
    timing: Timing,
) -> Result<BTreeMap<Syn, Response>> {
    let by_vip: BTreeMap<_, _> = surveys.iter().map(|survey| (survey.vip, survey)).collect();
    prober.exchange(syns, timing, &|syn, mac| {
        let Some(survey) = by_vip.get(&syn.to.addr) else { return true };
        survey.server(syn.rip).is_some_and(|server| !is_from_other_host(survey, server, syn.to.addr, mac))
    })
}

/// Selects a source address on the interface, preferably in the subnet of `rip`. The probed VIP is never used, and
/// other VIPs only as a last resort, because a real server that has the address would reply to itself.
pub(super) fn source(host: &HostState, survey: &Survey, rip: IpAddr) -> Option<IpAddr> {
    let own = host.addresses.iter().filter(|held| {
        held.device == survey.device
            && held.prefix.addr != survey.vip
            && held.prefix.addr.is_ipv4() == rip.is_ipv4()
    });
    let is_vip = |addr: IpAddr| survey.served.binary_search(&addr).is_ok();
    let found = own.map(|held| held.prefix).min_by_key(|own| (is_vip(own.addr), !own.contains(rip)));
    found.map(|prefix| prefix.addr)
}

/// Returns true if `server` forwarded the SYN to another host with the VIP, which responded. A VRRP master is exempt,
/// since it may forward. So is an unknown MAC address, which may be the server's second bond port or its gateway.
fn is_from_other_host(survey: &Survey, server: &Server, from: IpAddr, mac: Mac) -> bool {
    if from != survey.vip || server.macs.contains(&mac) || survey.is_master(server) {
        return false;
    }
    survey.answers.contains(&mac) || survey.servers.iter().any(|other| other.macs.contains(&mac))
}

/// Combines the responses from the VIP and from the server's own address into a result.
fn result(survey: &Survey, server: &Server, port: u16, vip: Response, rip: Response) -> PortResult {
    let state = |answer: Response| answer.map_or(PortState::Silent, |(state, _)| state);
    let is_known = |mac: &Mac| server.macs.contains(mac) || rip.is_some_and(|(_, own)| own == *mac);
    let accepted = vip.filter(|(state, _)| *state == PortState::Open).map(|(_, mac)| mac);
    let unknown_mac = accepted.filter(|mac| !is_known(mac) && !survey.is_master(server));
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

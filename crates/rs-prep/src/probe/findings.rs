//! Turns the responses of a probe into findings. No I/O.

use std::net::IpAddr;

use lvs_core::addr::{Endpoint, Family, Mac};
use lvs_core::shell;
use lvs_core::sys::sysctl::Key;
use lvs_protocol::rs_prep::{PortResult, PortState};

use crate::cluster::vip;
use crate::finding::Finding;
use crate::probe::survey::{Server, Survey};

/// Returns the problems that the responses to a VIP's probes indicate, with ARP leaks first.
pub(crate) fn evaluate(survey: &Survey) -> Vec<Finding> {
    let mut found = leaks(survey);
    found.extend(holders(survey));
    found.extend(survey.selected().flat_map(|server| server_findings(survey, server)));
    found
}

/// Reports real servers that answer for the VIP or use it as an ARP sender.
fn leaks(survey: &Survey) -> Vec<Finding> {
    let answers = survey.answers.iter().filter(|mac| survey.is_server(**mac));
    let announcers = survey.announcers.iter().filter(|mac| survey.is_server(**mac));
    answers.map(|mac| leak(survey, *mac)).chain(announcers.map(|mac| announces(survey, *mac))).collect()
}

/// Reports one server, which is not the master, if it answers for the VIP or uses it as an ARP sender.
pub(super) fn leak_of(survey: &Survey, server: &Server) -> Option<Finding> {
    if let Some(mac) = server.macs.iter().find(|mac| survey.answers.contains(mac)) {
        return Some(leak(survey, *mac));
    }
    let mac = server.macs.iter().find(|mac| survey.announcers.contains(mac))?;
    Some(announces(survey, *mac))
}

fn leak(survey: &Survey, mac: Mac) -> Finding {
    let responder = survey.name(mac);
    let sentence = match survey.vip {
        IpAddr::V4(_) => format!(
            "{responder} answers ARP for the VIP: arp_ignore is not in effect there, or the VIP is on its NIC; clients that \
             cache its MAC bypass the director"
        ),
        IpAddr::V6(_) => {
            format!(
                "{responder} answers neighbour solicitations for the VIP: it is on its NIC, or a proxy entry exists"
            )
        }
    };
    with_leak_advice(Finding::error("leak", &responder, sentence), survey, mac)
}

fn announces(survey: &Survey, mac: Mac) -> Finding {
    let responder = survey.name(mac);
    let sentence = format!(
        "{responder} sends ARP requests with the VIP as the sender: arp_announce 2 is not in effect there"
    );
    with_leak_advice(Finding::error("announces", &responder, sentence), survey, mac)
}

fn with_leak_advice(finding: Finding, survey: &Survey, mac: Mac) -> Finding {
    let (vip, device) = (survey.vip, shell::word(&survey.vip_device));
    let there = survey.address_of(mac).map_or_else(|| mac.to_string(), |addr| addr.to_string());
    finding
        .advice(format!("on {there}: rs-prep check --fix {vip}"))
        .advice(format!("then on the director that holds it: rs-prep heal {vip} --dev {device}"))
}

/// Checks that exactly one director answers for the VIP on its network, except in an active-active setup.
fn holders(survey: &Survey) -> Option<Finding> {
    if survey.active_active || !survey.is_on_vip_network() {
        return None;
    }

    let vip = survey.vip;
    let others = survey.holders();
    let names: Vec<_> = others.iter().map(|mac| survey.name(*mac)).collect();
    match (survey.held_here, names.as_slice()) {
        (true, []) | (false, [_]) => None,
        (false, []) if survey.dad => None,
        (false, []) => Some(
            Finding::error(
                "no-holder",
                &vip,
                format!("no director holds the VIP: no host answers for {vip}"),
            )
            .advice("on a director: lvs-doctor".to_owned()),
        ),
        (held_here, names) => {
            let all = if held_here { format!("this one and {}", names.join(", ")) } else { names.join(", ") };
            let count = others.len() + usize::from(held_here);
            let word = if count == 2 { "two".to_owned() } else { count.to_string() };
            let sentence = if survey.servers.is_empty() {
                format!(
                    "{word} hosts hold the VIP: {all}; two directors are master, or a real server leaks it"
                )
            } else {
                format!(
                    "{word} directors hold the VIP: {all}; they do not receive each other's advertisements (split brain)"
                )
            };
            let finding = Finding::error("two-holders", &vip, sentence);
            let advice = format!(
                "on each director: vrrpd status; tcpdump -ni {} ip proto 112",
                shell::word(&survey.device)
            );
            Some(if survey.servers.is_empty() {
                finding.advice(format!("on a real server: rs-prep check --fix {vip}")).advice(advice)
            } else {
                let active_active = "if routers choose among them (tcpcheck watch --announce), this is expected: run probe on one of them";
                finding.advice(advice).advice(active_active.to_owned())
            })
        }
    }
}

pub(super) fn no_server(rip: IpAddr) -> Finding {
    let sentence = format!(
        "{rip} does not answer: it is down, or on another network, where direct routing cannot reach it"
    );
    let there =
        format!("on {rip}: check that it is up, and that the address is on its interface of this LAN");
    let far = format!(
        "here: ip route get {rip}; if that prints 'via', the server is behind a router and needs a tunnel"
    );
    Finding::error("no-server", &rip, sentence).advice(there).advice(far)
}

pub(super) fn server_findings(survey: &Survey, server: &Server) -> Vec<Finding> {
    let (vip, rip) = (survey.vip, server.rip);
    if server.macs.is_empty() {
        return vec![no_server(rip)];
    }
    // A server that uses the VIP as its ARP sender gets no reply from the director and cannot respond. A timeout then
    // says nothing about its service.
    let announces = server.macs.iter().any(|mac| survey.announcers.contains(mac));
    let silent = |tested: &PortResult| tested.rip == PortState::Silent || tested.vip == PortState::Silent;
    // A server that is also the master schedules the SYN, possibly back to this host, whose reply never crosses the network.
    let is_master = survey.is_master(server);
    let is_scheduled =
        |tested: &PortResult| is_master && tested.rip == PortState::Open && tested.vip == PortState::Silent;
    let conclusive =
        server.ports.iter().filter(|tested| !(announces && silent(tested) || is_scheduled(tested)));
    let ports = conclusive.filter_map(|tested| {
        unknown_responder(survey, rip, tested)
            .or_else(|| filtered_port(vip, server, tested))
            .or_else(|| port_finding(vip, rip, tested))
    });
    let lacks_vip = server.ports.is_empty() && server.has_vip == Some(false) && !announces;
    let missing = lacks_vip.then(|| {
        Finding::error("vip-missing", &rip, format!("{rip} responds at its own address, but not at {vip}"))
            .advice(format!("on {rip}: rs-prep check --fix {vip}"))
    });
    let others = [duplicate_address(survey, server), missing, lost_replies(survey, server)];
    others.into_iter().flatten().chain(ports).collect()
}

/// Warns about a port that is silent at the VIP although the server has that address.
fn filtered_port(vip: IpAddr, server: &Server, tested: &PortResult) -> Option<Finding> {
    let (rip, at) = (server.rip, Endpoint::new(server.rip, tested.port));
    let is_filtered =
        (tested.rip, tested.vip, server.has_vip) == (PortState::Open, PortState::Silent, Some(true));
    is_filtered.then(|| {
        let sentence = format!(
            "{at}: RIP open, VIP silent: its firewall drops this port of the VIP, at least from this host"
        );
        Finding::warning("vip-filtered", &at, sentence).advice(format!(
            "on {rip}: check that the firewall admits the clients to {}",
            Endpoint::new(vip, tested.port)
        ))
    })
}

fn lost_replies(survey: &Survey, server: &Server) -> Option<Finding> {
    let (rip, device) = (server.rip, &survey.device);
    server.loses_replies.then(|| {
        let sentence = format!(
            "{rip} replies through this director, which drops packets from its own VIP {}",
            survey.vip
        );
        let settings =
            [("accept_local", device.as_str(), 1), ("forwarding", device, 1), ("rp_filter", device, 2)];
        let settings = settings.map(|(name, scope, value)| {
            shell::word(&format!("{}={value}", Key::conf(Family::of(survey.vip), scope, name))).into_owned()
        });
        let finding = Finding::error("gateway-director", &rip, sentence)
            .advice(format!("on {rip}, if it has another router: ip route replace default via ROUTER"));
        finding.command(match survey.vip {
            IpAddr::V4(_) => format!("sysctl -w {}", settings.join(" ")),
            IpAddr::V6(_) => "sysctl -w net.ipv6.conf.all.forwarding=1".to_owned(),
        })
    })
}

/// Reports a real server address with several MAC addresses. The director uses whichever answered last.
fn duplicate_address(survey: &Survey, server: &Server) -> Option<Finding> {
    let (vip, rip) = (survey.vip, server.rip);
    let macs: Vec<_> = server.macs.iter().map(ToString::to_string).collect();
    let sentence = format!(
        "{rip} is at {}: several hosts have this address, or one host answers for it on several interfaces of this LAN",
        macs.join(" and at ")
    );
    (macs.len() > 1).then(|| {
        Finding::error("two-servers", &rip, sentence)
            .advice(format!("on each of them: ip -o address show to {rip}; remove it from the wrong host"))
            .advice(format!("on {rip}, if it is one host: rs-prep check --fix {vip}"))
    })
}

/// Warns if an unknown MAC address accepted the SYN. A server without the VIP may have routed it back to the director.
fn unknown_responder(survey: &Survey, rip: IpAddr, tested: &PortResult) -> Option<Finding> {
    let (at, responder) = (Endpoint::new(rip, tested.port), survey.name(tested.unknown_mac?));
    let sentence = format!(
        "{at}: RIP {}, VIP {}, but answered by {responder}: a second port of {rip} or the router by which it replies, or, if the \
         VIP is missing there, another real server",
        tested.rip, tested.vip
    );
    Some(
        Finding::warning("vip-stranger", &at, sentence)
            .advice(format!("on {rip}: rs-prep check {}", survey.vip)),
    )
}

fn port_finding(vip: IpAddr, rip: IpAddr, tested: &PortResult) -> Option<Finding> {
    let listen_advice = format!("let the service listen on {} or on both addresses", vip::unspecified(vip));
    let (code, why, command) = match (tested.rip, tested.vip) {
        (PortState::Open, PortState::Open) => return None,
        (PortState::Open, PortState::Closed) => {
            ("rip-only", "the service is bound to the RIP only", listen_advice.as_str())
        }
        (PortState::Open, PortState::Silent) => (
            "vip-missing",
            "the VIP is missing there, or a firewall or rp_filter drops its packets",
            "rs-prep check --fix",
        ),
        (_, PortState::Open) => (
            "vip-only",
            "the service is bound to the VIP only, so health checks of the RIP fail",
            listen_advice.as_str(),
        ),
        (PortState::Closed, PortState::Closed) => {
            ("no-service", "nothing listens on the port", "start the service")
        }
        _ => ("no-service", "nothing listens on the port, or a firewall drops it", "start the service"),
    };
    let command = if code == "vip-missing" { format!("{command} {vip}") } else { command.to_owned() };
    let at = Endpoint::new(rip, tested.port);
    let sentence = format!("{at}: RIP {}, VIP {}: {why}", tested.rip, tested.vip);
    let make = if code == "vip-only" { Finding::warning } else { Finding::error };
    let finding = make(code, &at, sentence).advice(format!("on {rip}: {command}"));
    Some(match code {
        "vip-missing" => finding.advice(format!(
            "if that finds it ready: a firewall there, or a network that delivers only packets for a host's own address (a \
             cloud's source/destination check, port security): let it pass {vip}"
        )),
        _ => finding,
    })
}

#[cfg(test)]
pub(super) mod tests;

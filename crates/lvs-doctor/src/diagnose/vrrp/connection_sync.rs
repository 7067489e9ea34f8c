//! Diagnoses connection sync, and decides whether open connections would survive a crash or a planned failover.

use std::collections::BTreeSet;
use std::net::IpAddr;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::table::Protocol;
use lvs_core::runtime::firewall::{Dropped, Inbound};
use lvs_protocol::checksums::Part;
use lvs_protocol::firewall_rules::opening_hint;
use lvs_protocol::safeguards::SafeguardKind;
use lvs_protocol::vrrpd::{HandoverState, State, SyncState};

use crate::config_summary::Service;
use crate::diagnose::fixes;
use crate::evidence::{Configuration, Daemons, Evidence, Ipvs};
use crate::report::Severity::{Note, Warning};
use crate::report::{Code, Problems, Survival};

const NO_SUCCESSOR: &str = "there may be no director that can take over";

/// Reports the sync problems that vrrpd has detected, or else a missing sync daemon.
pub(in crate::diagnose) fn diagnose(evidence: &Evidence, found: &mut Problems) {
    if let Some((cause, drop)) = blocked_handover(evidence) {
        found.add(
            Warning,
            Code::SyncFirewall,
            "handover",
            &format!("{cause} ({})", drop.rule),
            &opening_hint(&drop),
        );
    }
    let Some(status) = evidence.daemons.vrrp.get() else {
        let wants_sync =
            evidence.config.summary.sync.is_some() && !evidence.config.summary.services.is_empty();
        if wants_sync && evidence.ipvs.table.get().is_some_and(|table| table.daemons.is_empty()) {
            let cause = "lvs_sync_daemon is configured, but the kernel runs no sync daemon";
            let fix = fixes::edit(evidence, "check the interface of lvs_sync_daemon");
            found.add(Warning, Code::SyncDown, "lvs_sync_daemon", cause, &fix);
        }
        return;
    };
    let Some(sync) = &status.connection_sync else { return };
    let mut cause = format!("connection sync: {}", sync.detail);
    if sync.state == SyncState::Down {
        let (_, fix) = fixes::dead_link(&evidence.network, &sync.interface);
        found.add(Warning, Code::SyncDown, "lvs_sync_daemon", &cause, &fix);
    } else if sync.state == SyncState::Unconfirmed && !evidence.daemons.is_failing_over() {
        let mut fix =
            "on the other director: lvs-doctor  # the network must pass the sync port, UDP 8848".to_owned();
        if let Some((sender, drop)) = ignored_sender(evidence, &sync.interface) {
            cause += &format!("; this host's firewall drops the messages of {sender} ({})", drop.rule);
            fix = format!("{}, if {sender} is one of your directors", opening_hint(&drop));
        }
        // With --vip, a single director or one beside keepalived has sync without having asked for it.
        let is_default = status.safeguards.contains(&SafeguardKind::SyncConnections.active());
        let severity = if is_default && !sync.has_had_peer { Note } else { Warning };
        if is_alone(&evidence.daemons) {
            found.add(
                severity,
                Code::SyncUnconfirmed,
                "lvs_sync_daemon",
                &format!("{NO_SUCCESSOR}; {cause}"),
                &fix,
            );
            found.set_last_effect(
                "if this director fails, the service may stop, or lose its open connections",
            );
        } else {
            found.add(severity, Code::SyncUnconfirmed, "lvs_sync_daemon", &cause, &fix);
        }
    }
}

/// Returns true if this host is the master of every instance, and no backup offers to take its connections.
fn is_alone(daemons: &Daemons) -> bool {
    let Some(status) = daemons.vrrp.get() else { return false };
    status.instances.iter().all(|instance| instance.state == State::Master)
        && status.handover.as_ref().is_none_or(|handover| handover.peers.is_empty())
}

/// Returns why a director that has the connection table may still not take over. Connection sync goes on while a
/// director is released or in FAULT.
fn doubt_about_takeover(daemons: &Daemons) -> Option<&'static str> {
    let status = daemons.vrrp.get().filter(|status| !status.instances.is_empty())?;
    let has_state = |state| status.instances.iter().any(|instance| instance.state == state);
    if !has_state(State::Master) && !has_state(State::Backup) {
        return Some("this director cannot take over");
    }
    let Some(handover) = &status.handover else {
        return has_state(State::Master)
            .then_some("whether a backup can take over is known only once clients are connected");
    };
    match handover.cause.as_deref()? {
        "no_answer" => Some(NO_SUCCESSOR),
        "no_services" => Some("the backup lacks a service or a real server"),
        "disabled" if has_state(State::Master) => {
            Some("without the handover, no backup confirms that it can take over")
        }
        _ => None,
    }
}

/// Withdraws the promise that connections survive if those of some VIP or NAT server may not.
pub(in crate::diagnose) fn unless_in_doubt(
    survival: Survival,
    evidence: &Evidence,
    found: &Problems,
) -> Survival {
    if survival.connections_survive != Some(true) {
        return survival;
    }
    let directors = evidence.daemons.vrrp.get().and_then(|status| status.directors.as_deref());
    let other = directors.unwrap_or_default().iter().find(|other| other.differences.contains(&Part::Vips));
    let reason = match other {
        Some(other) => match other.missing_vips.first() {
            Some(vip) => format!("director {} lacks the VIP {vip}", other.address),
            None => format!("director {} differs from this one in the VIPs", other.address),
        },
        None if found.has(&Code::ForwardFirewall, Code::ForwardFirewall) => {
            "the firewall would drop or translate some replies of the NAT real servers".to_owned()
        }
        None => return survival,
    };
    Survival { connections_survive: None, reason }
}

/// Returns the firewall rule that keeps the directors from exchanging their connections, with a description.
fn blocked_handover(evidence: &Evidence) -> Option<(String, Dropped<'_>)> {
    let handover = evidence.daemons.vrrp.get()?.handover.as_ref()?;
    if handover.state == HandoverState::Off || handover.cause.as_deref() == Some("local_servers") {
        return None;
    }
    let to = Endpoint::new(handover.group, handover.port);
    let packet = Inbound::opening(Some(&handover.interface), Protocol::Udp, to);
    let cause = format!("the firewall drops UDP port {}, over which connections are handed over", to.port);
    Some((cause, evidence.rules.get()?.drops(&packet).pop()?))
}

/// Returns a host whose sync messages arrive, with the rule that drops them. The rules may admit only a former director,
/// but the host may also belong to another cluster.
fn ignored_sender<'a>(evidence: &'a Evidence, interface: &str) -> Option<(IpAddr, Dropped<'a>)> {
    let (rules, port) = (evidence.rules.get()?, evidence.config.sync_destination().port);
    let messages =
        evidence.capture.packets.iter().filter(|packet| packet.tcp_flags.is_none() && packet.to.port == port);
    let flows: BTreeSet<_> = messages.map(|packet| (packet.from.addr, packet.to)).collect();
    flows.into_iter().filter(|(from, _)| !evidence.network.has(*from)).find_map(|(from, to)| {
        let packet = Inbound::opening(Some(interface), Protocol::Udp, to).source(from);
        Some((from, rules.drops(&packet).pop()?))
    })
}

/// Returns whether open connections would survive a planned failover; `None` if vrrpd has none to hand over.
pub(in crate::diagnose) fn planned_failover(evidence: &Evidence) -> Option<Survival> {
    let handover = evidence.daemons.vrrp.get()?.handover.as_ref()?;
    Some(match blocked_handover(evidence) {
        Some((reason, _)) => Survival { connections_survive: Some(false), reason },
        None if handover.cause.as_deref() == Some("no_answer") => {
            Survival { connections_survive: None, reason: format!("{NO_SUCCESSOR}; {}", handover.detail) }
        }
        None => Survival {
            connections_survive: (handover.state != HandoverState::Unconfirmed)
                .then_some(handover.state == HandoverState::Ready),
            reason: handover.detail.clone(),
        },
    })
}

/// Returns whether open connections would survive a crash of this director; `None` if it balances nothing.
pub(in crate::diagnose) fn crash(config: &Configuration, daemons: &Daemons, ipvs: &Ipvs) -> Option<Survival> {
    let setup = &config.summary;
    if setup.services.is_empty() {
        return None;
    }
    let sync = daemons.vrrp.get().and_then(|status| status.connection_sync.as_ref());
    let safeguards = daemons.vrrp.get().into_iter().flat_map(|status| &status.safeguards);
    let obstacle =
        safeguards.filter(|one| one.name == SafeguardKind::SyncConnections).map(ToString::to_string).next();
    let is_stateless = |service: &Service| {
        let is_consistent = service.keywords.get("lb_algo").is_some_and(|scheduler| scheduler == "mh");
        is_consistent && service.servers.values().all(|server| server.method != "NAT")
    };
    let is_sloppy = ipvs.setting(&Code::SloppyTcp).unwrap_or(0) != 0;
    let (connections_survive, reason) = match sync {
        Some(sync) if sync.state == SyncState::InSync => (Some(true), "the backup has the connection table"),
        _ if is_sloppy && setup.services.values().all(is_stateless) => {
            (Some(true), "mh sends them to the same real servers")
        }
        Some(sync) => ((sync.state == SyncState::Down).then_some(false), sync.detail.as_str()),
        None if setup.sync.is_some() => (None, "connection sync is configured, but no backup confirms it"),
        None if config.has_vrrp_options => match &obstacle {
            Some(why) => (Some(false), why.as_str()),
            None => (daemons.vrrp.get().map(|_| false), "vrrpd reports no connection sync"),
        },
        None if config.has_rules && daemons.vrrp.get().is_none() => {
            (Some(false), "that takes vrrpd and a second director")
        }
        None => (Some(false), "that takes lvs_sync_daemon in global_defs"),
    };
    if let (Some(true), Some(doubt)) = (connections_survive, doubt_about_takeover(daemons)) {
        return Some(Survival { connections_survive: None, reason: doubt.to_owned() });
    }
    Some(Survival { connections_survive, reason: reason.to_owned() })
}

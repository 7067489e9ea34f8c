//! Says what the safeguards that are turned off cost, and what the default checks cannot see. A working site may have all of it.

use lvs_protocol::options_file::Daemon;
use lvs_protocol::safeguards::{Safeguard, SafeguardKind, SafeguardState};
use lvs_protocol::tcpcheck::{Check, Service};

use super::fixes;
use crate::evidence::Evidence;
use crate::report::Severity::Note;
use crate::report::{Code, Problems};

pub(super) fn diagnose(evidence: &Evidence, found: &mut Problems) {
    let of_vrrpd = evidence.daemons.vrrp.get().into_iter().flat_map(|status| &status.safeguards);
    let of_tcpcheck = evidence.daemons.checks.get().into_iter().flat_map(|status| &status.safeguards);
    let all = of_vrrpd.map(|one| (Daemon::Vrrpd, one)).chain(of_tcpcheck.map(|one| (Daemon::Tcpcheck, one)));
    for (daemon, safeguard) in all.filter(|_| !evidence.config.summary.services.is_empty()) {
        turned_off(evidence, daemon, safeguard, found);
    }
    for service in evidence.daemons.checked_services() {
        limits_of_checks(evidence, service, found);
    }
}

fn turned_off(evidence: &Evidence, daemon: Daemon, safeguard: &Safeguard, found: &mut Problems) {
    let (Some(cost), Some(option)) = (cost(safeguard.name), &safeguard.reason) else { return };
    if safeguard.state == SafeguardState::Off {
        let fix = fixes::edit_options(evidence, daemon, &format!("remove {option}"));
        found.add(Note, Code::SafeguardOff, safeguard.name, &format!("with {option}, {cost}"), &fix);
    }
}

fn cost(kind: SafeguardKind) -> Option<&'static str> {
    Some(match kind {
        SafeguardKind::SyncConnections => {
            "a crash of the master breaks every connection and moves sticky clients"
        }
        SafeguardKind::FollowChecks => "a master that reaches no real server keeps the VIP",
        SafeguardKind::ResetAfter => "proxies, pools and UDP flows hang on a dead real server",
        SafeguardKind::ViaVip => "a real server that has lost the VIP keeps its share of the clients",
        SafeguardKind::ShareDrains => "a failover gives clients to a server that is drained only here",
        SafeguardKind::StoreDrains | SafeguardKind::Unknown => return None,
    })
}

fn limits_of_checks(evidence: &Evidence, Service { name, servers, .. }: &Service, found: &mut Problems) {
    if servers.iter().flat_map(|server| &server.checks).any(|check| check.is_expired) {
        let cause =
            format!("no real server of {name} has a valid certificate, so the expired ones stay in service");
        found.add(
            Note,
            Code::CertificateExpired,
            name,
            &cause,
            "renew the certificates, or correct this host's clock",
        );
    }

    // The findings of the rules name a service that only has the check of its hosts.
    let is_blind = |check: &Check| check.is_host_only && check.reason.is_some() && check.up;
    let unchecked = servers.iter().filter(|server| server.checks.iter().any(is_blind));
    let addresses: Vec<_> = unchecked.map(|server| server.address.as_str()).collect();
    if let Some(first) = addresses.first() {
        let more =
            if addresses.len() > 1 { format!(" and {} more", addresses.len() - 1) } else { String::new() };
        let cause = format!(
            "{name}: {first}{more} answered neither ARP nor a ping, so a loss of power goes unnoticed"
        );
        let fix = fixes::edit_options(
            evidence,
            Daemon::Tcpcheck,
            "add a --check that gets a reply from that service",
        );
        found.add(Note, Code::Unchecked, name, &cause, &fix);
    }
}

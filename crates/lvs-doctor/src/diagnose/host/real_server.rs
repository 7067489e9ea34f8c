//! Diagnoses this host as a real server, from `rs-prep check` and its firewall.

use lvs_core::addr::Endpoint;
use lvs_core::desired;
use lvs_core::ipvs::table::{Forward, ServiceKey};
use lvs_core::runtime::firewall::Rule;
use lvs_protocol::findings;
use lvs_protocol::rs_prep::CheckReport;

use super::loopback_role::Role;
use crate::diagnose::fixes;
use crate::diagnose::services::client_path::{Blocked, FirstPacket};
use crate::diagnose::services::rs_prep_findings;
use crate::evidence::{Evidence, Finding};
use crate::report::Severity::{Critical, Note, Warning};
use crate::report::{Code, Problems};

/// Replaces the fixes for a real server on a host that may be the director.
const FIND_ROLE: &str =
    "sudo ipvsctl -Ln  # this host may be the director; only if another one is, follow 'rs-prep check'";

pub(in crate::diagnose) fn diagnose(
    evidence: &Evidence,
    check: &CheckReport<Finding>,
    role: Role,
    found: &mut Problems,
) {
    let Evidence { config, network, rules, .. } = evidence;
    // A director without VRRP must answer ARP for its VIPs, also if it is one of their real servers.
    let must_answer =
        network.vips.keys().any(|vip| config.instance_of(*vip).is_none() && network.answers_for(*vip));
    let missing_vips = check.findings.iter().filter(|finding| finding.code == Code::VipMissing).count();
    let has_backup_script = config.notify_scripts().iter().any(|on| on.backup.is_some() || on.any.is_some());
    let masquerades = rules.get().is_some_and(|rules| rules.rules().any(Rule::masquerades_any_source));

    for finding in &check.findings {
        let severity = match finding.code {
            Code::ArpIgnore | Code::ArpAnnounce | Code::VipOnNic if must_answer => continue,
            Code::ArpIgnore | Code::ArpAnnounce | Code::OwnTable if role == Role::Both => continue,
            _ if role == Role::ProbableDirector => Note,
            // The ARP settings do no harm until a VIP has been added.
            Code::ArpIgnore | Code::ArpAnnounce if missing_vips >= check.vips.len() => Warning,
            // The script may remove the table when this master becomes backup.
            Code::OwnTable if finding.severity == findings::Severity::Warning && has_backup_script => Note,
            // The other director probably has the same rules, which make the replies return to it.
            Code::NatGateway if evidence.is_director && masquerades => Note,
            _ => rs_prep_findings::severity(finding),
        };
        if matches!(role, Role::ProbableDirector | Role::Unclear) {
            found.add(severity, finding.code.clone(), &finding.subject, &finding.sentence, FIND_ROLE);
        } else if finding.code == Code::OwnTable && config.has_rules {
            found.add(
                severity,
                Code::OwnTable,
                &finding.subject,
                &finding.sentence,
                &own_table_fix(evidence, finding),
            );
        } else {
            rs_prep_findings::add(severity, finding, found);
        }
    }
    firewall(evidence, found);

    // For NAT services with firewall marks, rs-prep lists the real server's endpoints. It has no VIP by which to
    // recognize the director, however well the cluster works.
    let has_only_marks = check.vips.iter().any(|name| name.parse::<Endpoint>().is_ok());
    for what in &check.not_checked {
        // That check looks for another host that answers for the VIP.
        if matches!(role, Role::Both | Role::ProbableDirector) && what.starts_with("gateway-director: ") {
            continue;
        }
        if has_only_marks && what.starts_with("nat-gateway: ") {
            let cause = "a firewall mark names no VIP, so the default gateway may not be the director";
            found.add(Note, Code::NotTested, "default gateway", cause, "on the master: lvs-doctor");
        } else {
            found.unknown("rs-prep check", what);
        }
    }
}

/// Returns the fix for a director whose running table interferes with its role as a real server. A deleted service would
/// be missing after a failover, and `backup_only` has no effect without the connection sync that the advice names.
fn own_table_fix(evidence: &Evidence, Finding { commands, advice, .. }: &Finding) -> String {
    if commands.iter().any(|command| command.starts_with("ipvsctl -D")) {
        return match evidence.daemons.vrrp.get() {
            Some(_) => "tcpcheck status  # resume or repair a real server".to_owned(),
            None => fixes::start(evidence, "vrrpd"),
        };
    }
    let separator = if commands.is_empty() || advice.is_empty() { "" } else { "  # and " };
    format!("{}{separator}{}", commands.join("; "), advice.join("; "))
}

/// Reports the services of this real server that its own firewall blocks.
fn firewall(Evidence { config, network, rules, .. }: &Evidence, found: &mut Problems) {
    let table = config.model.get().map(desired::with_all_alive).unwrap_or_default();
    for (key, entry) in &table.services {
        let ServiceKey::Addr { protocol, vip } = *key else { continue };
        for (at, server) in &entry.servers {
            if at.addr.is_loopback() || !network.has(at.addr) || vip.port == 0 {
                continue;
            }
            let to = if server.forward == Forward::Masq { *at } else { vip };
            let Some(packet) = FirstPacket::new(rules, None, protocol, to) else { return };
            if let Some(Blocked { rule, fix }) = packet.blocked() {
                let cause = format!("the firewall drops new connections to {protocol} {to} ({rule})");
                found.add(Critical, Code::Firewall, to, &cause, &fix);
            }
        }
    }
}

//! Filters and rates the findings of `rs-prep probe` and `rs-prep check`.

use std::net::IpAddr;

use lvs_core::addr::{Endpoint, HostPort};

use super::vrrp;
use crate::evidence::{Evidence, Finding};
use crate::report::Problems;
use crate::report::Severity::{Critical, Note, Warning};

/// Reports the findings of the probes, except those that the problems in `found` already cover.
pub(super) fn diagnose_probes(evidence: &Evidence, found: &mut Problems) {
    let findings = evidence.probes.iter().flat_map(|probe| &probe.findings);
    let servers = Servers::of(evidence, found);
    for finding in findings.filter(|finding| is_relevant(evidence, &servers, finding)) {
        add_finding(finding, found);
    }
}

/// Reports one finding with the severity that it has for the cluster.
pub(super) fn add_finding(finding: &Finding, found: &mut Problems) {
    let severity = match (finding.severity.as_str(), finding.code.as_str()) {
        ("error", _) => Critical,
        // These describe setups that work and are usually intended.
        (_, "redirected" | "nat" | "arp-rules" | "vip-stranger" | "vip-only" | "conntrack-invalid") => Note,
        _ => Warning,
    };
    let steps = if finding.commands.is_empty() { &finding.advice } else { &finding.commands };
    found.add(severity, &finding.code, &finding.subject, &finding.sentence, &steps.join("; "));
}

/// The state of the real servers, according to tcpcheck and the problems found so far.
struct Servers {
    /// The real servers that tcpcheck lists and that are not drained. `None` if tcpcheck's status is unavailable.
    in_rotation: Option<Vec<Endpoint>>,
    down: Vec<Endpoint>,
}

impl Servers {
    fn of(evidence: &Evidence, found: &Problems) -> Self {
        let in_rotation = evidence.checks.as_ref().map(|status| {
            let servers = status.services.iter().flat_map(|service| &service.servers);
            servers
                .filter(|server| !server.drained)
                .filter_map(|server| server.address.parse().ok())
                .collect()
        });
        let down = found.0.iter().filter(|problem| problem.code.starts_with("server-"));
        Self { in_rotation, down: down.filter_map(|problem| problem.subject.parse().ok()).collect() }
    }
}

/// Filters out probe findings that repeat a health check, or that a drain, a failover or the topology explains.
fn is_relevant(evidence: &Evidence, servers: &Servers, finding: &Finding) -> bool {
    let code = finding.code.as_str();
    if ["no-holder", "two-holders", "nat-gateway"].contains(&code) && vrrp::is_failing_over(evidence) {
        return false;
    }
    if code == "no-holder" || code == "two-holders" {
        let Ok(vip) = finding.subject.parse::<IpAddr>() else { return true };
        let mut instances = evidence.setup.iter().flat_map(|setup| &setup.instances);
        let instance = instances.find(|instance| instance.vips.contains(&vip));
        // Routers, or a cloud's API, deliver such VIPs without ARP.
        let is_routed =
            instance.map_or(evidence.vrrp.is_none() && evidence.addresses.contains(&vip), |instance| {
                !instance.peers.is_empty()
                    && code == "no-holder"
                    && vrrp::states(evidence).get(&instance.name).is_some_and(|state| state == "BACKUP")
            });
        return !is_routed;
    }
    let Ok(subject) = finding.subject.parse::<HostPort>() else { return true };
    // A service without a port is probed at the address alone, which covers every port.
    let is_among = |endpoints: &[Endpoint]| endpoints.iter().any(|endpoint| subject.covers(*endpoint));
    let is_duplicate = ["no-server", "no-service"].contains(&code) && is_among(&servers.down);
    !is_duplicate && servers.in_rotation.as_deref().is_none_or(is_among)
}

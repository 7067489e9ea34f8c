//! Decides whether a host with a VIP on its loopback interface is that VIP's director or a real server.
//!
//! `rs-prep check` assumes a real server. Its fixes hide the VIP from ARP and delete the IPVS service, which stops a director.

use std::net::IpAddr;

use lvs_protocol::rs_prep::CheckReport;

use crate::evidence::{Evidence, Finding, Observed};
use crate::report::Severity::Note;
use crate::report::{Code, Problems};

/// The role of this host for the VIPs that `rs-prep check` has found.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::diagnose) enum Role {
    /// Another host directs the VIP, or VRRP decides which one does.
    RealServer,
    /// This host forwards the VIP to others, and no other host answers for it.
    Director,
    /// It is that director, and also one of its own real servers.
    Both,
    /// It forwards the VIP, but whether another host answers for it is unknown.
    ProbableDirector,
    /// The observations fit either role.
    Unclear,
}

impl Role {
    pub(in crate::diagnose) fn of(evidence: &Evidence) -> Self {
        let Some(check) = evidence.real_server.get() else { return Self::RealServer };
        if evidence.config.needs("vrrpd") {
            return Self::RealServer;
        }
        // Without the table, a host that answers ARP may be the director.
        match evidence.ipvs.table {
            Observed::Failed(_) if answers_arp(check) => return Self::Unclear,
            Observed::Skipped if answers_arp(check) && has(check, &Code::OwnTable) => return Self::Unclear,
            _ => {}
        }
        let roles = vips(check).map(|vip| Self::for_vip(evidence, vip, answers_arp(check)));
        roles.reduce(Self::combine).unwrap_or(Self::RealServer)
    }

    fn for_vip(evidence: &Evidence, vip: IpAddr, answers_arp: bool) -> Self {
        let Evidence { ipvs, network, probes, .. } = evidence;
        let services: Vec<_> =
            ipvs.services().iter().filter(|s| evidence.vips_of(s).contains(&vip)).collect();
        if services.is_empty() || !network.has(vip) || network.answers_for(vip) {
            return Self::RealServer;
        }
        let is_own_server =
            services.iter().flat_map(|s| &s.servers).any(|server| network.has(server.address));
        let other_answers = probes.of(vip).any(|probe| !probe.answers.is_empty());
        // Active-active directors hide the VIP too, and may be each other's real servers.
        if !answers_arp && (other_answers || is_own_server) {
            Self::RealServer
        } else if other_answers || services.iter().all(|service| service.servers.is_empty()) {
            Self::Unclear
        } else if probes.of(vip).next().is_none() {
            Self::ProbableDirector
        } else if is_own_server {
            Self::Both
        } else {
            Self::Director
        }
    }

    /// Returns the role of a host that has these roles for two VIPs. The ARP settings apply to both.
    fn combine(self, other: Self) -> Self {
        match (self, other) {
            _ if self == other => self,
            (Self::RealServer | Self::Unclear, _) | (_, Self::RealServer | Self::Unclear) => Self::Unclear,
            (Self::ProbableDirector, _) | (_, Self::ProbableDirector) => Self::ProbableDirector,
            _ => Self::Both,
        }
    }
}

/// Notes each VIP of a [`Role::Director`] that its neighbors cannot resolve. They may have a route to it instead.
pub(in crate::diagnose) fn note_hidden_vips(
    evidence: &Evidence,
    check: &CheckReport<Finding>,
    found: &mut Problems,
) {
    for vip in vips(check) {
        if evidence.network.is_on_link(vip) && (vip.is_ipv6() || !answers_arp(check)) {
            let cause =
                format!("no host answers ARP or NDP for {vip}, so clients need a route to this director");
            found.add(Note, Code::NoHolder, vip, &cause, &format!("on the router: ip route get {vip}"));
        }
    }
}

fn vips(check: &CheckReport<Finding>) -> impl Iterator<Item = IpAddr> {
    check.vips.iter().filter_map(|name| name.parse().ok())
}

fn answers_arp(check: &CheckReport<Finding>) -> bool {
    has(check, &Code::ArpIgnore)
}

fn has(check: &CheckReport<Finding>, code: &Code) -> bool {
    check.findings.iter().any(|finding| finding.code == *code)
}

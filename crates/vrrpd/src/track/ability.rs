//! `--follow-checks`: decides whether this director can serve the VIPs of an instance.

use std::net::IpAddr;

use lvs_core::vip_status_file::is_lost;
use lvs_protocol::tcpcheck::VipReport;

use super::TrackState;
use crate::protocol::event::Ability;

/// How the host is configured, which determines whether its VIPs need an IPVS table.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Setup {
    /// vrrpd runs from command-line options.
    Options,
    /// vrrpd runs a keepalived.conf that has a `virtual_server`.
    VirtualServers,
    /// vrrpd has no `virtual_server`, and tcpcheck is configured with `--rules`.
    BesideRules,
    /// The default of `--vip`, which applies if tcpcheck is configured with `--rules`, or once it has run with them.
    Implied {
        /// True in the first case.
        has_rules_option: bool,
    },
    /// Neither configuration mentions load balancing.
    #[default]
    FloatingIp,
}

/// What is known about the kernel's IPVS table.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum KernelTable {
    /// The table is not needed, or cannot be read.
    #[default]
    Unknown,
    HasServices,
    /// The table may be about to be filled again, as between `ipvsadm -C` and `ipvsadm -R`.
    JustEmptied,
    /// The table has been empty since the previous poll, or since vrrpd started.
    Empty,
}

/// Which directors have had a healthy server since vrrpd started. It only advances.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum History {
    /// This director has no connections to lose.
    #[default]
    NeverServed,
    /// Any peer is one whose reports do not arrive, such as keepalived. It would take the VIPs even in a short outage that
    /// it shares, and reset the connections.
    ServedAlone,
    PeerHasServed,
}

/// What tcpcheck has published. Its files outlast the daemon.
#[derive(Debug, Default)]
pub(super) struct CheckReport {
    pub(super) vips: VipReport,
    /// True if a running tcpcheck maintains `vips`. This is determined only for a [`KernelTable::Empty`].
    pub(super) is_current: bool,
    /// True if `tcpcheck watch --rules` has run since the boot.
    pub(super) has_running_table: bool,
    /// True if tcpcheck has not renewed `vips` for a minute, which is longer than a restart takes.
    pub(super) is_stale: bool,
    pub(super) history: History,
}

/// The result for one instance.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Assessment {
    /// Selects the router's election rules.
    pub(super) ability: Option<Ability>,
    /// The state of the tracker that lowers the instance's priority.
    pub(super) state: TrackState,
    /// True if the servers count as down only because their checks have never run.
    pub(super) is_unchecked: bool,
    /// True if a running tcpcheck reports a healthy server.
    pub(super) is_serving: bool,
    /// Why the checks leave the priority as it is.
    pub(super) obstacle: Option<Obstacle>,
}

/// Why the checks do not decide. In all but the first two cases, another director that reports a healthy server takes over.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Obstacle {
    #[error("no 'tcpcheck watch --rules' runs here")]
    NoRules,
    #[error("all servers are drained")]
    Drained,
    #[error("tcpcheck has stopped, but no other director reports a healthy server")]
    Stale,
    #[error("the servers answer with errors or refusals, but no other director reports a healthy one")]
    Errors,
    #[error("the servers are silent, but no other director has ever reported a healthy one")]
    Silence,
    #[error("no service is on a VIP, and no other director reports a healthy one")]
    NoService,
}

impl Assessment {
    const fn new(ability: Option<Ability>, state: TrackState) -> Self {
        Self { ability, state, is_unchecked: false, is_serving: false, obstacle: None }
    }

    /// Returns true if this director may be unable to serve, but another one could be worse.
    pub(super) fn is_in_doubt(self) -> bool {
        self.obstacle.is_some_and(|obstacle| !matches!(obstacle, Obstacle::NoRules | Obstacle::Drained))
    }

    /// The result in doubt, once another director is known or presumed to be better.
    pub(super) const OUTDONE: Self = Self::new(Some(Ability::NoServer), TrackState::Down);
}

/// Returns true if the host would refuse the clients of its VIPs without an IPVS service.
pub(super) fn needs_table(setup: Setup, report: &CheckReport) -> bool {
    !matches!(setup, Setup::FloatingIp | Setup::Implied { has_rules_option: false })
        || report.has_running_table
}

/// Decides whether this director can serve `vips`.
pub(super) fn assess(setup: Setup, table: KernelTable, report: &CheckReport, vips: &[IpAddr]) -> Assessment {
    let needs_table = needs_table(setup, report);
    let without_effect = |ability, obstacle| Assessment {
        obstacle: Some(obstacle),
        ..Assessment::new(ability, TrackState::Off)
    };
    let is_implied = matches!(setup, Setup::Implied { .. });
    if is_implied && !needs_table {
        return without_effect(None, Obstacle::NoRules);
    }

    let are_servers_down = is_lost(&report.vips.served, vips);
    let is_listed = vips.iter().any(|vip| report.vips.served.contains_key(vip));
    let lacks_table = match table {
        KernelTable::Unknown | KernelTable::HasServices => false,
        KernelTable::JustEmptied => are_servers_down,
        // A running tcpcheck restores its services, or with `--by-vip` adds them when the VIP arrives.
        KernelTable::Empty => {
            are_servers_down || !report.is_current || report.has_running_table && !is_listed
        }
    };
    if needs_table && lacks_table {
        return Assessment::new(Some(Ability::NoService), TrackState::Down);
    }
    // The other director adopts no drain of a last server, and would send it clients.
    let is_drained =
        |vip: &IpAddr| !report.vips.served.contains_key(vip) || report.vips.drained.contains(vip);
    if is_implied && are_servers_down && vips.iter().all(is_drained) {
        return without_effect(Some(Ability::CanServe), Obstacle::Drained);
    }
    // With the option, a refusal moves the VIP even without a peer's report, as where each director has its own server.
    let responds =
        |vip| report.vips.responding.contains(vip) || is_implied && report.vips.reached.contains(vip);
    if are_servers_down && !vips.iter().any(responds) {
        if is_implied && report.history == History::ServedAlone {
            return without_effect(Some(Ability::CanServe), Obstacle::Silence);
        }
        let is_unchecked = vips.iter().any(|vip| report.vips.unchecked.contains(vip));
        return Assessment { is_unchecked, ..Assessment::new(Some(Ability::NoServer), TrackState::Down) };
    }

    let ability = (needs_table || is_listed).then_some(Ability::CanServe);
    match (report.has_running_table, report.is_stale) {
        (true, true) => without_effect(ability, Obstacle::Stale),
        _ if are_servers_down => without_effect(ability, Obstacle::Errors),
        (true, false) if !is_listed => without_effect(ability, Obstacle::NoService),
        _ => Assessment { is_serving: is_listed, ..Assessment::new(ability, TrackState::Up) },
    }
}

#[cfg(test)]
mod tests {
    use super::KernelTable::{Empty, HasServices, JustEmptied, Unknown};
    use super::*;

    const SERVES: Assessment = Assessment::new(Some(Ability::CanServe), TrackState::Up);
    const FLOATS: Assessment = Assessment::new(None, TrackState::Up);
    const NO_SERVER: Assessment = Assessment::new(Some(Ability::NoServer), TrackState::Down);
    const UNCHECKED: Assessment = Assessment { is_unchecked: true, ..NO_SERVER };
    const NO_SERVICE: Assessment = Assessment::new(Some(Ability::NoService), TrackState::Down);

    #[test]
    fn every_setup_with_every_state_of_tcpcheck() {
        let (vips, up, down) = ([IpAddr::from([10, 0, 0, 9])], "10.0.0.9 up", "10.0.0.9 down");
        for (tcpcheck, table, served, is_current, on_director, on_floating_ip) in [
            ("serving", HasServices, up, true, SERVES, SERVES),
            ("serving, table unreadable", Unknown, up, true, SERVES, SERVES),
            ("serving with --by-vip", Empty, up, true, SERVES, SERVES),
            ("failing", HasServices, down, true, NO_SERVER, NO_SERVER),
            ("failing for another VIP", HasServices, "10.0.0.8 down", true, SERVES, FLOATS),
            ("suspended", HasServices, "10.0.0.9 down\n10.0.0.9 unchecked", true, UNCHECKED, UNCHECKED),
            ("other suspended", HasServices, "10.0.0.9 down\n10.0.0.8 unchecked", true, NO_SERVER, NO_SERVER),
            ("empty", Empty, "", false, NO_SERVICE, FLOATS),
            ("empty, service refused", Empty, down, true, NO_SERVICE, NO_SERVER),
            ("stopped", HasServices, up, false, SERVES, SERVES),
            ("stopped while failing", HasServices, down, false, NO_SERVER, NO_SERVER),
            ("stopped, cleared its table", JustEmptied, down, false, NO_SERVICE, NO_SERVER),
            ("stopped, table being replaced", JustEmptied, up, false, SERVES, SERVES),
            ("stopped, table deleted", Empty, up, false, NO_SERVICE, SERVES),
            ("never started", Empty, "", false, NO_SERVICE, FLOATS),
            ("never started, manual table", HasServices, "", false, SERVES, FLOATS),
        ] {
            for (setup, has_running_table, expected) in [
                (Setup::Options, false, on_director),
                (Setup::Options, true, on_director),
                (Setup::VirtualServers, false, on_director),
                (Setup::BesideRules, false, on_director),
                (Setup::BesideRules, true, on_director),
                (Setup::FloatingIp, false, on_floating_ip),
                // tcpcheck got `--rules` from somewhere other than the options file.
                (Setup::FloatingIp, true, on_director),
            ] {
                let report = CheckReport {
                    vips: VipReport::parse(served),
                    is_current,
                    has_running_table,
                    ..CheckReport::default()
                };
                let found = assess(setup, table, &report, &vips);
                // A running table without a service on a VIP has a test of its own.
                if !has_running_table || found.obstacle != Some(Obstacle::NoService) {
                    let found = Assessment { is_serving: false, ..found };
                    assert_eq!(found, expected, "{setup:?}, {tcpcheck}: {report:?}");
                }
            }
        }
    }

    #[test]
    fn director_in_doubt_keeps_its_priority_and_does_not_claim_to_serve() {
        for (served, has_running_table, is_stale, expected) in [
            ("10.0.0.9 up", true, false, None),
            ("10.0.0.9 up", false, false, Some(Obstacle::NoRules)),
            ("10.0.0.9 up", true, true, Some(Obstacle::Stale)),
            ("10.0.0.9 down\n10.0.0.9 responding", true, false, Some(Obstacle::Errors)),
            ("10.0.0.9 down\n10.0.0.9 drained", true, false, Some(Obstacle::Drained)),
            ("10.0.0.8 up", true, false, Some(Obstacle::NoService)),
        ] {
            let report = CheckReport {
                vips: VipReport::parse(served),
                is_current: true,
                has_running_table,
                is_stale,
                ..CheckReport::default()
            };
            let found = assess(
                Setup::Implied { has_rules_option: false },
                HasServices,
                &report,
                &[[10, 0, 0, 9].into()],
            );
            assert_eq!((found.obstacle, found.is_serving), (expected, expected.is_none()), "{report:?}");
            assert_ne!(found.state, TrackState::Down, "{report:?}");
        }
    }
}

//! The events: where each applies, how it is played, and how it is undone.

use crate::application::Check;
use crate::machine::{Mistake, Rejected};
use crate::setup::{A, B, Kind, Node, Setup};
use crate::site::{SETTLE_INTERVALS, Site};

/// The length of a reboot or an outage in check intervals, which is enough for the checks to remove a server.
const OUTAGE_INTERVALS: usize = 8;
/// For how many check intervals a restarting firewall is open, which is enough for each director to pass a probe.
const OPEN_FIREWALL_INTERVALS: usize = 3;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Event {
    None,
    FirewallRestarts,
    ServerCrashes,
    ServerReboots,
    ServerLosesVip,
    AllServersLoseVip,
    ApplicationsFailAndRecover,
    ReleaseToUselessBackup,
    MasterLosesServers,
    MasterLosesPower,
    BootWithoutTable(Mistake),
}

impl Event {
    /// All events in the order of play. `None` defines the initial state, and the permanent ones come last.
    pub(crate) const ALL: [Self; 12] = [
        Self::None,
        Self::FirewallRestarts,
        Self::ServerCrashes,
        Self::ServerReboots,
        Self::ServerLosesVip,
        Self::AllServersLoseVip,
        Self::ApplicationsFailAndRecover,
        Self::ReleaseToUselessBackup,
        Self::MasterLosesServers,
        Self::MasterLosesPower,
        Self::BootWithoutTable(Mistake::EmptyRules),
        Self::BootWithoutTable(Mistake::MistypedOption),
    ];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::None => "none",
            Self::FirewallRestarts => "a server's firewall restarts",
            Self::ServerCrashes => "one server crashes",
            Self::ServerReboots => "one server reboots",
            Self::ServerLosesVip => "one server loses the VIP",
            Self::AllServersLoseVip => "all servers lose the VIP",
            Self::ApplicationsFailAndRecover => "all fail and recover",
            Self::ReleaseToUselessBackup => "release, b has no server",
            Self::MasterLosesServers => "a loses its servers",
            Self::MasterLosesPower => "a loses power",
            Self::BootWithoutTable(Mistake::EmptyRules) => "a boots with empty rules",
            Self::BootWithoutTable(Mistake::MistypedOption) => "a boots without tcpcheck",
        }
    }

    pub(crate) fn applies_to(self, setup: &Setup) -> bool {
        match self {
            Self::None | Self::ServerCrashes | Self::MasterLosesPower => true,
            Self::FirewallRestarts => setup.has_firewall,
            // To save time, the remaining events are played on the same setups without the firewall.
            _ if setup.has_firewall => self == Self::ServerLosesVip,
            Self::ServerLosesVip | Self::AllServersLoseVip | Self::MasterLosesServers => {
                setup.kind != Kind::FloatingIp
            }
            Self::BootWithoutTable(_) => setup.kind == Kind::Rules,
            _ => true,
        }
    }

    /// Returns true if director a stays out of service after the event.
    pub(crate) fn is_permanent(self) -> bool {
        matches!(self, Self::MasterLosesPower | Self::BootWithoutTable(_))
    }

    /// Plays the event and lets the site settle. Returns a remark if the event has a result of its own.
    pub(crate) fn play(self, site: &mut Site) -> Result<Option<String>, Rejected> {
        if let Self::BootWithoutTable(_) = self {
            site.power_off(A);
            site.begin_event(B);
        } else {
            site.begin_event(A);
        }
        let servers = site.setup.servers();
        match self {
            Self::None => return Ok(Some(watch_checks(site).to_owned())),
            Self::FirewallRestarts => {
                site.machine(servers[0]).set_firewall(false);
                site.clients.run(OPEN_FIREWALL_INTERVALS);
                site.machine(servers[0]).set_firewall(true);
            }
            Self::ServerCrashes => site.machine(servers[0]).application = None,
            Self::ServerReboots => {
                site.power_off(servers[0]);
                site.wait_for_timeouts();
                site.clients.run(OUTAGE_INTERVALS);
                site.power_on(servers[0], None)?;
            }
            Self::ServerLosesVip => site.machine(servers[0]).remove_loopback_vip(),
            Self::AllServersLoseVip => {
                for server in servers {
                    site.machine(server).remove_loopback_vip();
                }
            }
            Self::ApplicationsFailAndRecover => fail_and_recover(site),
            Self::ReleaseToUselessBackup => return Ok(Some(release_to_useless_backup(site))),
            Self::MasterLosesServers => set_can_serve(site, A, false),
            Self::MasterLosesPower => site.power_off(A),
            Self::BootWithoutTable(mistake) => site.power_on(A, Some(mistake))?,
        }

        if matches!(self, Self::ServerLosesVip | Self::AllServersLoseVip | Self::MasterLosesServers) {
            site.wait_for_timeouts();
        }
        site.settle();
        Ok(None)
    }

    /// Removes the fault, unless it has ended by itself or is permanent.
    pub(crate) fn undo(self, site: &mut Site) {
        let servers = site.setup.servers();
        match self {
            Self::ServerCrashes => site.machine(servers[0]).start_application(),
            Self::ServerLosesVip => site.machine(servers[0]).add_loopback_vip(),
            Self::AllServersLoseVip => {
                for server in servers {
                    site.machine(server).add_loopback_vip();
                }
            }
            Self::ReleaseToUselessBackup => {
                set_can_serve(site, B, true);
                site.run(A, "vrrpd resume");
            }
            Self::MasterLosesServers => set_can_serve(site, A, true),
            Self::None
            | Self::FirewallRestarts
            | Self::ServerReboots
            | Self::ApplicationsFailAndRecover
            | Self::MasterLosesPower
            | Self::BootWithoutTable(_) => {}
        }
    }
}

/// Reports whether any application gets more than one check per director, port and interval, or another kind of check.
fn watch_checks(site: &mut Site) -> &'static str {
    take_checks(site);
    site.settle();
    let expects_request = site.setup.health_port.is_some();
    for checks in take_checks(site) {
        for check in &checks {
            let from_same_source = checks
                .iter()
                .filter(|other| (other.source, other.port) == (check.source, check.port))
                .count();
            // Each end of the period may add a check.
            if check.has_request != expects_request || from_same_source > SETTLE_INTERVALS + 2 {
                return "extra connections";
            }
        }
    }
    "no extra connections"
}

fn take_checks(site: &mut Site) -> Vec<Vec<Check>> {
    let mut checks = Vec::new();
    for server in site.setup.servers() {
        checks.push(site.machine(server).application.as_ref().expect("an application").take_checks());
    }
    checks
}

fn fail_and_recover(site: &mut Site) {
    // The hosts of a floating IP each check only themselves. The backup fails first and recovers last, because the
    // VIP's path would otherwise depend on whose script runs next.
    let gap = if site.setup.kind == Kind::FloatingIp { 2 } else { 0 };
    let servers = site.setup.servers();
    for &server in servers.iter().rev() {
        set_healthy(site, server, false);
        site.clients.run(gap);
    }
    site.clients.run(OUTAGE_INTERVALS);
    for server in servers {
        set_healthy(site, server, true);
        site.clients.run(gap);
    }
}

/// Makes an application fail or pass its check. Without a health page, it must close its port to fail.
fn set_healthy(site: &mut Site, server: Node, is_healthy: bool) {
    let has_health_page = site.setup.health_port.is_some();
    let machine = site.machine(server);
    match &machine.application {
        Some(application) if has_health_page => application.set_healthy(is_healthy),
        _ if is_healthy => machine.start_application(),
        _ => machine.application = None,
    }
}

fn set_can_serve(site: &mut Site, director: Node, can_serve: bool) {
    if site.setup.kind == Kind::FloatingIp {
        set_healthy(site, director, can_serve);
    } else {
        site.set_isolated(director, !can_serve);
    }
}

fn release_to_useless_backup(site: &mut Site) -> String {
    set_can_serve(site, B, false);
    site.wait_for_timeouts();
    site.settle();
    let status = site.run(A, "vrrpd release --require-successor").expect("a has power");
    site.settle();
    format!("release exits with {status}")
}

//! Decides the table entry of a real server that has failed: weight 0, which keeps its connections, or none.
//!
//! `--quiescent`, `--reset-after`, `inhibit_on_failure`, a roll and the server's own weight all have a say.

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::table::{Server, ServiceEntry, ServiceKey, Table};

use super::host_state::HostState;
use crate::config::entry_endpoint;
use crate::config::zero_weight::{Cause, StickyClients, ZeroWeight};
use crate::monitor::service::manual_edits::edit::zero_weight;
use crate::monitor::{Monitor, MonitoredService};

/// The entry of a real server in one service.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Presence {
    /// The entry that the monitor wants, if any.
    Unchanged,
    /// The configured settings with weight 0. Hashing schedulers need their fallback flag for that.
    Idle,
    /// The kernel's current entry with weight 0, so that the server can finish its requests during a roll.
    Finishing(Server),
    Absent,
}

/// What [`presence`] needs to know about a real server.
#[derive(Clone, Copy, Debug, Default)]
struct ServerFacts {
    /// The weight that the monitor wants for the server's address.
    weight: Option<u32>,
    has_failed: bool,
    /// True if `drain --now` or an evacuation has taken the server out of the service.
    is_removed: bool,
    /// True if the time of `--reset-after` is over.
    is_overdue: bool,
    /// True if the server stays listed because its own weight is 0.
    is_parked: bool,
    /// The kernel's entry, if a roll has drained the server.
    in_roll: Option<Server>,
}

/// What [`presence`] needs to know about the options of the service, and about the host.
#[derive(Clone, Copy, Debug, Default)]
struct Policy {
    /// True if a failed server gets weight 0.
    quiesces: bool,
    after_failure: StickyClients,
    in_roll: StickyClients,
}

fn presence(server: &ServerFacts, effect: ZeroWeight, policy: Policy) -> Presence {
    let may_be_idle = server.has_failed && !server.is_removed && !server.is_overdue;
    let is_quiesced = policy.quiesces && effect.suffices_for(Cause::Failure(policy.after_failure));
    if may_be_idle && (is_quiesced || server.is_parked) {
        return Presence::Idle;
    }

    // Weight 0 comes from `inhibit_on_failure`. With a higher one, the same address is in service as the sorry server.
    let is_expired = server.has_failed && server.is_overdue && server.weight == Some(0);
    if server.weight.is_some() && !is_expired {
        return Presence::Unchanged;
    }

    match server.in_roll {
        Some(found) if effect.suffices_for(Cause::Roll(policy.in_roll)) => Presence::Finishing(found),
        _ if is_expired => Presence::Absent,
        _ => Presence::Unchanged,
    }
}

/// Gives each real server of the services in `want` the entry that [`presence`] decides.
pub(super) fn decide_entries(monitor: &Monitor, want: &mut Table, host: &HostState<'_>) {
    // Every write comes here, and most daemons with a keepalived.conf have none of these.
    let lists_failed_servers =
        monitor.is_quiescent() || monitor.resets_connections() || monitor.parks_idle_servers();
    if !lists_failed_servers && monitor.drains().of_rolls().is_empty() {
        return;
    }

    for service in monitor.services() {
        for key in service.keys() {
            if let Some(entry) = want.services.get_mut(key) {
                decide_service(monitor, service, key, entry, host);
            }
        }
    }
}

fn decide_service(
    monitor: &Monitor,
    service: &MonitoredService,
    key: &ServiceKey,
    entry: &mut ServiceEntry,
    host: &HostState<'_>,
) {
    let effect = ZeroWeight::in_table(key, &entry.service);
    let on_failure = monitor.failure_policy(service);
    let policy = Policy {
        quiesces: on_failure.quiesces(),
        after_failure: on_failure.sticky_clients(),
        in_roll: host.sticky_clients,
    };

    let (mut absent, mut idle) = (Vec::new(), Vec::new());
    for (_, config, server) in service.servers() {
        let endpoint = entry_endpoint(config, key);
        let is_rolled = monitor.drains().is_rolled(*config.endpoint);
        let facts = ServerFacts {
            weight: entry.servers.get(&endpoint).map(|wanted| wanted.weight),
            has_failed: !server.counts_as_up(),
            is_removed: server.health().removed,
            is_overdue: monitor.resets_connections() && server.grace_period().has_run_out(),
            is_parked: server.grace_period().is_parked(),
            in_roll: if is_rolled { host.kernel_entry(key, endpoint) } else { None },
        };

        match presence(&facts, effect, policy) {
            Presence::Unchanged => {}
            Presence::Idle => {
                idle.push((endpoint, zero_weight(config)));
                entry.service.enable_fallback();
            }
            Presence::Finishing(found) => idle.push((endpoint, Server { weight: 0, ..found })),
            Presence::Absent => absent.push(endpoint),
        }
    }

    // With direct routing, servers that differ only in their ports share an entry. It stays if one of them needs it.
    for endpoint in absent {
        entry.servers.remove(&endpoint);
    }
    for (endpoint, server) in idle {
        entry.servers.entry(endpoint).or_insert(server);
    }
}

/// Returns the servers that a roll has drained and that the services in `want` lack.
pub(super) fn missing_roll_servers(monitor: &Monitor, want: &Table) -> Vec<(ServiceKey, Endpoint)> {
    let mut missing = Vec::new();
    for server in monitor.drains().of_rolls() {
        for (key, endpoint) in monitor.table_entries(*server) {
            if want.services.get(&key).is_some_and(|entry| !entry.servers.contains_key(&endpoint)) {
                missing.push((key, endpoint));
            }
        }
    }
    missing
}

#[cfg(test)]
mod tests {
    use lvs_core::ipvs::table::Forward;

    use super::Presence::{Absent, Finishing, Idle, Unchanged};
    use super::*;

    #[test]
    fn failed_server_is_idle_only_where_that_strands_no_client() {
        let key = ServiceKey::tcp([10, 0, 0, 100], 80);
        let (plain, sticky) = (ZeroWeight::of(&key, "rr", false), ZeroWeight::of(&key, "rr", true));

        let removing = Policy::default();
        let quiescent = Policy { quiesces: true, ..removing };
        let resetting = Policy { after_failure: StickyClients::Move, ..quiescent };
        let rolling = Policy { in_roll: StickyClients::Move, ..removing };

        let found = Server::new(Forward::Route, 3);
        let healthy = ServerFacts { weight: Some(1), ..ServerFacts::default() };
        let failed = ServerFacts { has_failed: true, ..ServerFacts::default() };
        let overdue = ServerFacts { is_overdue: true, ..failed };
        let rolled = ServerFacts { in_roll: Some(found), ..failed };

        for (server, effect, policy, expected) in [
            (healthy, plain, quiescent, Unchanged),
            (failed, plain, removing, Unchanged),
            (failed, plain, quiescent, Idle),
            (failed, sticky, quiescent, Unchanged),
            (failed, sticky, resetting, Idle),
            (ServerFacts { is_removed: true, ..failed }, plain, resetting, Unchanged),
            (ServerFacts { is_parked: true, ..failed }, sticky, removing, Idle),
            (overdue, plain, resetting, Unchanged),
            (ServerFacts { weight: Some(0), ..overdue }, plain, resetting, Absent),
            (ServerFacts { weight: Some(1), ..overdue }, plain, resetting, Unchanged),
            (rolled, plain, removing, Finishing(found)),
            (rolled, plain, quiescent, Idle),
            (rolled, sticky, removing, Unchanged),
            (rolled, sticky, rolling, Finishing(found)),
        ] {
            assert_eq!(presence(&server, effect, policy), expected, "{server:?}, {effect:?}, {policy:?}");
        }
    }
}

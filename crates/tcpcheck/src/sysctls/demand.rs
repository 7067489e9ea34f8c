//! Decides which of the two sysctls must be on for failed and drained servers. In a healthy cluster, neither is. No I/O.
//!
//! Both apply to every server of the host. `expire_nodest_conn` turns any removal into a loss of connections, even one
//! that a script undoes at once. `expire_quiescent_template` moves the sticky clients of every server with weight 0.

use std::collections::BTreeSet;
use std::time::Duration;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::table::ServiceKey;

/// A real server in one IPVS service.
pub(crate) type Entry = (ServiceKey, Endpoint);

/// The servers to which this daemon gives weight 0 because of their health.
#[derive(Debug, Default)]
pub(crate) struct UnhealthyServers {
    /// Those of persistent services that are down, and whose returning clients must get another server.
    pub failed: BTreeSet<Entry>,
    /// Those of persistent services that only passive failure detection has reported.
    pub suspected: BTreeSet<Entry>,
    /// Those that stay in the table because their own weight is 0, provided that no client depends on them.
    pub parked: BTreeSet<Entry>,
    /// The parked servers that must leave after the time of a restart, even without clients.
    pub briefly_parked: BTreeSet<Entry>,
    /// True if a server of a persistent service has failed, is parked or is rolled.
    pub has_sticky_outage: bool,
    /// The services of this daemon. It is filled only while there is such a server.
    pub own_services: BTreeSet<ServiceKey>,
    /// The sticky servers that a roll on any director may be updating. The command sets the sysctl only on its own host.
    pub rolled: BTreeSet<Entry>,
}

/// What the kernel's counters show.
#[derive(Debug, Default)]
pub(super) struct Counters {
    pub idle: Vec<IdleServer>,
    /// True if another program's service has sticky clients. That program can set a weight of 0 at any time.
    pub has_foreign_templates: bool,
    /// True if a server that had weight 0 has got a higher one from another program.
    pub has_raised_weight: bool,
}

/// The kernel's counters of a server with weight 0.
#[derive(Clone, Copy, Debug)]
pub(super) struct IdleServer {
    pub entry: Entry,
    /// True if it has entries in the connection table, even of closed connections.
    pub has_connections: bool,
    pub has_open_connections: bool,
    /// True if it may have UDP flows, which never choose a server again.
    pub has_flows: bool,
    /// The number of packets that it has received, unless the kernel does not count them.
    pub packets: Option<u64>,
    pub has_templates: bool,
}

/// What the removal of a server does to its clients.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Removal {
    /// True if the server's connections are reset. Otherwise, they hang.
    pub resets: bool,
    /// True if the kernel drops the server's entries at once.
    pub flushes: bool,
    /// The longest timeout of a connection.
    pub lifetime: Duration,
}

/// Whether the daemon controls `expire_quiescent_template`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TemplateSysctl {
    Switchable,
    /// The administrator or a roll keeps it on.
    KeptOn,
    /// It is off, and the daemon may not change it.
    ReadOnly,
}

/// What the daemon must do about the sysctls.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Demand {
    pub expire_nodest_conn: bool,
    pub expire_quiescent_template: bool,
    /// True if no suspect of a persistent service may have weight 0, because the borrowed sysctl would move its clients.
    pub spares_sticky_suspects: bool,
    /// The failed servers that must be removed now, because nothing else can move their clients.
    pub stranding: BTreeSet<Entry>,
}

/// Returns true if `expire_quiescent_template` would move sticky clients that must keep their server.
pub(super) fn has_clients_that_must_stay(counters: &Counters, unhealthy: &UnhealthyServers) -> bool {
    let may_move = [&unhealthy.parked, &unhealthy.failed, &unhealthy.suspected, &unhealthy.rolled];
    let must_stay =
        |server: &IdleServer| server.has_templates && !may_move.iter().any(|set| set.contains(&server.entry));

    // A roll turns the sysctl on beside another program's service too.
    (counters.has_foreign_templates && unhealthy.rolled.is_empty()) || counters.idle.iter().any(must_stay)
}

/// Decides the demand. `has_orphans` is true if the connections of a removed server must end.
pub(super) fn decide(
    counters: &Counters,
    unhealthy: &UnhealthyServers,
    has_orphans: bool,
    template: TemplateSysctl,
    removal: Removal,
) -> Demand {
    // Without the sysctl, a client that reuses the port of a closed connection returns to a server with weight 0.
    let expire_nodest_conn = has_orphans || counters.idle.iter().any(|server| server.has_connections);

    let (mut must_move, mut stranding) = (BTreeSet::new(), BTreeSet::new());
    let mut has_diverted_suspect = false;
    for server in &counters.idle {
        let is_parked = unhealthy.parked.contains(&server.entry);
        if is_parked && removal_frees_clients(server, template, removal) {
            stranding.insert(server.entry);
        } else if !server.has_templates {
            continue;
        } else if is_parked || unhealthy.failed.contains(&server.entry) {
            must_move.insert(server.entry);
        } else if unhealthy.suspected.contains(&server.entry) {
            has_diverted_suspect = true;
        }
    }

    let may_be_on = match template {
        TemplateSysctl::Switchable => !has_clients_that_must_stay(counters, unhealthy),
        TemplateSysctl::KeptOn => true,
        TemplateSysctl::ReadOnly => false,
    };
    let is_needed = may_be_on && (!unhealthy.rolled.is_empty() || !must_move.is_empty());
    if !may_be_on {
        stranding.extend(must_move);
    }

    // The suspects get their weights back first.
    let spares_sticky_suspects = is_needed && template == TemplateSysctl::Switchable;
    let expire_quiescent_template = is_needed && !(spares_sticky_suspects && has_diverted_suspect);
    Demand { expire_nodest_conn, expire_quiescent_template, spares_sticky_suspects, stranding }
}

/// Returns true if a parked server has clients that its removal would free at once.
fn removal_frees_clients(server: &IdleServer, template: TemplateSysctl, removal: Removal) -> bool {
    let has_sticky_clients = server.has_templates && template != TemplateSysctl::KeptOn;
    (removal.flushes && has_sticky_clients)
        || (removal.resets && (server.has_open_connections || server.has_flows))
}

#[cfg(test)]
mod tests {
    use super::TemplateSysctl::{KeptOn, ReadOnly, Switchable};
    use super::*;

    const FAILED: u8 = 1;
    const SUSPECTED: u8 = 2;
    const DRAINED: u8 = 3;
    const PARKED: u8 = 4;
    const FLUSHES: Removal = Removal { resets: true, flushes: true, lifetime: Duration::ZERO };

    fn entry(server: u8) -> Entry {
        (ServiceKey::tcp([10, 0, 0, 100], 80), Endpoint::new([10, 0, 0, server], 80))
    }

    fn unused(server: u8) -> IdleServer {
        IdleServer {
            entry: entry(server),
            has_connections: false,
            has_open_connections: false,
            has_flows: false,
            packets: None,
            has_templates: false,
        }
    }

    fn busy(server: u8) -> IdleServer {
        IdleServer { has_connections: true, ..unused(server) }
    }

    fn sticky(server: u8) -> IdleServer {
        IdleServer { has_templates: true, ..unused(server) }
    }

    fn counters(idle: &[IdleServer]) -> Counters {
        Counters { idle: idle.to_vec(), ..Counters::default() }
    }

    #[test]
    fn sysctl_is_not_borrowed_beside_the_sticky_clients_of_another_program() {
        let unhealthy = UnhealthyServers { failed: [entry(FAILED)].into(), ..UnhealthyServers::default() };
        let counters = Counters { has_foreign_templates: true, ..counters(&[sticky(FAILED)]) };

        let expected = Demand { stranding: [entry(FAILED)].into(), ..Demand::default() };
        assert_eq!(decide(&counters, &unhealthy, false, Switchable, FLUSHES), expected);
        assert!(decide(&counters, &unhealthy, false, KeptOn, FLUSHES).stranding.is_empty());

        let in_roll = UnhealthyServers { rolled: [entry(FAILED)].into(), ..UnhealthyServers::default() };
        assert!(decide(&counters, &in_roll, false, Switchable, FLUSHES).expire_quiescent_template);
    }

    #[test]
    fn parked_server_leaves_only_if_that_frees_a_client() {
        let unhealthy = UnhealthyServers { parked: [entry(PARKED)].into(), ..UnhealthyServers::default() };
        let open = IdleServer { has_open_connections: true, ..busy(PARKED) };
        let flowing = IdleServer { has_flows: true, ..busy(PARKED) };
        let hangs = Removal { resets: false, flushes: false, ..FLUSHES };

        for (idle, template, removal, leaves, borrows) in [
            (vec![busy(PARKED)], Switchable, FLUSHES, false, false),
            (vec![open], Switchable, FLUSHES, true, false),
            (vec![open], Switchable, hangs, false, false),
            (vec![flowing], Switchable, FLUSHES, true, false),
            (vec![flowing], Switchable, hangs, false, false),
            (vec![sticky(PARKED)], Switchable, FLUSHES, true, false),
            (vec![sticky(PARKED)], KeptOn, FLUSHES, false, false),
            (vec![sticky(PARKED)], Switchable, hangs, false, true),
            (vec![sticky(PARKED)], ReadOnly, hangs, true, false),
            (vec![sticky(PARKED), sticky(DRAINED)], Switchable, hangs, true, false),
        ] {
            let demand = decide(&counters(&idle), &unhealthy, false, template, removal);
            let found = (!demand.stranding.is_empty(), demand.spares_sticky_suspects);
            assert_eq!(found, (leaves, borrows), "{idle:?}, {template:?}, {removal:?}");
        }
    }

    #[test]
    fn shared_roll_holds_the_template_sysctl_unless_that_moves_other_clients() {
        const ROLLED: u8 = 5;
        let unhealthy = UnhealthyServers { rolled: [entry(ROLLED)].into(), ..UnhealthyServers::default() };
        for (idle, template, expected) in [
            (vec![unused(ROLLED)], Switchable, true),
            (vec![sticky(ROLLED), unused(DRAINED)], Switchable, true),
            (vec![sticky(ROLLED), sticky(DRAINED)], Switchable, false),
            (vec![sticky(ROLLED)], ReadOnly, false),
        ] {
            let demand = decide(&counters(&idle), &unhealthy, false, template, FLUSHES);
            assert_eq!(demand.expire_quiescent_template, expected, "{idle:?}, {template:?}");
        }
    }

    #[test]
    fn each_sysctl_is_on_only_while_a_client_needs_it() {
        let unhealthy = UnhealthyServers {
            failed: [entry(FAILED)].into(),
            suspected: [entry(SUSPECTED)].into(),
            parked: [entry(PARKED)].into(),
            ..UnhealthyServers::default()
        };
        let nothing = Demand::default;
        let expires = || Demand { expire_nodest_conn: true, ..nothing() };
        let waits = || Demand { spares_sticky_suspects: true, ..nothing() };
        let moves = || Demand { expire_quiescent_template: true, ..waits() };
        let relies = || Demand { expire_quiescent_template: true, ..nothing() };
        let resets = || Demand { stranding: [entry(PARKED)].into(), ..nothing() };
        let removes = || Demand { stranding: [entry(FAILED)].into(), ..nothing() };

        for (idle, has_orphans, template, expected) in [
            (vec![], false, Switchable, nothing()),
            (vec![], true, Switchable, expires()),
            (vec![unused(FAILED), unused(DRAINED)], false, Switchable, nothing()),
            (vec![busy(FAILED)], false, Switchable, expires()),
            (vec![busy(DRAINED)], false, Switchable, expires()),
            (vec![sticky(FAILED)], false, Switchable, moves()),
            (vec![sticky(SUSPECTED)], false, Switchable, nothing()),
            (vec![sticky(DRAINED)], false, Switchable, nothing()),
            (vec![sticky(FAILED), sticky(SUSPECTED)], false, Switchable, waits()),
            (vec![sticky(FAILED), unused(SUSPECTED)], false, Switchable, moves()),
            (vec![sticky(FAILED), sticky(SUSPECTED)], false, KeptOn, relies()),
            (vec![sticky(FAILED), unused(DRAINED)], false, Switchable, moves()),
            (vec![sticky(FAILED), sticky(DRAINED)], false, Switchable, removes()),
            (vec![sticky(FAILED), sticky(DRAINED)], false, KeptOn, relies()),
            (vec![sticky(FAILED)], false, ReadOnly, removes()),
            (vec![unused(FAILED), sticky(DRAINED)], false, ReadOnly, nothing()),
            (vec![busy(PARKED)], false, Switchable, expires()),
            (vec![IdleServer { has_open_connections: true, ..unused(PARKED) }], false, Switchable, resets()),
            (vec![sticky(PARKED)], false, Switchable, resets()),
        ] {
            let demand = decide(&counters(&idle), &unhealthy, has_orphans, template, FLUSHES);
            assert_eq!(demand, expected, "{idle:?}, {has_orphans}, {template:?}");
        }
    }
}

//! Selects the services whose templates are corrected.

use std::collections::BTreeSet;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::plan::Timeouts;
use lvs_core::ipvs::table::{Forward, Protocol, Service, ServiceKey};

use crate::peers::kernel::refresh_period;
use crate::peers::resync::server_changes::LocalTable;
use crate::peers::sync_message::FTP;

/// Returns the persistent TCP services with direct routing that have one template per client address and port.
pub(super) fn correctable(table: &LocalTable) -> BTreeSet<Endpoint> {
    let mut vips = BTreeSet::new();
    for (state, servers) in &table.services {
        let ServiceKey::Addr { protocol: Protocol::Tcp, vip } = state.key else { continue };
        let Service { persistence: Some(_), engine: None, netmask, scheduler, .. } = &state.service else {
            continue;
        };
        let groups_clients = *netmask != Service::new(scheduler, state.key.family()).netmask;
        let covers_all_ports = [0, FTP].contains(&vip.port);
        let is_routed = servers.values().all(|state| state.server.forward == Forward::Route);
        if is_routed && !groups_clients && !covers_all_ports {
            vips.insert(vip);
        }
    }
    vips
}

/// Returns true if a master should set the refresh period. That applies to all services, so no entry may be
/// short-lived enough to expire on the backup between two reports.
pub(in crate::peers::resync) fn needs_refresh_period(table: &LocalTable, timeouts: Timeouts) -> bool {
    let persistence = table.services.iter().filter_map(|(state, _)| state.service.persistence);
    let shortest = persistence.fold(timeouts.tcp.min(timeouts.udp), u32::min);
    shortest >= 2 * refresh_period::SECONDS.unsigned_abs() && !correctable(table).is_empty()
}

#[cfg(test)]
mod tests {
    use lvs_core::addr::Family;
    use lvs_core::ipvs::table::Server;
    use lvs_core::ipvs::{ServerState, ServiceState, Stats};

    use super::*;

    type Change = fn(&mut ServiceState, &mut Server);

    /// Returns a table with one persistent web service, after `change`.
    fn table(change: Change) -> LocalTable {
        let (endpoint, stats) = (Endpoint::new([10, 0, 0, 1], 80), Stats::default());
        let service = Service { persistence: Some(600), ..Service::new("rr", Family::Inet) };
        let mut service = ServiceState { key: ServiceKey::tcp([10, 0, 0, 100], 80), service, stats };
        let mut server = Server::new(Forward::Route, 1);
        change(&mut service, &mut server);

        let server = ServerState { endpoint, server, active: 0, inactive: 0, persistent: 0, stats };
        LocalTable { services: vec![(service, [(endpoint, server)].into())], drops_entries: false }
    }

    #[test]
    fn other_kinds_of_services_are_left_alone() {
        assert_eq!(correctable(&table(|_, _| {})).len(), 1);
        let changes: [Change; 6] = [
            |state, _| state.service.persistence = None,
            |state, _| state.service.netmask = 0xffff_ff00,
            |state, _| state.service.engine = Some("sip".to_owned()),
            |state, _| state.key = ServiceKey::tcp([10, 0, 0, 100], FTP),
            |state, _| state.key = ServiceKey::Mark { mark: 7, family: Family::Inet },
            |_, server| server.forward = Forward::Masq,
        ];
        assert_eq!(changes.map(|change| correctable(&table(change)).len()), [0; 6]);
    }

    #[test]
    fn short_timeouts_rule_out_the_refresh_period() {
        let usual = Timeouts { tcp: 900, tcp_fin: 120, udp: 300 };
        assert!(needs_refresh_period(&table(|_, _| {}), usual));
        assert!(!needs_refresh_period(&table(|_, _| {}), Timeouts { udp: 5, ..usual }));
        assert!(!needs_refresh_period(&table(|state, _| state.service.persistence = Some(5)), usual));
    }
}

//! Limits how long a parked server keeps clients that its removal cannot free at once. No I/O.
//!
//! A removal makes such connections hang until they expire, and a script cannot edit the server meanwhile. The server
//! therefore stays for the time of a restart, and for good if its entries belong to finished clients.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use lvs_core::time::Time;

use super::demand::{Entry, IdleServer, TemplateSysctl, UnhealthyServers};

/// How long a parked server stays although it has clients.
const RESTART_TIME: Duration = Duration::from_secs(30);

/// For each parked server, when it was first seen, and how many packets it had received by the end of its time.
#[derive(Default)]
pub(super) struct RestartTimes(BTreeMap<Entry, (Time, Option<u64>)>);

impl RestartTimes {
    /// Returns the servers that must leave the table.
    pub(super) fn observe(
        &mut self,
        idle: &[IdleServer],
        unhealthy: &UnhealthyServers,
        template: TemplateSysctl,
        now: Time,
    ) -> BTreeSet<Entry> {
        let before = std::mem::take(&mut self.0);
        let mut overdue = BTreeSet::new();
        for server in idle.iter().filter(|server| unhealthy.parked.contains(&server.entry)) {
            let (since, packets) = before.get(&server.entry).copied().unwrap_or((now, server.packets));
            if now.since(since) <= RESTART_TIME {
                self.0.insert(server.entry, (since, server.packets));
                continue;
            }

            // Sticky clients would keep the sysctl borrowed, which affects the other servers too.
            let needs_sysctl = server.has_templates && template != TemplateSysctl::KeptOn;
            let is_in_use =
                if server.packets.is_some() { server.packets > packets } else { server.has_connections };
            if needs_sysctl || is_in_use || unhealthy.briefly_parked.contains(&server.entry) {
                overdue.insert(server.entry);
            }
            self.0.insert(server.entry, (since, packets));
        }
        overdue
    }
}

#[cfg(test)]
mod tests {
    use lvs_core::addr::Endpoint;
    use lvs_core::ipvs::table::ServiceKey;

    use super::TemplateSysctl::{KeptOn, Switchable};
    use super::*;

    #[test]
    fn server_leaves_after_the_time_of_a_restart_only_if_it_still_has_clients() {
        let entry = (ServiceKey::tcp([10, 0, 0, 100], 80), Endpoint::new([10, 0, 0, 1], 80));
        let parked = UnhealthyServers { parked: [entry].into(), ..UnhealthyServers::default() };
        let hashed = UnhealthyServers {
            parked: [entry].into(),
            briefly_parked: [entry].into(),
            ..UnhealthyServers::default()
        };

        for (unhealthy, last_packet_at, has_templates, template, expected) in [
            (&parked, Some(0), false, Switchable, None),
            (&parked, Some(30), false, Switchable, None),
            (&parked, Some(99), false, Switchable, Some(31)),
            (&parked, None, false, Switchable, Some(31)),
            (&parked, Some(0), true, Switchable, Some(31)),
            (&parked, Some(0), true, KeptOn, None),
            (&hashed, Some(0), false, Switchable, Some(31)),
        ] {
            let mut times = RestartTimes::default();
            let leaves_at = (0..100).find(|second: &u64| {
                let server = IdleServer {
                    entry,
                    has_connections: true,
                    has_open_connections: false,
                    has_flows: false,
                    packets: last_packet_at.map(|last: u64| 7 + last.min(*second)),
                    has_templates,
                };
                let now = Time::ZERO + Duration::from_secs(*second);
                !times.observe(&[server], unhealthy, template, now).is_empty()
            });
            assert_eq!(
                leaves_at, expected,
                "packets until {last_packet_at:?} s, {has_templates}, {template:?}"
            );
        }
    }
}

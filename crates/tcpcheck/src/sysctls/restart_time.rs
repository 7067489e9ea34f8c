//! Limits how long a parked server keeps clients that its removal cannot free at once. No I/O.
//!
//! A removal makes such connections hang until they expire, and a script cannot edit the server meanwhile. The server
//! therefore stays for the time of a restart, and for good if its entries belong to finished clients.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use lvs_core::time::Time;

use super::demand::{Entry, IdleServer, TemplateSysctl};

/// How long a parked server stays although it has clients.
const RESTART_TIME: Duration = Duration::from_secs(30);

/// For each parked server, when it was first seen, and how many packets it had received by the end of its time.
#[derive(Default)]
pub(super) struct RestartTimes(BTreeMap<Entry, (Time, u64)>);

impl RestartTimes {
    /// Returns the servers that must leave the table.
    pub(super) fn observe(
        &mut self,
        idle: &[IdleServer],
        parked: &BTreeSet<Entry>,
        template: TemplateSysctl,
        now: Time,
    ) -> BTreeSet<Entry> {
        let before = std::mem::take(&mut self.0);
        let mut overdue = BTreeSet::new();
        for server in idle.iter().filter(|server| parked.contains(&server.entry)) {
            let (since, packets) = before.get(&server.entry).copied().unwrap_or((now, server.packets));
            if now.since(since) <= RESTART_TIME {
                self.0.insert(server.entry, (since, server.packets));
                continue;
            }

            // Sticky clients would keep the sysctl borrowed, which affects the other servers too.
            let needs_sysctl = server.has_templates && template != TemplateSysctl::KeptOn;
            if needs_sysctl || server.packets > packets {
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
        for (last_packet_at, has_templates, template, expected) in [
            (0, false, Switchable, None),
            (30, false, Switchable, None),
            (99, false, Switchable, Some(31)),
            (0, true, Switchable, Some(31)),
            (0, true, KeptOn, None),
        ] {
            let mut times = RestartTimes::default();
            let leaves_at = (0..100).find(|second: &u64| {
                let server = IdleServer {
                    entry,
                    has_connections: true,
                    has_open_connections: false,
                    has_flows: false,
                    packets: 7 + second.min(&last_packet_at),
                    has_templates,
                };
                let now = Time::ZERO + Duration::from_secs(*second);
                !times.observe(&[server], &[entry].into(), template, now).is_empty()
            });
            assert_eq!(
                leaves_at, expected,
                "packets until {last_packet_at} s, {has_templates}, {template:?}"
            );
        }
    }
}

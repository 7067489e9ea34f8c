//! Finds the parked servers that still get the packets of a UDP flow, where no sysctl can move it. No I/O.
//!
//! A removal makes such a flow expire after five minutes. Until then it hangs, whether the server is listed or not. The
//! server therefore stays for the time of a restart, and for good if its entries belong to finished clients.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use lvs_core::time::Time;

use super::demand::{Entry, IdleServer};

/// How long the packets to a parked server are ignored.
const RESTART_TIME: Duration = Duration::from_secs(30);

/// For each parked server with flows, when it was first seen, and how many of its packets have been ignored.
#[derive(Default)]
pub(super) struct LiveFlows(BTreeMap<Entry, (Time, u64)>);

impl LiveFlows {
    /// Returns the servers that must leave the table.
    pub(super) fn observe(
        &mut self,
        idle: &[IdleServer],
        parked: &BTreeSet<Entry>,
        now: Time,
    ) -> BTreeSet<Entry> {
        let before = std::mem::take(&mut self.0);
        let mut receiving = BTreeSet::new();
        for server in idle.iter().filter(|server| server.has_flows && parked.contains(&server.entry)) {
            let (since, mut ignored) = before.get(&server.entry).copied().unwrap_or((now, server.packets));
            if now.since(since) <= RESTART_TIME {
                ignored = server.packets;
            }

            if server.packets > ignored {
                receiving.insert(server.entry);
            }
            self.0.insert(server.entry, (since, ignored));
        }
        receiving
    }
}

#[cfg(test)]
mod tests {
    use lvs_core::addr::{Endpoint, Family};
    use lvs_core::ipvs::table::ServiceKey;

    use super::*;

    #[test]
    fn server_leaves_with_the_first_packet_after_the_time_of_a_restart() {
        let entry = (ServiceKey::Mark { mark: 1, family: Family::Inet }, Endpoint::new([10, 0, 0, 1], 0));
        for (last_packet_at, expected) in [(0, None), (30, None), (99, Some(31))] {
            let mut flows = LiveFlows::default();
            let leaves_at = (0..100).find(|second: &u64| {
                let server = IdleServer {
                    entry,
                    has_connections: true,
                    has_open_connections: false,
                    has_flows: true,
                    packets: 7 + second.min(&last_packet_at),
                    has_templates: false,
                };
                !flows
                    .observe(&[server], &[entry].into(), Time::ZERO + Duration::from_secs(*second))
                    .is_empty()
            });
            assert_eq!(leaves_at, expected, "packets until {last_packet_at} s");
        }
    }
}

//! Detects manual edits of services and individual real servers in the IPVS table.

use std::collections::BTreeSet;

use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::table::{Forward, Server, Table, Tunnel};

use super::edit::same_options;

/// Which changes of a real server's settings count as edits.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum ServerEdits {
    /// Only another weight does.
    #[default]
    Weight,
    /// Other thresholds and another forwarding method do too.
    AllSettings,
}

impl ServerEdits {
    fn include(self, now: &Server, wanted: &Server) -> bool {
        // Before Linux 5.3, the kernel itself replaces other tunnel types with IPIP.
        let is_substitute =
            now.forward == Forward::Tunnel(Tunnel::Ipip) && matches!(wanted.forward, Forward::Tunnel(_));
        let forward = if is_substitute { wanted.forward } else { now.forward };
        match self {
            Self::Weight => now.weight != wanted.weight,
            Self::AllSettings => Server { forward, ..*now } != *wanted,
        }
    }
}

/// Returns the edits between the `known` and the `found` table that deviate from `want`.
///
/// A service that has disappeared or lost all its servers counts as flushed, not as manually edited.
pub(crate) fn changes(known: &Table, found: &Table, want: &Table, server_edits: ServerEdits) -> Vec<Op> {
    let mut changes = Vec::new();
    for (key, wanted) in &want.services {
        let (Some(was), Some(is)) = (known.services.get(key), found.services.get(key)) else { continue };
        if was == is || is.servers.is_empty() && !was.servers.is_empty() {
            continue;
        }
        if !same_options(&is.service, &was.service) && !same_options(&is.service, &wanted.service) {
            changes.push(Op::EditService(*key, is.service.clone()));
        }
        let endpoints: BTreeSet<_> = was.servers.keys().chain(is.servers.keys()).collect();
        for endpoint in endpoints {
            let (before, now) = (was.servers.get(endpoint), is.servers.get(endpoint));
            let op = match (now, wanted.servers.get(endpoint)) {
                _ if before == now => continue,
                (Some(now), None) => Op::AddServer(*key, *endpoint, *now),
                (Some(now), Some(wanted)) if server_edits.include(now, wanted) => {
                    Op::EditServer(*key, *endpoint, *now)
                }
                (None, Some(_)) => Op::DelServer(*key, *endpoint),
                _ => continue,
            };
            changes.push(op);
        }
    }
    changes
}

#[cfg(test)]
mod tests {
    use lvs_core::addr::{Endpoint, Family};
    use lvs_core::ipvs::table::{Service, ServiceEntry, ServiceKey};

    use super::*;

    /// A table with one service, and its servers with their weights.
    fn table(servers: &[(u8, u32)]) -> Table {
        let mut entry = ServiceEntry::new(Service::new("rr", Family::Inet));
        let server = |(last, weight): &(u8, u32)| {
            (Endpoint::new([10, 0, 0, *last], 80), Server::new(Forward::Route, *weight))
        };
        entry.servers = servers.iter().map(server).collect();
        Table { services: [(ServiceKey::tcp([10, 0, 0, 100], 80), entry)].into() }
    }

    fn lines(known: &[(u8, u32)], found: &[(u8, u32)], want: &[(u8, u32)]) -> Vec<String> {
        let ops = changes(&table(known), &table(found), &table(want), ServerEdits::Weight);
        ops.iter()
            .map(|op| op.to_string().replace(" -t 10.0.0.100:80 -r 10.0.0.", " ").replace(":80", ""))
            .collect()
    }

    #[test]
    fn distinguishes_manual_edits_from_own_changes() {
        let all = &[(1, 1), (2, 1)];
        assert_eq!(lines(all, &[(1, 0), (2, 1)], all), ["-e 1 -g -w 0"]);
        assert_eq!(lines(all, &[(2, 1), (9, 1)], all), ["-d 1", "-a 9 -g -w 1"]);
        assert_eq!(
            lines(&[(1, 0), (2, 1)], all, &[(1, 0), (2, 1)]),
            ["-e 1 -g -w 1"],
            "the weight was restored"
        );
        assert!(lines(all, &[(1, 1)], &[(1, 1)]).is_empty(), "the table is in the desired state");
        assert!(lines(&[(1, 1)], &[(1, 1)], all).is_empty(), "the kernel rejected our own operation");
        assert!(lines(all, &[], all).is_empty(), "an empty service was cleared");
        assert!(changes(&table(all), &Table::default(), &table(all), ServerEdits::Weight).is_empty());
    }
}

//! Detects manual edits of services and individual real servers in the IPVS table.

use std::collections::BTreeSet;

use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::table::{Forward, Server, ServiceEntry, ServiceKey, Tunnel};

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

/// A change that another program has made.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Edit {
    pub op: Op,
    /// The settings that an edit of a real server has replaced.
    pub before: Option<Server>,
}

impl Edit {
    /// Returns true if it has taken a server's weight away.
    pub(crate) fn closes_server(&self) -> bool {
        matches!(self.op, Op::EditServer(.., Server { weight: 0, .. }))
            && self.before.is_some_and(|s| s.weight > 0)
    }
}

/// Returns the edits between the `known` and the `found` state of a service.
///
/// A service that has lost all its servers counts as flushed, not as manually edited.
pub(crate) fn edits(
    key: ServiceKey,
    known: Option<&ServiceEntry>,
    found: &ServiceEntry,
    server_edits: ServerEdits,
) -> Vec<Edit> {
    let (mut edits, empty) = (Vec::new(), ServiceEntry::new(found.service.clone()));
    let known = known.unwrap_or(&empty);
    if known == found || (found.servers.is_empty() && !known.servers.is_empty()) {
        return edits;
    }

    if !same_options(&found.service, &known.service) {
        edits.push(Edit { op: Op::EditService(key, found.service.clone()), before: None });
    }
    for endpoint in BTreeSet::from_iter(known.servers.keys().chain(found.servers.keys())) {
        let before = known.servers.get(endpoint);
        let op = match (before, found.servers.get(endpoint)) {
            (None, Some(now)) => Op::AddServer(key, *endpoint, *now),
            (Some(before), Some(now)) if server_edits.include(now, before) => {
                Op::EditServer(key, *endpoint, *now)
            }
            (Some(_), None) => Op::DelServer(key, *endpoint),
            _ => continue,
        };
        edits.push(Edit { op, before: before.copied() });
    }
    edits
}

#[cfg(test)]
mod tests {
    use lvs_core::addr::{Endpoint, Family};
    use lvs_core::ipvs::table::Service;

    use super::*;

    /// A service, and its servers with their weights.
    fn entry(servers: &[(u8, u32)]) -> ServiceEntry {
        let server = |(last, weight): &(u8, u32)| {
            (Endpoint::new([10, 0, 0, *last], 80), Server::new(Forward::Route, *weight))
        };
        ServiceEntry {
            service: Service::new("rr", Family::Inet),
            servers: servers.iter().map(server).collect(),
        }
    }

    fn lines(known: &[(u8, u32)], found: &[(u8, u32)]) -> Vec<String> {
        let key = ServiceKey::tcp([10, 0, 0, 100], 80);
        let edits = edits(key, Some(&entry(known)), &entry(found), ServerEdits::Weight);
        let shorten = |line: String| line.replace(" -t 10.0.0.100:80 -r 10.0.0.", " ").replace(":80", "");
        edits.iter().map(|edit| shorten(edit.op.to_string())).collect()
    }

    #[test]
    fn each_difference_is_an_edit_unless_the_service_was_cleared() {
        let all = &[(1, 1), (2, 1)];
        assert_eq!(lines(all, &[(1, 0), (2, 1)]), ["-e 1 -g -w 0"]);
        assert_eq!(lines(all, &[(2, 1), (9, 1)]), ["-d 1", "-a 9 -g -w 1"]);
        assert_eq!(lines(&[(1, 0), (2, 1)], all), ["-e 1 -g -w 1"]);
        assert!(lines(all, all).is_empty());
        assert!(lines(all, &[]).is_empty());
    }
}

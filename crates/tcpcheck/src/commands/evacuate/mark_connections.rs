//! The connections that reach the evacuated servers through a firewall mark.
//!
//! The counters of a mark mix all protocols, and its service names no VIP. Only the connection table has those facts.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, BufRead, BufReader};
use std::net::IpAddr;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::connection::{self, Connection};
use lvs_core::ipvs::table::{Protocol, ServiceKey};
use lvs_core::sys::file;

use crate::commands::drain_wait::TableEntries;
use crate::drain::evacuation::is_mark;

/// One reading of the connection table.
#[derive(Debug, Default)]
pub(super) struct MarkConnections {
    /// The number of UDP flows of each server that has any.
    pub flows: BTreeMap<IpAddr, u64>,
    /// The addresses to which the clients have connected.
    pub vips: BTreeSet<IpAddr>,
    /// The state and the remaining seconds of each other connection, by its client and its virtual service.
    timers: BTreeMap<(Endpoint, Endpoint), (String, u64)>,
}

impl MarkConnections {
    /// Reads the connections of these entries. The table can be large, so it is read only if one of them is in a mark.
    pub(super) fn read(entries: &TableEntries) -> io::Result<Self> {
        if !entries.iter().any(|(key, _)| is_mark(key)) {
            return Ok(Self::default());
        }
        Self::parse(BufReader::new(file::open(connection::PATH)?), entries)
    }

    fn parse(mut table: impl BufRead, entries: &TableEntries) -> io::Result<Self> {
        let servers: BTreeSet<_> =
            entries.iter().filter(|(key, _)| is_mark(key)).map(|(_, server)| server.addr).collect();
        let by_address: BTreeSet<_> = entries.iter().map(|(key, server)| (*key, server.addr)).collect();

        let (mut found, mut line) = (Self::default(), Vec::new());
        while let Some(text) = connection::next_line(&mut table, &mut line)? {
            let Some(entry) = connection::parse(&text) else { continue };
            let is_template = entry.client.port == 0;
            if is_template || !servers.contains(&entry.server.addr) || has_own_service(&entry, &by_address) {
                continue;
            }

            found.vips.insert(entry.virtual_service.addr);
            if entry.protocol == "UDP" {
                *found.flows.entry(entry.server.addr).or_default() += 1;
            } else {
                found
                    .timers
                    .insert((entry.client, entry.virtual_service), (entry.state.to_owned(), entry.expires));
            }
        }
        Ok(found)
    }

    /// Returns true if only UDP flows have had packets since a reading that is at least a second older.
    pub(super) fn is_quiet_since(&self, earlier: &Self) -> bool {
        // Each packet restarts its connection's timer. An overdue timer stays at 0.
        self.timers.iter().all(|(id, (state, expires))| match earlier.timers.get(id) {
            Some((old_state, old_expires)) => state == old_state && (expires < old_expires || *expires == 0),
            None => false,
        })
    }
}

/// Returns true if the connection's server is in a service for the connection's own address and protocol.
fn has_own_service(entry: &Connection<'_>, entries: &BTreeSet<(ServiceKey, IpAddr)>) -> bool {
    let protocol = match entry.protocol {
        "UDP" => Protocol::Udp,
        "SCTP" => Protocol::Sctp,
        _ => Protocol::Tcp,
    };
    let any_port = Endpoint { port: 0, ..entry.virtual_service };
    let keys = [entry.virtual_service, any_port].map(|vip| ServiceKey::Addr { protocol, vip });
    keys.iter().any(|key| entries.contains(&(*key, entry.server.addr)))
}

#[cfg(test)]
mod tests {
    use lvs_core::addr::Family;

    use super::*;

    /// Parses connections for the server 10.0.0.1, which is in a mark and in the UDP service 10.0.0.100:53.
    fn parse(table: &str) -> MarkConnections {
        let mark = ServiceKey::Mark { mark: 7, family: Family::Inet };
        let dns = ServiceKey::Addr { protocol: Protocol::Udp, vip: Endpoint::new([10, 0, 0, 100], 53) };
        let entries = [(mark, Endpoint::new([10, 0, 0, 1], 0)), (dns, Endpoint::new([10, 0, 0, 1], 53))];
        MarkConnections::parse(table.as_bytes(), &entries.into()).unwrap()
    }

    #[test]
    fn templates_and_flows_of_other_services_or_servers_do_not_count() {
        let found = parse(
            "UDP 09090909 1000 0A000065 01BB 0A000001 01BB UDP 300
             UDP 09090909 1001 0A000064 0035 0A000001 0035 UDP 300
             UDP 09090909 1002 0A000065 01BB 0A000002 01BB UDP 300
             IP  09090909 0000 00000007 0000 0A000001 0000 ASSURED 300",
        );

        assert_eq!(found.flows, [(IpAddr::from([10, 0, 0, 1]), 1)].into());
        assert_eq!(found.vips, [IpAddr::from([10, 0, 0, 101])].into());
    }

    #[test]
    fn restarted_timer_shows_a_packet() {
        let with = |timer: &str| parse(&format!("TCP 09090909 1000 0A000064 0050 0A000001 0050 {timer}"));
        for (earlier, later, is_quiet) in [
            ("ESTABLISHED 899", "ESTABLISHED 898", true),
            ("FIN_WAIT 0", "FIN_WAIT 0", true),
            ("ESTABLISHED 899", "", true),
            ("ESTABLISHED 899", "ESTABLISHED 899", false),
            ("ESTABLISHED 899", "FIN_WAIT 119", false),
            ("", "SYN_RECV 59", false),
        ] {
            assert_eq!(with(later).is_quiet_since(&with(earlier)), is_quiet, "{earlier}, {later}");
        }
    }
}

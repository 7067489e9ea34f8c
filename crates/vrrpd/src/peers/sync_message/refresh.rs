//! Records for a backup that may already know the connection.
//!
//! The receiving kernel replaces the state and timeout of an existing entry, so a refresh must not leave the backup with worse
//! data than the kernel's own synchronization gave it.

use std::ops::Range;
use std::time::Duration;

use lvs_core::ipvs::connection::Connection;
use lvs_core::ipvs::table::{Forward, Protocol};

use super::{FTP, Servers, records};

/// The position of the state in a record.
const STATE: Range<usize> = 8..10;
/// The position of the timeout in a record.
const TIMEOUT: Range<usize> = 20..24;
/// IP_VS_CTPL_S_ASSURED: the template has had an established connection, so the `drop_entry` defense keeps it.
const ASSURED: u16 = 1;
/// The kernel extends an expired template by this many seconds while it still has connections.
const TEMPLATE_EXTENSION_SECS: u64 = 60;

/// The policy for periodically resending the connection table to a backup: which entries are sent, and with which
/// timeouts.
#[derive(Clone, Copy, Debug)]
pub struct Refresh {
    horizon_secs: u64,
    extends_established: bool,
    templates_only: bool,
}

impl Refresh {
    /// Creates the policy. `horizon` is the longest time until the connection table is sent again.
    pub fn new(horizon: Duration) -> Self {
        Self { horizon_secs: horizon.as_secs(), extends_established: false, templates_only: false }
    }

    /// Keeps established TCP connections on the backup until the next transfer, in case a packet renews them on the master.
    ///
    /// Only safe if the receiver never sends the entries back, because each round trip would extend them again.
    #[must_use]
    pub fn extend_established(self, extends_established: bool) -> Self {
        Self { extends_established, ..self }
    }

    /// Omits the connections of persistent services, as `net.ipv4.vs.sync_persist_mode` does.
    #[must_use]
    pub fn templates_only(self, templates_only: bool) -> Self {
        Self { templates_only, ..self }
    }

    /// Returns the records for one entry of the connection table, or none if the entry must not be sent.
    pub fn records(self, c: &Connection<'_>, servers: &Servers) -> impl Iterator<Item = Vec<u8>> + use<> {
        let timeout = self.timeout_secs(c, servers).map(|secs| u32::try_from(secs).unwrap_or(u32::MAX));
        let is_assured = c.state == "ASSURED";
        records(c, servers).filter_map(move |mut record| {
            record[TIMEOUT].copy_from_slice(&timeout?.to_be_bytes());
            if is_assured {
                record[STATE].copy_from_slice(&ASSURED.to_be_bytes());
            }
            Some(record)
        })
    }

    fn timeout_secs(self, c: &Connection<'_>, servers: &Servers) -> Option<u64> {
        let protocol = match c.protocol {
            "TCP" => Some(Protocol::Tcp),
            "UDP" => Some(Protocol::Udp),
            _ => None,
        };
        let (_, forwarding) = servers.find(protocol, c.virtual_service, c.server)?;
        // The receiver reads 0 as "use the full default timeout", which would revive an entry that is about to expire.
        let remaining = c.expires.max(1);
        if c.client.port == 0 {
            // The receiver reuses a template's timeout after each new connection, so it gets the full persistence time. The last
            // transfer before the template expires corrects that: a stale template would override the client's next server.
            let expires_soon = remaining <= self.horizon_secs.max(TEMPLATE_EXTENSION_SECS);
            let full = forwarding.persistence.filter(|_| !expires_soon).map(u64::from);
            return Some(full.unwrap_or(remaining));
        }
        // The kernel synchronizes the sequence offsets of its FTP helper. They are not in /proc, and a record would clear them.
        let has_sequence_offsets = protocol == Some(Protocol::Tcp)
            && c.virtual_service.port == FTP
            && forwarding.forward == Forward::Masq;
        if has_sequence_offsets || self.templates_only && forwarding.persistence.is_some() {
            return None;
        }
        match c.state {
            "ESTABLISHED" if self.extends_established => Some(remaining.saturating_add(self.horizon_secs)),
            "ESTABLISHED" | "FIN_WAIT" | "CLOSE_WAIT" | "LAST_ACK" | "UDP" => Some(remaining),
            // Unfinished handshakes stay local, or a SYN flood would fill the backup too.
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use lvs_core::addr::{Endpoint, Family};
    use lvs_core::ipvs::connection::parse;
    use lvs_core::ipvs::table::{Server, Service, ServiceEntry, ServiceKey, Table};

    /// Returns the state and timeout that `refresh` sends for an entry of a NAT service with 600 s of persistence.
    fn sent(refresh: Refresh, protocol: Protocol, ports: (u16, u16), state: &str) -> Option<(u16, u32)> {
        let (client_port, port) = ports;
        let mut entry =
            ServiceEntry::new(Service { persistence: Some(600), ..Service::new("rr", Family::Inet) });
        entry.servers.insert(Endpoint::new([10, 0, 0, 11], port), Server::new(Forward::Masq, 1));
        let key = ServiceKey::Addr { protocol, vip: Endpoint::new([10, 0, 0, 200], port) };
        let servers = Servers::new(&Table { services: [(key, entry)].into() });
        let name = if protocol == Protocol::Tcp { "TCP" } else { "UDP" };
        let line =
            format!("{name} 0A000001 {client_port:04X} 0A0000C8 {port:04X} 0A00000B {port:04X} {state}");
        let record = refresh.records(&parse(&line).unwrap(), &servers).last()?;
        let state = u16::from_be_bytes(record[STATE].try_into().unwrap());
        Some((state, u32::from_be_bytes(record[TIMEOUT].try_into().unwrap())))
    }

    fn refresh() -> Refresh {
        Refresh::new(Duration::from_secs(30)).extend_established(true)
    }

    #[test]
    fn only_established_tcp_connections_are_extended() {
        let tcp = |refresh, state| sent(refresh, Protocol::Tcp, (4000, 80), state);
        assert_eq!(tcp(refresh(), "ESTABLISHED 5"), Some((1, 35)));
        assert_eq!(tcp(refresh().extend_established(false), "ESTABLISHED 5"), Some((1, 5)));
        assert_eq!(tcp(refresh(), "FIN_WAIT 5"), Some((4, 5)));
        assert_eq!(sent(refresh(), Protocol::Udp, (4000, 53), "UDP 5"), Some((0, 5)));
    }

    #[test]
    fn an_expiring_entry_is_not_revived() {
        assert_eq!(sent(refresh(), Protocol::Udp, (4000, 53), "UDP 0"), Some((0, 1)));
    }

    #[test]
    fn handshakes_closed_connections_and_nat_ftp_are_omitted() {
        for state in ["SYN_RECV 59", "SYN_SENT 59", "NONE 1", "TIME_WAIT 100", "CLOSE 9"] {
            assert_eq!(sent(refresh(), Protocol::Tcp, (4000, 80), state), None, "{state}");
        }
        assert_eq!(sent(refresh(), Protocol::Tcp, (4000, FTP), "ESTABLISHED 800"), None);
    }

    #[test]
    fn a_template_keeps_its_persistence_time_but_expires_with_the_original() {
        let template = |state| sent(refresh(), Protocol::Tcp, (0, 80), state);
        assert_eq!(template("ASSURED 200"), Some((ASSURED, 600)));
        assert_eq!(template("NONE 40"), Some((0, 40)));
    }

    #[test]
    fn persist_mode_sends_templates_only() {
        let refresh = refresh().templates_only(true);
        assert_eq!(sent(refresh, Protocol::Tcp, (4000, 80), "ESTABLISHED 800"), None);
        assert!(sent(refresh, Protocol::Tcp, (0, 80), "ASSURED 200").is_some());
    }
}

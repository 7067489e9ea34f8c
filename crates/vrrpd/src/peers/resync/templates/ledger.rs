//! Remembers the real server of each sticky client, and decides which of the kernel's entries contradict it.

use std::collections::BTreeMap;
use std::net::IpAddr;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::connection::Connection;

use crate::peers::kernel::record::Record;
use crate::peers::sync_message::INVALID_PORT;

/// Limits the memory that clients with forged addresses can use. Further templates are not corrected.
const MAX_CLIENTS: usize = 500_000;
/// Expired templates are looked for once this many new clients have appeared.
const MAX_NEW_CLIENTS: usize = 10_000;
/// A listing can skip an entry, so a template counts as expired only after this many have lacked it.
const MAX_MISSED_LISTINGS: u8 = 2;

/// The address of a client, and its service.
type Key = (IpAddr, Endpoint);

struct Client {
    server: Endpoint,
    /// The state and timeout in the master's latest record, or `None` if the master has not named `server`.
    from_master: Option<(u16, u32)>,
    /// The number of listings that have ended since the template was last listed or received.
    age: u8,
}

/// The templates that the master has sent or the kernel has listed.
#[derive(Default)]
pub(super) struct Ledger {
    clients: BTreeMap<Key, Client>,
    /// The number of records for unknown clients since the last listing.
    new_clients: usize,
}

impl Ledger {
    /// Notes a record that the kernel has received too. Returns true if the kernel's table should be listed.
    pub(super) fn on_record(&mut self, record: Record, is_from_master: bool) -> bool {
        if !record.is_template() || record.server_port == INVALID_PORT {
            return false;
        }
        let key = (record.client.addr, record.vip);
        let server = Endpoint::new(record.server, record.server_port);
        let from_master = is_from_master.then_some((record.state, record.timeout));
        let latest = Client { server, from_master, age: 0 };

        let Some(client) = self.clients.get_mut(&key) else {
            self.add(key, latest);
            self.new_clients += 1;
            return self.new_clients > MAX_NEW_CLIENTS;
        };
        let has_moved = client.server != server;
        if has_moved || is_from_master {
            *client = latest;
        }
        has_moved
    }

    /// Notes a template in the kernel's table. If it is stale, returns the record that should replace it.
    pub(super) fn on_listed(&mut self, template: &Connection<'_>) -> Option<Record> {
        if template.server.port == INVALID_PORT {
            return None;
        }
        let key = (template.client.addr, template.virtual_service);
        let listed = Client { server: template.server, from_master: None, age: 0 };
        match self.clients.get_mut(&key) {
            Some(client) if client.from_master.is_some() => client.age = 0,
            Some(client) => *client = listed,
            None => self.add(key, listed),
        }
        self.contradiction(template)
    }

    /// Returns the master's template for the client of `entry`, if it names another server than `entry`.
    pub(super) fn contradiction(&self, entry: &Connection<'_>) -> Option<Record> {
        let latest = self.latest(entry.client.addr, entry.virtual_service)?;
        (latest.server != entry.server.addr).then_some(latest)
    }

    /// Returns the master's latest template for a client.
    pub(super) fn latest(&self, client: IpAddr, vip: Endpoint) -> Option<Record> {
        let known = self.clients.get(&(client, vip))?;
        let (state, timeout) = known.from_master?;
        Some(Record::routed_tcp(Endpoint::new(client, 0), vip, known.server, state, timeout))
    }

    /// Forgets the templates that have expired.
    pub(super) fn on_listing_end(&mut self) {
        self.clients.retain(|_, client| {
            client.age += 1;
            client.age <= MAX_MISSED_LISTINGS
        });
        self.new_clients = 0;
    }

    fn add(&mut self, key: Key, client: Client) {
        if self.clients.len() < MAX_CLIENTS {
            self.clients.insert(key, client);
        }
    }
}

#[cfg(test)]
mod tests {
    use lvs_core::ipvs::connection::parse;

    use super::*;

    /// Returns a client's template for the server 10.0.0.`last`, as the kernel lists it.
    fn listed(last: u8) -> Connection<'static> {
        let template = parse("TCP C0000201 0000 0A000064 0050 0A000001 0050 ASSURED 600").unwrap();
        Connection { server: Endpoint::new([10, 0, 0, last], 80), ..template }
    }

    fn sent(last: u8) -> Record {
        let Connection { client, virtual_service, server, .. } = listed(last);
        Record::routed_tcp(client, virtual_service, server, 1, 600)
    }

    #[test]
    fn only_a_template_that_is_listed_with_another_server_is_stale() {
        let mut ledger = Ledger::default();
        assert_eq!([1, 1, 2, 2].map(|last| ledger.on_record(sent(last), true)), [false, false, true, false]);
        assert_eq!(ledger.on_listed(&listed(1)), Some(sent(2)));
        assert_eq!(ledger.on_listed(&listed(2)), None);
    }

    #[test]
    fn a_template_that_the_master_lacks_stays_until_the_client_gets_another_server() {
        let mut ledger = Ledger::default();
        assert_eq!(ledger.on_listed(&listed(1)), None);
        assert!(ledger.on_record(sent(2), true));
    }

    #[test]
    fn invalidated_templates_are_ignored() {
        let mut ledger = Ledger::default();
        ledger.on_record(sent(2), true);
        let (mut record, mut template) = (sent(1), listed(1));
        (record.server_port, template.server.port) = (INVALID_PORT, INVALID_PORT);
        assert!(!ledger.on_record(record, true));
        assert_eq!(ledger.on_listed(&template), None);
        assert_eq!(ledger.on_listed(&listed(2)), None);
    }

    #[test]
    fn nothing_is_corrected_while_another_sender_disagrees() {
        let mut ledger = Ledger::default();
        ledger.on_record(sent(1), true);
        ledger.on_record(sent(1), false);
        assert_eq!(ledger.on_listed(&listed(2)), Some(sent(1)));
        ledger.on_record(sent(2), false);
        assert_eq!([1, 2].map(|last| ledger.on_listed(&listed(last))), [None, None]);
    }

    #[test]
    fn clients_that_never_return_use_bounded_memory() {
        let (mut ledger, mut record) = (Ledger::default(), sent(1));
        for client in 0..50_000_u32 {
            record.client.addr = client.to_be_bytes().into();
            if ledger.on_record(record, true) {
                ledger.on_listing_end();
            }
        }
        assert!(ledger.clients.len() < 4 * MAX_NEW_CLIENTS, "{}", ledger.clients.len());
    }
}

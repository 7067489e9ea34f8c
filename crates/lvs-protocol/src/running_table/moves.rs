//! Finds the services and servers whose host names have new addresses. No I/O.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::table::{Server, ServiceEntry, ServiceKey, Table};
use lvs_core::sys::resolver::Hosts;

/// The entries of a table that a new address concerns.
#[derive(Default)]
pub(super) struct Moves {
    /// The new keys of the services, by their old keys.
    services: BTreeMap<ServiceKey, ServiceKey>,
    /// The old and new addresses of the servers, each with the new key of its service.
    servers: BTreeSet<(ServiceKey, Endpoint)>,
}

impl Moves {
    /// Finds the entries of the table `loaded` that `in_file` has at the new address of one of the names.
    pub(super) fn find((loaded, old): (&Table, &Hosts), (in_file, new): (&Table, &Hosts)) -> Self {
        let mut changes = Vec::new();
        for (name, from) in old {
            if let Some(to) = new.get(name).filter(|to| *to != from) {
                changes.push((IpAddr::V4(*from), IpAddr::V4(*to)));
            }
        }

        let mut moves = Self::default();
        for (key, entry) in &loaded.services {
            let mut new_key = *key;
            if let ServiceKey::Addr { protocol, vip } = *key {
                let key_of = |vip| ServiceKey::Addr { protocol, vip };
                if let Some(vip) = moved(vip, &changes, |vip| in_file.services.contains_key(&key_of(vip))) {
                    new_key = key_of(vip);
                    moves.services.insert(*key, new_key);
                }
            }

            let Some(listed) = in_file.services.get(&new_key) else { continue };
            for server in entry.servers.keys() {
                if let Some(to) = moved(*server, &changes, |server| listed.servers.contains_key(&server)) {
                    moves.servers.extend([(new_key, *server), (new_key, to)]);
                }
            }
        }
        moves
    }

    /// Updates the `running` table and the `saved` one.
    ///
    /// A service moves with its edits. Those of a server belong to its address, because another one is another machine.
    pub(super) fn apply(&self, running: &mut Table, saved: &mut Table, in_file: &Table) {
        rename(running, &self.services);
        rename(saved, &self.services);

        for (key, endpoint) in &self.servers {
            let get = |table: &Table| table.services.get(key)?.servers.get(endpoint).copied();
            let (new, is_edited) = (get(in_file), get(running) != get(saved));
            if new.is_none() || !is_edited {
                set_server(running, key, *endpoint, new);
            }
            set_server(saved, key, *endpoint, new);
        }
    }
}

fn set_server(table: &mut Table, key: &ServiceKey, endpoint: Endpoint, server: Option<Server>) {
    let Some(entry) = table.services.get_mut(key) else { return };
    match server {
        Some(server) => entry.servers.insert(endpoint, server),
        None => entry.servers.remove(&endpoint),
    };
}

/// Returns the new place of `endpoint`, if the file has that.
fn moved(
    endpoint: Endpoint,
    changes: &[(IpAddr, IpAddr)],
    is_in_file: impl Fn(Endpoint) -> bool,
) -> Option<Endpoint> {
    // The file may spell this entry as a number, or with another name.
    if is_in_file(endpoint) && changes.iter().all(|(_, to)| *to != endpoint.addr) {
        return None;
    }

    for (from, to) in changes {
        let place = Endpoint::new(*to, endpoint.port);
        if *from == endpoint.addr && is_in_file(place) {
            return Some(place);
        }
    }
    None
}

/// Two services may swap their keys. A service that an admin has added at the new key stays, and gains the servers.
fn rename(table: &mut Table, keys: &BTreeMap<ServiceKey, ServiceKey>) {
    let mut taken = Vec::new();
    for (old, new) in keys {
        taken.extend(table.services.remove(old).map(|entry| (*new, entry)));
    }

    for (key, moved) in taken {
        let entry = table.services.entry(key).or_insert_with(|| ServiceEntry::new(moved.service));
        for (endpoint, server) in moved.servers {
            entry.servers.entry(endpoint).or_insert(server);
        }
    }
}

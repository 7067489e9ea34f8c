//! Resolves the names of a rules file once for each load.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use super::lookup::{self, HOSTS};
use crate::ipvs::table::Protocol;
use crate::rule::Names;

/// The system resolver for one load of a file. [`System`](super::System) returns its answers afterwards, without a lookup.
#[derive(Debug, Default)]
pub struct Lookups {
    hosts: RefCell<BTreeMap<String, Option<Ipv4Addr>>>,
    ports: RefCell<BTreeMap<(String, Protocol), Option<u16>>>,
    keeps_known_hosts: bool,
}

impl Lookups {
    /// Returns a resolver that looks up only the host names that this process has never resolved.
    pub fn of_unknown_hosts() -> Self {
        Self { keeps_known_hosts: true, ..Self::default() }
    }

    /// Returns true if a host name has not resolved. A mistyped address does not count.
    pub fn has_failed(&self) -> bool {
        self.hosts
            .borrow()
            .iter()
            .any(|(name, address)| address.is_none() && name.contains(char::is_alphabetic))
    }

    fn look_up(&self, name: &str) -> Option<Ipv4Addr> {
        let known = HOSTS.lock().ok()?.get(name).copied().flatten();
        if known.is_some() && self.keeps_known_hosts {
            return known;
        }

        let address = select(&lookup::addresses(name), known);
        HOSTS.lock().ok()?.insert(name.to_owned(), address.or(known));
        address
    }
}

impl Names for Lookups {
    fn host(&self, name: &str) -> Option<Ipv4Addr> {
        *self.hosts.borrow_mut().entry(name.to_owned()).or_insert_with(|| self.look_up(name))
    }

    fn port(&self, name: &str, protocol: Protocol) -> Option<u16> {
        let mut ports = self.ports.borrow_mut();
        *ports.entry((name.to_owned(), protocol)).or_insert_with(|| lookup::port(name, protocol))
    }
}

/// A name server may rotate the addresses of a name, which must not replace a real server at each reload.
fn select(addresses: &[Ipv4Addr], known: Option<Ipv4Addr>) -> Option<Ipv4Addr> {
    known.filter(|known| addresses.contains(known)).or(addresses.first().copied())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn known_address_stays_while_the_name_has_it() {
        let [one, two, three] = [1, 2, 3].map(|last| Ipv4Addr::new(10, 0, 0, last));

        assert_eq!(select(&[one, two], None), Some(one));
        assert_eq!(select(&[one, two], Some(two)), Some(two));
        assert_eq!(select(&[one, two], Some(three)), Some(one));
        assert_eq!(select(&[], Some(three)), None);
    }
}

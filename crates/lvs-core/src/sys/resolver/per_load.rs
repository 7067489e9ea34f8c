//! Resolves the names of a rules file once for each load.
//!
//! All lookups of a load begin together, so a silent name server costs one timeout however many names there are. A name that
//! does not resolve keeps its last address.

use std::cell::{OnceCell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::sync::{Mutex, OnceLock, PoisonError};

use super::background::{self, Found};
use super::{lookup, patience};
use crate::ipvs::table::Protocol;
use crate::rule::Names;

/// The address of each host name of a rules file.
pub type Hosts = BTreeMap<String, Ipv4Addr>;

static READ_LOADED_HOSTS: OnceLock<fn() -> Hosts> = OnceLock::new();
/// The address that each name has last resolved to in this process.
static LATEST: Mutex<Hosts> = Mutex::new(Hosts::new());

/// Sets the function that reads the addresses with which the running table was loaded. A command that reads rules files calls
/// this at its start. `read` runs once for each load that has a host name.
pub fn set_loaded_hosts(read: fn() -> Hosts) {
    READ_LOADED_HOSTS.get_or_init(|| read);
}

/// The names that a load looks up.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Scope {
    #[default]
    All,
    /// Those that this process has not looked up yet.
    NotAsked,
    /// The same, except for the names of the running table.
    NotLoaded,
    /// Those whose latest lookup has failed.
    NotResolved,
}

#[derive(Clone, Copy, Debug)]
enum Answer {
    Resolved(Ipv4Addr),
    Kept(Ipv4Addr),
    Failed,
}

/// The system resolver for one load of a file. By default, it looks up all host names anew.
#[derive(Debug, Default)]
pub struct Lookups {
    scope: Scope,
    loaded: OnceCell<Hosts>,
    hosts: RefCell<BTreeMap<String, Answer>>,
    ports: RefCell<BTreeMap<(String, Protocol), Option<u16>>>,
}

impl Lookups {
    /// Returns a resolver that reuses the results of this process, for a command that reads a file several times.
    pub fn cached() -> Self {
        Self { scope: Scope::NotAsked, ..Self::default() }
    }

    /// Like [`Self::cached`], but the names of the running table keep their addresses without a lookup. A new address then does
    /// not look like a change of the file.
    pub fn as_loaded() -> Self {
        Self { scope: Scope::NotLoaded, ..Self::default() }
    }

    /// Returns a resolver that repeats the lookups that have failed, and waits for them without a time limit.
    pub fn retrying() -> Self {
        Self { scope: Scope::NotResolved, ..Self::default() }
    }

    /// Returns true if a host name has not resolved, even if it has kept an address. A mistyped address does not count.
    pub fn has_failed(&self) -> bool {
        let hosts = self.hosts.borrow();
        hosts.iter().any(|(name, answer)| {
            !matches!(answer, Answer::Resolved(_)) && name.contains(char::is_alphabetic)
        })
    }

    /// Returns the addresses that the host names have got.
    pub fn hosts(&self) -> Hosts {
        let hosts = self.hosts.borrow();
        hosts.iter().filter_map(|(name, answer)| Some((name.clone(), answer.address()?))).collect()
    }

    fn loaded(&self, name: &str) -> Option<Ipv4Addr> {
        let read = || READ_LOADED_HOSTS.get().map(|read| read()).unwrap_or_default();
        self.loaded.get_or_init(read).get(name).copied()
    }

    fn start<'a>(&self, names: impl Iterator<Item = &'a str>) {
        let hosts = self.hosts.borrow();
        let is_needed = |name: &&str| {
            !hosts.contains_key(*name) && (self.scope != Scope::NotLoaded || self.loaded(name).is_none())
        };
        // Reading the running table must not hold up the lookups of other threads.
        let names: Vec<_> = names.filter(is_needed).collect();
        background::start(names.into_iter(), |addresses| match self.scope {
            Scope::All => true,
            Scope::NotResolved => addresses.is_empty(),
            Scope::NotAsked | Scope::NotLoaded => false,
        });
    }

    /// Waits for a lookup that has been started.
    fn finish(&self, name: &str) -> Answer {
        let loaded = self.loaded(name);
        let timeout = match (self.scope, loaded) {
            (Scope::NotLoaded, Some(address)) => return Answer::Resolved(address),
            (Scope::NotResolved, _) => None,
            (_, Some(_)) => Some(patience::timeout_if_loaded()),
            (_, None) => Some(patience::TIMEOUT),
        };
        let Found { latest: addresses, earlier } = background::wait(name, timeout);

        let mut latest = LATEST.lock().unwrap_or_else(PoisonError::into_inner);
        let known = loaded.or(latest.get(name).copied());
        let Some(address) = select(&addresses, known) else {
            return select(&earlier, known).or(known).map_or(Answer::Failed, Answer::Kept);
        };
        latest.insert(name.to_owned(), address);
        Answer::Resolved(address)
    }

    fn resolve(&self, names: &[&str]) {
        self.start(names.iter().copied());
        for name in names {
            self.hosts.borrow_mut().entry((*name).to_owned()).or_insert_with(|| self.finish(name));
        }
    }
}

impl Answer {
    fn address(self) -> Option<Ipv4Addr> {
        match self {
            Self::Resolved(address) | Self::Kept(address) => Some(address),
            Self::Failed => None,
        }
    }
}

impl Names for Lookups {
    fn host(&self, name: &str) -> Option<Ipv4Addr> {
        if !self.hosts.borrow().contains_key(name) {
            self.resolve(&[name]);
        }
        self.hosts.borrow().get(name)?.address()
    }

    fn port(&self, name: &str, protocol: Protocol) -> Option<u16> {
        let mut ports = self.ports.borrow_mut();
        *ports.entry((name.to_owned(), protocol)).or_insert_with(|| lookup::port(name, protocol))
    }

    fn prefetch(&self, hosts: &BTreeSet<String>) {
        self.resolve(&Vec::from_iter(hosts.iter().map(String::as_str)));
    }

    fn is_outdated(&self, host: &str) -> bool {
        matches!(self.hosts.borrow().get(host), Some(Answer::Kept(_)))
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

//! Moves the drain of a server whose host name has a new address. No I/O.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

use log::Level;
use lvs_core::addr::Endpoint;
use lvs_core::conf::Config;
use lvs_core::sys::resolver::Hosts;
use lvs_protocol::tcpcheck::Drained;

use super::{DrainList, selections, set_membership};
use crate::log_lines::{LogLines, shortened};

impl DrainList {
    /// Sets the addresses that the host names had when the entries were made.
    #[must_use]
    pub(crate) fn with_names(self, hosts: Hosts) -> Self {
        Self { hosts: Arc::new(hosts), ..self }
    }

    /// Returns the host names whose addresses have a drain.
    pub(crate) fn drained_names(&self) -> Hosts {
        let addresses: BTreeSet<_> = self.entries().map(Drained::address).collect();
        let names = self.hosts.iter().filter(|(_, address)| addresses.contains(&IpAddr::V4(**address)));
        names.map(|(name, address)| (name.clone(), *address)).collect()
    }

    /// Gives each drain the address that its server's name has in `hosts`, with which `config` was loaded. Returns log lines.
    pub(crate) fn follow_names(&mut self, hosts: &Hosts, config: &Config) -> LogLines {
        if *self.hosts == *hosts {
            return Vec::new();
        }
        let (old, mut names) = (self.clone(), self.drained_names());
        let configured = if names.is_empty() { BTreeSet::new() } else { selections(config) };

        let mut moves = Vec::new();
        for (name, from) in &names {
            let Some(to) = hosts.get(name).filter(|to| *to != from) else { continue };
            let entries = old.entries().filter(|one| one.address() == IpAddr::V4(*from));
            moves.extend(entries.map(|one| (name, one, at_address(one, IpAddr::V4(*to)))));
        }
        // The name may be that of a VIP, or of a server with another port.
        moves.retain(|(_, _, to)| configured.contains(to));

        for (_, from, _) in &moves {
            if !configured.contains(from) || has_new_owner(from.address(), &old.hosts, hosts) {
                self.forget(*from);
            }
        }
        let mut lines = Vec::new();
        for (name, from, to) in moves {
            self.copy_entry(&old, from, to);
            lines.push(format!("{name} has a new address, so {to} is drained as {from} was"));
        }

        // A name that has no address now, as at a boot without DNS, may get one later.
        names.extend(hosts.clone());
        self.hosts = Arc::new(names);
        shortened(lines).map(|line| (Level::Info, line)).collect()
    }

    /// Removes an entry with its stamp. Unlike a resume, that is not shared, because another director may still use the address.
    fn forget(&mut self, one: Drained) {
        self.modes.remove(&one);
        self.stamps.remove(&one);
        for set in [&mut self.of_rolls, &mut self.evacuated, &mut self.out_of_marks, &mut self.unshared] {
            set.remove(&one);
        }
    }

    /// Drains `to` as `old` drains `from`, unless it has an entry of its own.
    fn copy_entry(&mut self, old: &Self, from: Drained, to: Drained) {
        let Some(mode) = old.modes.get(&from).filter(|_| !self.modes.contains_key(&to)) else { return };
        self.modes.insert(to, *mode);
        set_membership(&mut self.of_rolls, to, old.of_rolls.contains(&from));
        set_membership(&mut self.evacuated, to, old.evacuated.contains(&from));
        set_membership(&mut self.out_of_marks, to, old.out_of_marks.contains(&from));
        set_membership(&mut self.unshared, to, old.unshared.contains(&from));

        // The entry wins over an earlier resume of the new address, but not over one that follows on another director.
        let stamp =
            old.stamps.get(&from).copied().max(old.stamps.get(&to).map(|stamp| stamp.saturating_add(1)));
        self.stamps.extend(stamp.map(|stamp| (to, stamp)));
    }
}

fn at_address(one: Drained, address: IpAddr) -> Drained {
    match one {
        Drained::Host(_) => Drained::Host(address),
        Drained::Server(server) => Drained::Server(Endpoint::new(address, server.port)),
    }
}

/// Returns true if other names have taken over an address, and none of its previous names has stayed.
fn has_new_owner(address: IpAddr, old: &Hosts, new: &Hosts) -> bool {
    let mut names = new.iter().filter(|(_, now)| IpAddr::V4(**now) == address).peekable();
    names.peek().is_some() && names.all(|(name, now)| old.get(name).is_some_and(|before| before != now))
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use lvs_core::rule::NoNames;
    use lvs_core::table_file::TableFile;

    use super::*;
    use crate::drain::saved::SavedDrains;

    /// Loads the servers `a`, `b` and so on with these last bytes, and a server that is written as 10.0.0.9.
    fn load(drains: &mut DrainList, servers: &[u8]) {
        let addresses = servers.iter().map(|last| Ipv4Addr::new(10, 0, 0, *last));
        let hosts: Hosts = ('a'..).map(String::from).zip(addresses).collect();
        let mut rules = "-A -t 10.0.0.100:80\n-a -t 10.0.0.100:80 -r 10.0.0.9\n".to_owned();
        for address in hosts.values() {
            rules += &format!("-a -t 10.0.0.100:80 -r {address}\n");
        }
        drains.follow_names(&hosts, &TableFile::parse("rules", &rules, &NoNames).into_config("rules").config);
    }

    #[test]
    fn drain_follows_its_name() {
        for (before, loads, after) in [
            ("10.0.0.1\n", [&[1, 2][..], &[3, 2], &[4, 2]], "10.0.0.4\n"),
            ("10.0.0.1:80 now\n", [&[1, 2], &[1, 2], &[3, 2]], "10.0.0.3:80 now\n"),
            ("10.0.0.1\n", [&[1, 2], &[1, 3], &[1, 4]], "10.0.0.1\n"),
            // The names swap their addresses.
            ("10.0.0.1\n", [&[1, 2], &[1, 2], &[2, 1]], "10.0.0.2\n"),
            // Another name, or a number, keeps the old address in use.
            ("10.0.0.1\n", [&[1, 1], &[1, 1], &[3, 1]], "10.0.0.1\n10.0.0.3\n"),
            ("10.0.0.9\n", [&[9, 2], &[9, 2], &[3, 2]], "10.0.0.3\n10.0.0.9\n"),
            // A boot without DNS lies in between.
            ("10.0.0.1\n", [&[1, 2], &[], &[3, 2]], "10.0.0.3\n"),
        ] {
            let mut drains = DrainList::parse(before).0;
            for servers in loads {
                load(&mut drains, servers);
                drains = SavedDrains::from(&drains).try_into().unwrap();
                load(&mut drains, servers);
            }
            assert_eq!(drains.to_string(), after, "{before} {loads:?}");
        }
    }

    #[test]
    fn other_director_gets_no_resume_of_the_old_address() {
        let mut drains = DrainList::parse("10.0.0.1").0;
        drains.stamps_mut().insert("10.0.0.1".parse().unwrap(), 5);
        load(&mut drains, &[1, 2]);

        load(&mut drains, &[3, 2]);

        let [entry] = drains.shared_entries()[..] else { panic!("{drains:?}") };
        assert_eq!((entry.server.to_string().as_str(), entry.stamp), ("10.0.0.3", 5));
    }
}

//! Finds the real servers that are addresses of one machine.
//!
//! A machine's only IPv4 and only IPv6 address are twins: a command for one includes the other. More addresses with one MAC
//! address may belong to containers, or to hosts behind a router with proxy ARP, so they only cause a warning.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use anyhow::ensure;
use lvs_core::addr::{Endpoint, Family, Mac};
use lvs_core::sys::output::Results;
use lvs_core::sys::rtnl::Rtnl;
use lvs_protocol::tcpcheck::{AddressDrain, Client, Drained};

use super::client::warn;
use crate::scale_out::by_vip::LocalVips;

/// Behind a router with proxy ARP, all servers have the same MAC address.
const MAX_WARNINGS: usize = 4;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Machine {
    /// This director, which has no neighbor entry for its own addresses.
    Local,
    Neighbor(Mac),
}

/// The addresses of the real servers, and the machines that have them.
#[derive(Debug, Default)]
pub(super) struct Machines {
    /// The addresses that have a drained port.
    drained: BTreeSet<IpAddr>,
    /// The addresses that have a port without a drain.
    in_service: BTreeSet<IpAddr>,
    /// It lacks the servers that are behind a router or switched off.
    by_address: BTreeMap<IpAddr, Machine>,
}

impl Machines {
    /// Reads the daemon's servers and the kernel's neighbors.
    pub(super) fn read(daemon: &Client) -> anyhow::Result<Self> {
        let mut machines = Self::default();
        for server in daemon.status()?.services.iter().flat_map(|service| &service.servers) {
            let Ok(Endpoint { addr, .. }) = server.address.parse() else { continue };
            if server.drained { &mut machines.drained } else { &mut machines.in_service }.insert(addr);
        }
        let servers = &machines.drained | &machines.in_service;

        let mut rtnl = Rtnl::open()?;
        let mut neighbours = rtnl.neighbours(Family::Inet)?;
        neighbours.extend(rtnl.neighbours(Family::Inet6).unwrap_or_default());
        machines.by_address = neighbours.iter().map(|one| (one.addr, Machine::Neighbor(one.mac))).collect();
        machines.by_address.extend(LocalVips::read()?.addresses().iter().map(|own| (*own, Machine::Local)));
        machines.by_address.retain(|address, _| servers.contains(address));
        Ok(machines)
    }

    /// Iterates over the other real servers of the machine that has `address`.
    fn others(&self, address: IpAddr) -> impl Iterator<Item = IpAddr> {
        let machine = self.by_address.get(&address);
        let same = self.by_address.iter().filter(move |(_, other)| Some(*other) == machine);
        same.map(|(other, _)| *other).filter(move |other| *other != address)
    }

    /// Returns the twin of an address. A server with a port has none.
    pub(super) fn twin(&self, server: Drained) -> Option<IpAddr> {
        let Drained::Host(address) = server else { return None };
        match self.others(address).take(2).collect::<Vec<_>>()[..] {
            [other] if other.is_ipv4() != address.is_ipv4() => Some(other),
            _ => None,
        }
    }

    /// Returns the twins of the `named` servers that have one of the `wanted` drains, and says that they are included.
    ///
    /// No caller wants one that is drained separately: a resume would end an admin's drain of a port, or that of a roll.
    pub(super) fn include_twins(
        &self,
        daemon: &Client,
        named: &[Drained],
        wanted: &[AddressDrain],
    ) -> anyhow::Result<Vec<Drained>> {
        let mut twins = Vec::new();
        for &server in named {
            let Some(twin) = self.twin(server).map(Drained::Host) else { continue };
            if !named.contains(&twin)
                && !twins.contains(&twin)
                && wanted.contains(&daemon.address_drain(twin)?)
            {
                Results::print(&format!(
                    "{twin} is included, because it belongs to the same machine as {server}\n"
                ));
                twins.push(twin);
            }
        }
        Ok(twins)
    }

    /// Fails if a twin of the `named` servers still gets clients, but cannot be included because of a port's own drain.
    pub(super) fn check_twins(&self, daemon: &Client, named: &[Drained]) -> anyhow::Result<()> {
        for &server in named {
            let Some(twin) = self.twin(server).filter(|twin| self.in_service.contains(twin)) else {
                continue;
            };
            let is_named = named.iter().any(|other| other.address() == twin);
            ensure!(
                is_named || daemon.address_drain(Drained::Host(twin))? != AddressDrain::Ports,
                "{twin} belongs to the same machine as {server}, and only some of its ports are drained, so the others \
                 would keep their clients; drain those first, or run a plain drain with --force"
            );
        }
        Ok(())
    }

    /// Returns the drained addresses of unknown machines, if they may be twins of the `named` servers.
    pub(super) fn possible_twins(&self, named: &[Drained]) -> Vec<Drained> {
        let hosts =
            named.iter().filter(|server| matches!(server, Drained::Host(_))).map(|host| host.address());
        let single: Vec<_> = hosts.filter(|address| self.others(*address).next().is_none()).collect();
        let unknown = self.drained.iter().filter(|other| !self.by_address.contains_key(other));
        let possible = unknown.filter(|other| single.iter().any(|one| one.is_ipv4() != other.is_ipv4()));
        possible.map(|other| Drained::Host(*other)).filter(|other| !named.contains(other)).collect()
    }

    /// Warns of the real servers that stay in service, and have the MAC address of a selected one.
    pub(super) fn warn_of_other_addresses(&self, selected: &[Drained]) {
        let selected: BTreeSet<_> = selected.iter().map(|server| server.address()).collect();
        let pairs = selected.iter().flat_map(|one| self.others(*one).map(move |other| (one, other)));
        let left = pairs.filter(|(_, other)| self.in_service.contains(other) && !selected.contains(other));
        for (one, other) in left.take(MAX_WARNINGS) {
            warn(&format!(
                "{other} has the same MAC address as {one}, and keeps its clients; if they are one machine, drain {other} too"
            ));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn machines(known: &[(&str, u8)]) -> Machines {
        let entry =
            |(address, mac): &(&str, u8)| (address.parse().unwrap(), Machine::Neighbor(Mac([*mac; 6])));
        Machines { by_address: known.iter().map(entry).collect(), ..Machines::default() }
    }

    #[test]
    fn only_one_address_of_each_family_makes_twins() {
        let machines = machines(&[
            ("10.0.0.1", 1),
            ("fd00::1", 1),
            ("10.0.0.2", 2),
            ("10.0.0.22", 2),
            ("10.0.0.3", 3),
            ("10.0.0.33", 3),
            ("fd00::3", 3),
        ]);
        let twin = |server: &str| machines.twin(server.parse().unwrap()).map(|twin| twin.to_string());

        assert_eq!(twin("10.0.0.1").unwrap(), "fd00::1");
        assert_eq!(twin("fd00::1").unwrap(), "10.0.0.1");
        for server in ["10.0.0.1:80", "10.0.0.2", "10.0.0.3", "fd00::3", "10.0.0.4"] {
            assert_eq!(twin(server), None, "{server}");
        }
    }

    #[test]
    fn unknown_address_of_the_other_family_may_be_a_twin_unless_one_is_known() {
        let drained = ["10.0.0.3", "fd00::9"].map(|address| address.parse().unwrap()).into();
        let machines = Machines { drained, ..machines(&[("10.0.0.1", 1), ("fd00::1", 1), ("10.0.0.2", 2)]) };
        let count = |server: &str| machines.possible_twins(&[server.parse().unwrap()]).len();

        assert_eq!(["10.0.0.2", "10.0.0.3"].map(count), [1, 1]);
        assert_eq!(["10.0.0.1", "10.0.0.2:80"].map(count), [0, 0]);
    }
}

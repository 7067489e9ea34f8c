//! What the `virtual_server` blocks say about the IPVS services that belong to this configuration.

use std::collections::BTreeSet;
use std::net::IpAddr;

use lvs_core::conf::Config;
use lvs_core::conf::model::{GroupEntry, Target};

/// The addresses and firewall marks that the configuration load-balances.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Balanced {
    /// The addresses of the virtual servers.
    pub addresses: BTreeSet<IpAddr>,
    /// The firewall marks of the virtual servers.
    pub marks: BTreeSet<u32>,
    /// The addresses of the real servers and sorry servers.
    pub servers: BTreeSet<IpAddr>,
}

impl Balanced {
    pub(super) fn of(config: &Config) -> Self {
        let mut balanced = Self::default();
        for service in &config.virtual_servers {
            match &*service.target {
                Target::Addr(vip) => balanced.addresses.extend([vip.addr]),
                Target::Mark(mark) => balanced.marks.extend([*mark]),
                Target::Group(name) => {
                    let groups = config.server_groups.iter().filter(|group| *group.name == *name);
                    groups.flat_map(|group| &group.entries).for_each(|entry| balanced.add(entry));
                }
            }
            balanced.servers.extend(service.real_servers.iter().map(|server| server.endpoint.addr));
            balanced.servers.extend(service.sorry.iter().map(|server| server.endpoint.addr));
        }
        balanced
    }

    fn add(&mut self, entry: &GroupEntry) {
        self.addresses.extend(entry.addresses());
        if let GroupEntry::Mark { mark, .. } = entry {
            self.marks.insert(*mark);
        }
    }
}

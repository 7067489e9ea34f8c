//! Publishes which servers must get no clients, and remembers the failures of servers that have just been deleted.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

use lvs_core::addr::Endpoint;
use lvs_core::conf::Config;
use lvs_core::desired;
use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::table::ServiceKey;
use lvs_core::time::Time;
use lvs_protocol::running_table::Withheld;

use super::replica::Replica;
use crate::config::build_checks::{ServerId, servers};
use crate::monitor::Monitor;

/// How long a deleted server still counts as failed. That is enough for a script that clears the table and builds it again.
const FAILURE_MEMORY: Duration = Duration::from_secs(60);

/// For how long an ipvsctl may still act on the previous list.
const EDIT_TIME: Duration = Duration::from_secs(5);

/// The daemon's copy of the [`Withheld`] servers.
pub(super) struct WithheldServers {
    servers: Withheld,
    /// The list before the last change, and the time of that change.
    previous: (Withheld, Time),
    /// When each failed server that has left the table is forgotten.
    expiries: BTreeMap<SocketAddr, Time>,
    is_written: bool,
}

impl WithheldServers {
    /// Continues with the servers that the previous daemon has withheld.
    pub(super) fn new(servers: Withheld) -> Self {
        Self { servers, previous: Default::default(), expiries: BTreeMap::new(), is_written: false }
    }

    /// Returns the real servers of a configuration that have failed, even if the monitor no longer knows them.
    pub(super) fn failed_servers(&self, config: &Config) -> BTreeSet<ServerId> {
        let (keys, mut failed) = (desired::keys(config), BTreeSet::new());
        for (id, _, server) in servers(config) {
            if keys[id.vs as usize].iter().any(|key| self.servers.has_failed(key, *server.endpoint)) {
                failed.insert(id);
            }
        }
        failed
    }

    /// Returns true if the ipvsctl that has just finished may have withheld this server.
    pub(super) fn has_just_withheld(&self, key: &ServiceKey, server: Endpoint, now: Time) -> bool {
        let (previous, changed) = &self.previous;
        self.servers.contains(key, server)
            || (now.since(*changed) < EDIT_TIME && previous.contains(key, server))
    }

    /// Explains why the kernel does not show an edit. For all other edits, the note is empty.
    pub(super) fn note_on(&self, op: &Op) -> String {
        match op {
            Op::AddServer(key, server, _) | Op::EditServer(key, server, _)
                if self.servers.contains(key, *server) =>
            {
                format!("{server} is down or drained, so it gets no clients yet; see 'tcpcheck status'")
            }
            _ => String::new(),
        }
    }

    /// Writes the file if it is missing or the monitor's state has changed. The next call repeats a failed write.
    pub(super) fn update(&mut self, monitor: &Monitor, replica: &Replica, now: Time) {
        let (mut failed, mut serving) = (BTreeMap::new(), Vec::new());
        for service in monitor.services() {
            for (id, server, state) in service.servers() {
                let address = SocketAddr::new(server.endpoint.addr, server.endpoint.port);
                if monitor.is_failing_suspect(id) || !state.counts_as_up() {
                    failed.insert(address, BTreeSet::new());
                } else {
                    serving.push((address, service.keys(), monitor.checks_of(id).next().is_some()));
                }
            }
        }
        let mut deleted = self.servers.failed.clone();
        deleted.retain(|address, _| !failed.contains_key(address));
        for (address, ..) in serving.iter().filter(|(.., has_checks)| *has_checks) {
            deleted.remove(address);
        }
        self.expiries.retain(|address, _| deleted.contains_key(address));
        deleted.retain(|address, _| now < *self.expiries.entry(*address).or_insert(now + FAILURE_MEMORY));
        failed.append(&mut deleted);
        for (address, keys, _) in serving {
            if let Some(services) = failed.get_mut(&address) {
                services.extend(keys);
            }
        }
        let servers = Withheld { failed, drained: monitor.drains().entries().collect() };
        if servers != self.servers || !self.is_written || !replica.has_withheld() {
            // The writers of the other files in /run/lvs report a full disk.
            self.is_written = replica.write_withheld(&servers).is_ok();
        }
        if servers != self.servers {
            self.previous = (std::mem::replace(&mut self.servers, servers), now);
        }
    }
}

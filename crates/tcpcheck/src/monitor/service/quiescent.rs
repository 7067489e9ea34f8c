//! `--quiescent`: the services that it applies to, and what a weight of 0 means at a start.

use std::collections::BTreeSet;

use lvs_core::conf::Config;
use lvs_core::ipvs::table::{Protocol, Service, ServiceKey, Table};

use crate::config::build_checks::{ServerId, servers};
use crate::config::entry_endpoint;
use crate::config::options::Options;
use crate::monitor::lifecycle::initial_state::{SavedState, manually_edited};

/// Returns true if weight 0 keeps all new clients of a service away from a server.
///
/// UDP flows and persistent clients would stay on it, and the scheduler `dh` would refuse the clients that it hashes to it.
pub(crate) fn applies_to(key: &ServiceKey, service: &Service) -> bool {
    let is_tcp = matches!(key, ServiceKey::Addr { protocol: Protocol::Tcp, .. });
    is_tcp && service.persistence.is_none() && service.scheduler != "dh"
}

impl SavedState {
    /// Returns the servers that have weight 0 in the table `found` because they have failed.
    pub(in crate::monitor) fn quiesced(
        &self,
        config: &Config,
        options: &Options,
        keys: &[Vec<ServiceKey>],
        found: &Table,
    ) -> BTreeSet<ServerId> {
        if !options.quiesces() && !self.was_quiescent {
            return BTreeSet::new();
        }

        let edited = manually_edited(config, keys, &self.edits);
        let mut quiesced = BTreeSet::new();
        for (id, _, server) in servers(config) {
            let is_idle_in = |key: &ServiceKey| {
                let Some(entry) = found.services.get(key) else { return false };
                let weight = entry.servers.get(&entry_endpoint(server, key)).map(|found| found.weight);
                weight == Some(0) && applies_to(key, &entry.service)
            };
            let has_other_cause = *server.weight == 0
                || self.zero_weights_are_temporary
                || self.drained_before.contains(*server.endpoint)
                || edited.contains(&id);
            if keys[id.vs as usize].iter().any(is_idle_in) && (self.failed.contains(&id) || !has_other_cause)
            {
                quiesced.insert(id);
            }
        }
        quiesced
    }
}

//! `--quiescent`: what a weight of 0 means at a start.

use std::collections::BTreeSet;

use lvs_core::conf::Config;
use lvs_core::ipvs::table::{ServiceKey, Table};

use crate::config::build_checks::{ServerId, servers};
use crate::config::entry_endpoint;
use crate::config::options::Options;
use crate::config::zero_weight::{Cause, StickyClients, ZeroWeight};
use crate::monitor::lifecycle::initial_state::{SavedState, manually_edited};

impl SavedState {
    /// Returns the servers that have weight 0 in the table `found` because they have failed.
    pub(in crate::monitor) fn quiesced(
        &self,
        config: &Config,
        options: &Options,
        keys: &[Vec<ServiceKey>],
        found: &Table,
    ) -> BTreeSet<ServerId> {
        let mut quiesced = BTreeSet::new();
        for (id, _, server) in servers(config) {
            if *server.weight == 0 && self.failed.contains(&id) {
                quiesced.insert(id);
            }
        }
        if !options.quiesces() && !self.was_quiescent {
            return quiesced;
        }

        let edited = manually_edited(config, keys, &self.edits);
        for (id, _, server) in servers(config) {
            let policy = options.failure_policy(&keys[id.vs as usize]);
            // The options that give weight 0 to the failed servers of other services do not explain it in this one.
            if options.quiesces() && !policy.quiesces() && !self.failed.contains(&id) {
                continue;
            }

            // The previous daemon may have had `--reset-after`, although this one has neither option.
            let had_reset_after = !options.quiescent && self.failed.contains(&id);
            let cause = if had_reset_after {
                Cause::DefaultFailure(StickyClients::Move)
            } else {
                policy.cause(StickyClients::Move)
            };
            let is_idle_in = |key: &ServiceKey| {
                let Some(entry) = found.services.get(key) else { return false };
                let weight = entry.servers.get(&entry_endpoint(server, key)).map(|found| found.weight);
                weight == Some(0) && ZeroWeight::in_table(key, &entry.service).suffices_for(cause)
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

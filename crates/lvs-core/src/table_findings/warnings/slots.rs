//! Real servers that get no client because the table of the `sh` or `dh` scheduler is full before their turn.

use super::checks::Warnings;
use crate::conf::Severity;
use crate::ipvs::table::{ServiceEntry, ServiceKey};

/// The size of both schedulers' tables in the kernel's default configuration.
const HASH_SLOTS: u64 = 256;

impl Warnings<'_> {
    pub(super) fn hash_slots(&mut self, key: ServiceKey, entry: &ServiceEntry) {
        // `sh` gives each server as many consecutive slots as its weight, and `dh` gives each one slot.
        let (weighted, help) = match entry.service.scheduler.as_str() {
            "sh" => (true, "scale the weights down until their sum is well below 256, or use scheduler mh"),
            "dh" => (false, "use at most 256 real servers"),
            _ => return,
        };
        let demands =
            entry.servers.values().map(|server| if weighted { u64::from(server.weight.max(1)) } else { 1 });
        // The order depends on when each server was added. Unless the smallest can come last and still get a slot, one may starve.
        let (total, smallest) = (demands.clone().sum::<u64>(), demands.min().unwrap_or(0));
        if total - smallest >= HASH_SLOTS {
            let text = format!(
                "scheduler {} has {HASH_SLOTS} slots, but the real servers need {total}: a server whose turn comes after the last slot gets no clients",
                entry.service.scheduler
            );
            self.add(Severity::Warning, "hash-slots", key, None, &text, help);
        }
    }
}

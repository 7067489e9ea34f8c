//! Checks for `sh`, `mh` and `dh`: servers with weight 0, membership changes, and a full hash table.

use super::collector::Warnings;
use crate::addr::Endpoint;
use crate::conf::Severity;
use crate::ipvs::scheduler::{Hashing, Scheduler};
use crate::ipvs::table::{ServiceEntry, ServiceFlags, ServiceKey};

/// The number of slots in the `sh` and `dh` lookup tables, in the kernel's default configuration.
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

    /// Checks `sh` and `mh` services. Without the fallback flag, clients that hash to a server with weight 0 are
    /// refused. With `sh`, adding or removing a server also moves most clients.
    pub(super) fn hashing(&mut self, key: ServiceKey, entry: &ServiceEntry) {
        let s = &entry.service;
        let Some(hashing) = s.hashing() else { return };
        let watched = self.located.watched.contains(&key);
        let inhibited = self.located.inhibited.get(&key).into_iter().flatten().copied();
        let zero = entry.servers.iter().filter(|(_, s)| s.weight == 0).map(|(e, _)| *e);
        let refusing: Vec<Endpoint> =
            if s.flags.has(ServiceFlags::SCHED_1) { Vec::new() } else { zero.chain(inhibited).collect() };
        for endpoint in refusing {
            let text = format!(
                "at weight 0 its clients are refused: scheduler {0} goes on sending them there",
                s.scheduler
            );
            let help = format!("set the flag {0} (-b {0})", Scheduler::flags_of(&s.scheduler)[0]);
            self.add(Severity::Warning, "hash-weight-zero", key, Some(endpoint), &text, &help);
        }
        if hashing == Hashing::Plain && watched && s.persistence.is_none() {
            let text = format!(
                "scheduler {} with checks that add and remove real servers: each change sends most clients to another \
                 server, because the service has no persistence",
                s.scheduler
            );
            let help = "scheduler mh moves only the clients of the server that changed";
            self.add(Severity::Warning, "sh-weights-change", key, None, &text, help);
        }
    }
}

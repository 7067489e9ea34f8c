//! Observes the directors throughout a run.

use std::collections::BTreeMap;

use super::site::Site;
use crate::storm::check::jobs::{Seconds, State, check_history, check_intent, check_sysctl};
use crate::storm::plan::{Instance, Sysctl};

const TABLE_INTERVAL: Seconds = 2.0;
/// A violation counts if this many consecutive observations show it. tcpcheck(8) lets a server with weight 0 leave for a moment.
const REPETITIONS: u32 = 3;
/// The time that a run waits after its last change, in addition to that which the promises allow.
pub(super) const OBSERVATION_TIME: Seconds = (TABLE_INTERVAL + 0.4) * (REPETITIONS + 1) as Seconds;

impl Site {
    /// Notices failovers, also those that no job has caused.
    pub(super) async fn watch_vip(&self) {
        loop {
            self.find_master();
            self.sleep(1.0).await;
        }
    }

    fn find_master(&self) {
        let mut directors = self.directors.borrow_mut();
        if directors.get_mut(&self.master.get()).is_some_and(|master| master.holds(Instance::A)) {
            return;
        }
        for (id, director) in directors.iter_mut() {
            if director.holds(Instance::A) {
                self.master.set(*id);
                self.record().begin_for(State::Failover, None, 1.0);
            }
        }
    }

    pub(super) async fn watch_tables(&self) {
        let mut counts = BTreeMap::new();
        loop {
            self.sleep(TABLE_INTERVAL).await;
            let ledger = self.ledger();
            if ledger.held_lately(&[State::Restart], None) {
                counts.clear();
                continue;
            }

            let (mut violations, mut tables) = (Vec::new(), Vec::new());
            for (id, director) in self.directors.borrow_mut().iter_mut() {
                director.reap_exited();
                let table = director.table();
                violations.extend(check_intent(&ledger, *id, &table));
                tables.push(table);
            }
            violations.extend(check_history(&ledger, [&tables[0], &tables[1]]));

            let previous = std::mem::take(&mut counts);
            for violation in violations {
                let count = previous.get(&violation.detail).unwrap_or(&0) + 1;
                counts.insert(violation.detail.clone(), count);
                self.report((count >= REPETITIONS).then_some(violation));
            }
        }
    }

    pub(super) fn check_sysctls(&self) {
        for (id, director) in self.directors.borrow().iter() {
            for &name in Sysctl::ALL {
                let value = director.host.read(&format!("/proc/sys/net/ipv4/vs/{name}"));
                self.report(check_sysctl(&self.ledger(), *id, name, value.trim()));
            }
        }
    }
}

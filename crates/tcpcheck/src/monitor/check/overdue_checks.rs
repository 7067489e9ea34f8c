//! `--suspect-after`: tracks how quickly each server answers its checks.
//!
//! A server with an overdue check is a suspect with weak evidence. Nothing here sends a request or changes whether it is up.

use std::mem::discriminant;
use std::time::Duration;

use smallvec::SmallVec;

use crate::checks::outcome::Outcome;
use crate::checks::response_times::{Pace, ResponseTimes};
use crate::monitor::CheckSet;
use crate::monitor::{Monitor, MonitoredService};

/// Returns the worst pace among the checks that count for a real server, or `None` if its service lacks the option.
pub(in crate::monitor) fn pace(service: &MonitoredService, rs: u32, checks: &CheckSet) -> Option<Pace> {
    let limit = service.suspect_after()?;
    let mut worst = Pace::Quick;
    for check in checks.of(service.server(rs)) {
        if check.key.task.awaits_response() {
            worst = worst.max(check.response_times.as_ref().map_or(Pace::Slow, |times| times.pace(limit)));
        }
    }
    Some(worst)
}

impl Monitor {
    /// Returns the shortest `--suspect-after` of any virtual server.
    pub(crate) fn shortest_suspect_after(&self) -> Option<Duration> {
        self.services().iter().filter_map(MonitoredService::suspect_after).min()
    }

    /// Returns true if a server was overdue when its virtual server was last settled.
    pub(crate) fn has_overdue_server(&self) -> bool {
        !self.overdue_services.is_empty()
    }

    /// Records for how long the open attempt of a check has waited. Returns true if that makes the check overdue.
    pub(crate) fn observe_wait(&mut self, check: u32, waited: Duration) -> bool {
        self.update_response_times(check, |times| times.record_wait(waited))
    }

    /// Records how long a finished attempt has taken.
    pub(in crate::monitor) fn record_response_time(&mut self, check: u32, outcome: &Outcome) {
        self.update_response_times(check, |times| times.record_outcome(outcome));
    }

    /// Forgets the response times in every virtual server that has an overdue real server.
    pub(crate) fn forget_overdue_checks(&mut self) {
        let servers = self.overdue_services.iter().flat_map(|vs| self.services[*vs].servers());
        let checks: Vec<_> = servers.flat_map(|(.., server)| server.checks()).collect();
        for check in checks {
            self.forget_response_times(check);
        }
    }

    /// Forgets the response times of a check that stops, because no attempt could pass to clear it.
    pub(super) fn forget_response_times(&mut self, check: u32) {
        self.update_response_times(check, |times| *times = ResponseTimes::default());
    }

    /// Changes the response times of a check, and marks the virtual servers whose table may depend on the change. Returns
    /// true if the check has become overdue in one of them.
    fn update_response_times(&mut self, number: u32, update: impl FnOnce(&mut ResponseTimes)) -> bool {
        let Some(check) = self.checks.get_mut(number) else { return false };
        let mut before = SmallVec::<[_; 2]>::new();
        for id in &check.servers {
            if let Some(limit) = self.services[id.vs].suspect_after() {
                before.push((id.vs, limit, check.response_times.get_or_insert_default().pace(limit)));
            }
        }
        if before.is_empty() {
            check.response_times = None;
            return false;
        }
        let times = check.response_times.get_or_insert_default();
        update(times);

        let mut has_become_overdue = false;
        for (vs, limit, old) in before {
            let new = times.pace(limit);
            // Whether a server is quick matters only while another one is overdue.
            let may_matter = new.is_overdue() || self.overdue_services.contains(&vs);
            if may_matter && discriminant(&new) != discriminant(&old) {
                self.services.edit(vs);
                has_become_overdue |= new.is_overdue();
            }
        }
        has_become_overdue
    }
}

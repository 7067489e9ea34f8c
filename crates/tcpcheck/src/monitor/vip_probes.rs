//! With `--rules`: decides whether a failed `--via vip` probe takes its server out of service.
//!
//! A firewall that admits the VIP only from clients fails the probe of a healthy server. A failure therefore counts only if
//! the probe works for another server of the service. Otherwise the server has the checks that it would have without
//! `--via vip`. If the probe is its only check of the port, a standby connection to its own address runs for that case.

use lvs_core::time::Time;

use super::{Monitor, MonitoredCheck};
use crate::checks::Task;
use crate::checks::outcome::Outcome;
use crate::config::build_checks::ServerId;
use crate::config::service_names::name;

/// The number of consecutive attempts that a probe must fail alone. The first may have begun before the server recovered.
const LONE_FAILURES: u8 = 2;

/// Whether a probe decides the state of its server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Role {
    #[default]
    Counts,
    /// The probe is ignored, because no server has passed its own since this one began to fail.
    Unconfirmed,
    /// The probe is ignored, because it failed on all servers while this server passed its other checks.
    Blocked,
}

/// The probe of one real server.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct VipProbe {
    /// The number of the check, or `None` if the server has no probe that may be ignored.
    pub check: Option<u32>,
    /// The number of the check that replaces an ignored probe.
    pub standby: Option<u32>,
    pub role: Role,
    /// The consecutive failed attempts during which the server's other checks passed, up to [`LONE_FAILURES`].
    lone_failures: u8,
}

impl VipProbe {
    /// Returns a probe that the previous daemon has found to be blocked.
    pub(super) fn blocked() -> Self {
        Self { role: Role::Blocked, ..Self::default() }
    }

    /// Returns the state that survives a reload, which renumbers the checks.
    pub(super) fn carried_over(self) -> Self {
        Self { check: None, standby: None, ..self }
    }

    /// Returns the number of the check that runs but does not count.
    pub(super) fn ignored_check(&self) -> Option<u32> {
        if self.role == Role::Counts { self.standby } else { self.check }
    }

    fn fails_alone(&self) -> bool {
        self.lone_failures == LONE_FAILURES
    }
}

/// The probes of all servers of a service, counted by their state.
#[derive(Debug, Default)]
struct Tally {
    all: usize,
    passing: usize,
    /// Those that have no outcome yet, or have passed at some time.
    may_work: usize,
    failing_alone: usize,
    blocked: usize,
    /// True if a probe has passed since the one to be decided began to fail.
    has_later_pass: bool,
}

/// Returns the role of a probe that is down. `is_up` is the state of its server so far.
fn role_after_failure(probe: VipProbe, is_up: bool, tally: &Tally) -> Role {
    // One new server without the firewall must not take over the clients of many that have it.
    let has_firewall = tally.blocked > tally.passing;
    if tally.has_later_pass && !has_firewall {
        return Role::Counts;
    }
    // A server that is out because it lacks the VIP stays out when the others crash.
    let is_excused = is_up || probe.role != Role::Counts;
    if !is_excused && !has_firewall && tally.may_work > 0 && tally.failing_alone < tally.all {
        return Role::Counts;
    }
    if probe.role == Role::Blocked || (probe.fails_alone() && (has_firewall || tally.passing == 0)) {
        Role::Blocked
    } else {
        Role::Unconfirmed
    }
}

impl Monitor {
    /// Returns the probe of a real server, if it is ignored.
    pub(crate) fn ignored_probe(&self, id: ServerId) -> Option<&MonitoredCheck> {
        let probe = self.server(id).probe();
        self.check(probe.check?).filter(|_| probe.role != Role::Counts)
    }

    /// Removes and returns the pending warnings about ignored probes.
    pub(crate) fn take_probe_warnings(&mut self) -> Vec<String> {
        std::mem::take(&mut self.probe_warnings)
    }

    /// Finds the probe and its standby among the checks of a real server.
    pub(super) fn find_probe(&mut self, id: ServerId) {
        let mut probe = VipProbe::default();
        let mut standby = None;
        for &number in self.server(id).all_checks().iter().filter(|_| self.options.may_ignore_probes) {
            match self.check(number).map(|check| &*check.key.task) {
                Some(Task::Vip(via)) if probe.check.is_none() => {
                    probe = VipProbe { check: Some(number), ..self.server(id).probe() };
                    standby = Some(&via.dial);
                }
                Some(Task::Tcp(dial)) if standby == Some(dial) => probe.standby = Some(number),
                _ => {}
            }
        }
        self.services.edit_server(id).set_probe(probe);
    }

    /// Updates the probe of a real server after an outcome of its check `observed`. Returns true if other checks count now.
    pub(super) fn review_probe(&mut self, id: ServerId, observed: u32) -> bool {
        let before = self.server(id).probe();
        let Some(check) = before.check.and_then(|number| self.check(number)) else { return false };
        let mut probe = VipProbe { lone_failures: self.count_lone_failures(id, check, observed), ..before };
        match (check.state.is_up(), check.state.failing_since()) {
            (true, None) if check.passed > 0 => probe.role = Role::Counts,
            (false, Some(since)) => {
                let tally = self.tally_probes(id.vs, since);
                probe.role = role_after_failure(probe, self.server(id).health().up, &tally);
            }
            // The probe is retrying, rising or has not run yet.
            _ => {}
        }
        if (probe.role, probe.lone_failures) == (before.role, before.lone_failures) {
            return false;
        }
        self.is_unsaved |= (probe.role == Role::Blocked) != (before.role == Role::Blocked);
        self.warn_if_first_blocked(id.vs, probe);
        self.services.edit_server(id).set_probe(probe);
        probe.ignored_check() != before.ignored_check()
    }

    fn count_lone_failures(&self, id: ServerId, check: &MonitoredCheck, observed: u32) -> u8 {
        let (server, Some(since)) = (self.server(id), check.state.failing_since()) else { return 0 };
        let probe = server.probe();
        for &number in server.all_checks().iter().filter(|number| Some(**number) != probe.check) {
            if !self.check(number).is_some_and(|other| other.state.has_passed_since(since)) {
                return 0;
            }
        }
        let has_failed = probe.check == Some(observed) && matches!(check.last, Some(Outcome::Fail(_)));
        (probe.lone_failures + u8::from(has_failed)).min(LONE_FAILURES)
    }

    fn tally_probes(&self, vs: u32, failing_since: Time) -> Tally {
        let mut tally = Tally::default();
        for (.., server) in self.services[vs].servers() {
            let probe = server.probe();
            let Some(check) = probe.check.and_then(|number| self.check(number)) else { continue };
            tally.all += 1;
            tally.passing += usize::from(check.passed > 0 && check.state.failures() == 0);
            tally.may_work += usize::from(check.passed > 0 || check.failed == 0);
            tally.failing_alone += usize::from(probe.fails_alone());
            tally.blocked += usize::from(probe.role == Role::Blocked);
            tally.has_later_pass |= check.state.has_passed_since(failing_since);
        }
        tally
    }

    /// Adds a warning if `next`, the new state of a probe, is the first of its service to be evidently blocked.
    fn warn_if_first_blocked(&mut self, vs: u32, next: VipProbe) {
        let is_evident = |probe: VipProbe| probe.role == Role::Blocked && probe.fails_alone();
        let service = &self.services[vs];
        if is_evident(next) && !service.servers().any(|(.., server)| is_evident(server.probe())) {
            self.probe_warnings.push(format!(
                "{}: ignoring --via vip, because the real servers respond only at their own addresses: either their \
                 firewall must admit the VIP from this director, or clients fail too; run 'rs-prep check' on them",
                name(service.config())
            ));
        }
    }
}

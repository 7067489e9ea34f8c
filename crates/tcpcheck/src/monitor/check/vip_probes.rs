//! With `--rules`: decides whether a failed `--via vip` probe takes its server out of service.
//!
//! A firewall that admits the VIP only from clients fails the probe of a healthy server. A failure therefore counts only if
//! the probe works for another server of the service. Otherwise the server has the checks that it would have without
//! `--via vip`. If the probe is its only check of the port, a standby connection to its own address replaces it.
//!
//! A probe that the admin has not asked for also needs proof: it must have passed on that server, or clients must fail there.

use lvs_core::time::Time;

use crate::checks::Task;
use crate::checks::outcome::Outcome;
use crate::checks::via_vip::VipTrust;
use crate::config::build_checks::ServerId;
use crate::config::service_names::name;
use crate::monitor::{CheckSet, MonitoredServer, MonitoredService};
use crate::monitor::{Monitor, MonitoredCheck};

/// The number of consecutive attempts that a probe must fail alone. The first may have begun before the server recovered.
const LONE_FAILURES: u8 = 2;

/// Whether a probe decides the state of its server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(in crate::monitor) enum Role {
    #[default]
    Counts,
    /// The probe is ignored, because no server has passed its own since this one began to fail.
    Unconfirmed,
    /// The probe is ignored, because it failed on all servers while this server passed its other checks.
    Blocked,
}

/// Why a real server has a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::monitor) enum Purpose {
    Regular,
    /// A probe that may be ignored. If a server has several, the first decides for all.
    Probe,
    /// A connection to the server's own address that replaces an ignored probe.
    Standby,
}

/// The state of a real server's probe.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(in crate::monitor) struct VipProbe {
    pub role: Role,
    /// The consecutive failed attempts during which the server's other checks passed, up to [`LONE_FAILURES`].
    lone_failures: u8,
}

impl VipProbe {
    /// Returns a probe that the previous daemon has found to be blocked.
    pub(in crate::monitor) fn blocked() -> Self {
        Self { role: Role::Blocked, ..Self::default() }
    }

    /// Returns the purpose of the checks that run but do not count.
    pub(in crate::monitor) fn ignored(&self) -> Purpose {
        if self.role == Role::Counts { Purpose::Standby } else { Purpose::Probe }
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
        let server = self.server(id);
        self.checks.get(server.probe_check()?).filter(|_| server.probe().role != Role::Counts)
    }

    /// Returns true if a server is up only because its probe is ignored, although that probe used to work.
    /// Either the servers have lost the VIP and clients fail, or they have a new firewall rule.
    pub(crate) fn is_vip_unreachable(&self, vs: u32) -> bool {
        for (id, _, server) in self.services[vs].servers() {
            let Some(probe) = self.ignored_probe(id) else { continue };
            let has_stopped_passing = probe.vip_trust == VipTrust::Trusted && probe.state.failures() > 0;
            if has_stopped_passing && server.probe().role == Role::Blocked && server.health().up {
                return true;
            }
        }
        false
    }

    /// Returns true if the probe of a real server is ignored only because it lacks proof.
    pub(crate) fn awaits_proof(&self, id: ServerId) -> bool {
        self.ignored_probe(id).is_some_and(lacks_proof)
    }

    /// Makes the implicit checks of a real server count from their next attempts on, although they have not passed.
    pub(crate) fn presume_proof(&mut self, id: ServerId, now: Time) {
        for (number, _) in self.services.server(id).all_checks() {
            if let Some(check) = self.checks.get_mut(number).filter(|check| check.key.task.needs_proof()) {
                check.vip_trust.presume(now);
            }
        }
    }

    /// Restores the trust in the implicit checks of a server that one of them kept out under the previous daemon.
    pub(in crate::monitor) fn restore_proof(&mut self, id: ServerId, trust: VipTrust) {
        for (number, _) in self.services.server(id).all_checks() {
            if let Some(check) = self.checks.get_mut(number).filter(|check| check.key.task.needs_proof()) {
                check.vip_trust = trust;
            }
        }
        self.services.edit_server(id).set_probe(VipProbe::default());
    }

    /// Returns the trust in the implicit check that keeps a server out of service.
    pub(in crate::monitor) fn trust_in_failed_probe(&self, id: ServerId) -> Option<VipTrust> {
        let failed = self.checks_of(id).filter(|check| check.key.task.needs_proof() && !check.state.is_up());
        failed.map(|check| check.vip_trust).find(|trust| trust.is_proven())
    }

    /// Marks the probes and their standbys among the checks of a real server.
    pub(in crate::monitor) fn mark_probes(&mut self, id: ServerId) {
        if !self.options.may_ignore_probes {
            return;
        }
        let task = |number: u32| Some(&*self.checks.get(number)?.key.task);
        let numbers: Vec<_> = self.server(id).all_checks().map(|(number, _)| number).collect();
        let server = self.services.edit_server(id);
        for &probe in &numbers {
            let Some(Task::Vip(via)) = task(probe) else { continue };
            if via.may_be_director {
                // This check decides by itself whether the server's own address suffices.
                continue;
            }
            server.set_purpose(probe, Purpose::Probe);
            if via.needs_proof {
                if self.checks.get(probe).is_some_and(lacks_proof) && server.probe().role == Role::Counts {
                    server.set_probe(VipProbe { role: Role::Unconfirmed, ..server.probe() });
                }
                continue;
            }
            for &other in &numbers {
                if matches!(task(other), Some(Task::Tcp(dial)) if *dial == via.dial) {
                    server.set_purpose(other, Purpose::Standby);
                }
            }
        }
        if server.probe_check().is_none() {
            server.set_probe(VipProbe::default());
        }
    }

    /// Updates the probe of a real server after an outcome of its check `observed`. Returns true if other checks count now.
    pub(in crate::monitor) fn review_probe(
        &mut self,
        id: ServerId,
        observed: u32,
        warnings: &mut Vec<String>,
    ) -> bool {
        let before = self.server(id).probe();
        let Some(number) = self.server(id).probe_check() else { return false };
        let Some(check) = self.checks.get(number) else { return false };
        let mut probe = VipProbe {
            lone_failures: count_lone_failures(self.server(id), check, observed, &self.checks),
            ..before
        };
        if let Some(check) = self.checks.get_mut(observed).filter(|_| number == observed) {
            update_trust(check, probe.fails_alone());
        }

        let Some(check) = self.checks.get(number) else { return false };
        match (check.state.is_up(), check.state.failing_since()) {
            _ if lacks_proof(check) && probe.fails_alone() => probe.role = Role::Blocked,
            _ if lacks_proof(check) && probe.role == Role::Counts => probe.role = Role::Unconfirmed,
            _ if lacks_proof(check) => {}
            (true, None) if check.attempts.passed() > 0 => probe.role = Role::Counts,
            (false, Some(since)) => {
                let mut tally = tally_probes(&self.services[id.vs], since, &self.checks);
                if check.key.task.needs_proof() {
                    // This server is known to have no such firewall, whatever the others have.
                    tally.blocked = 0;
                }
                probe.role = role_after_failure(probe, self.server(id).health().up, &tally);
            }
            // The probe is retrying, rising or has not run yet.
            _ => {}
        }
        if probe == before {
            return false;
        }
        self.services.is_unsaved |= probe.role != before.role
            && (!check.state.is_up() || [probe.role, before.role].contains(&Role::Blocked));
        warnings.extend(self.first_blocked_warning(id, probe));
        self.services.edit_server(id).set_probe(probe);
        probe.ignored() != before.ignored()
    }

    /// Returns a warning if `next`, the new state of a probe, is the first of its service to be evidently blocked.
    fn first_blocked_warning(&self, id: ServerId, next: VipProbe) -> Option<String> {
        let is_evident = |probe: VipProbe| probe.role == Role::Blocked && probe.fails_alone();
        let service = &self.services[id.vs];
        if !is_evident(next) || service.servers().any(|(.., server)| is_evident(server.probe())) {
            return None;
        }

        if self.server(id).probe_check().and_then(|number| self.checks.get(number)).is_some_and(lacks_proof) {
            return Some(format!(
                "{}: real server {} does not answer the probe of the VIP, and stays in service while its clients succeed; \
                 run 'rs-prep check' on it",
                name(service.config()),
                self.endpoint(id)
            ));
        }
        Some(format!(
            "{}: ignoring --via vip, because the real servers respond only at their own addresses: either their \
             firewall must admit the VIP from this director, or clients fail too; run 'rs-prep check' on them",
            name(service.config())
        ))
    }
}

fn lacks_proof(probe: &MonitoredCheck) -> bool {
    probe.key.task.needs_proof() && !probe.vip_trust.is_proven()
}

fn update_trust(check: &mut MonitoredCheck, fails_alone: bool) {
    match check.attempts.last() {
        Some(Outcome::Pass { .. }) => check.vip_trust.record_pass(check.state.last_pass_began()),
        _ if fails_alone => check.vip_trust.record_lone_failure(),
        _ => check.vip_trust.record_gap(),
    }
}

fn count_lone_failures(
    server: &MonitoredServer,
    check: &MonitoredCheck,
    observed: u32,
    checks: &CheckSet,
) -> u8 {
    let Some(since) = check.state.failing_since() else { return 0 };
    for (number, _) in server.all_checks().filter(|(_, purpose)| *purpose != Purpose::Probe) {
        if !checks.get(number).is_some_and(|other| other.state.has_passed_since(since)) {
            return 0;
        }
    }
    let has_failed =
        server.probe_check() == Some(observed) && matches!(check.attempts.last(), Some(Outcome::Fail(_)));
    (server.probe().lone_failures + u8::from(has_failed)).min(LONE_FAILURES)
}

fn tally_probes(service: &MonitoredService, failing_since: Time, checks: &CheckSet) -> Tally {
    let mut tally = Tally::default();
    for (.., server) in service.servers() {
        let probe = server.probe();
        let Some(check) = server.probe_check().and_then(|number| checks.get(number)) else { continue };
        tally.all += 1;
        tally.passing += usize::from(check.attempts.passed() > 0 && check.state.failures() == 0);
        tally.may_work += usize::from(check.attempts.passed() > 0 || check.attempts.failed() == 0);
        tally.failing_alone += usize::from(probe.fails_alone());
        tally.blocked += usize::from(probe.role == Role::Blocked);
        tally.has_later_pass |= check.state.has_passed_since(failing_since);
    }
    tally
}

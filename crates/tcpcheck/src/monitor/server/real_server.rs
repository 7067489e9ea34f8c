//! The state of one real server within one virtual server.

use lvs_core::desired::ServerHealth;
use lvs_core::time::Time;
use lvs_protocol::tcpcheck::DrainMode;
use smallvec::SmallVec;

use super::steadiness::Recovery;
use crate::checks::outcome::Reason;
use crate::monitor::CheckSet;
use crate::monitor::check::vip_probes::{Purpose, VipProbe};

/// The current outage of a server that had clients when it failed.
#[derive(Clone, Copy, Debug)]
pub(in crate::monitor) struct Failure {
    /// When the first failed attempt was due. Unlike the time of the removal, this does not depend on timeouts.
    pub began: Time,
    /// True if the server had passed all of its checks before.
    pub was_healthy: bool,
}

/// The health and history of a real server.
#[derive(Clone, Debug)]
pub(crate) struct MonitoredServer {
    checks: SmallVec<[(u32, Purpose); 1]>,
    probe: VipProbe,
    health: ServerHealth,
    changed: Time,
    drain_changed: Time,
    died: Option<Box<(Time, Reason)>>,
    failure: Option<Box<Failure>>,
    slow_at: Option<Time>,
    coping_since: Time,
    recovery: Recovery,
    qualified: bool,
    unproven: bool,
    unreported: bool,
    serves: bool,
}

impl MonitoredServer {
    /// Creates a server without checks. `serves` is true if the kernel's table already gives it clients, and `kept` if it does
    /// so although the server has failed.
    pub(in crate::monitor) fn new(serves: bool, kept: bool, now: Time) -> Self {
        Self {
            checks: SmallVec::new(),
            probe: VipProbe::default(),
            health: ServerHealth { kept, ..ServerHealth::new(!kept) },
            changed: now,
            drain_changed: now,
            died: None,
            failure: None,
            slow_at: None,
            coping_since: now,
            recovery: Recovery::None,
            qualified: kept,
            unproven: false,
            unreported: false,
            serves,
        }
    }

    /// Returns the state that survives a reload, which is everything but the checks.
    pub(in crate::monitor) fn carried_over(&self) -> Self {
        Self { checks: SmallVec::new(), ..self.clone() }
    }

    pub(crate) fn health(&self) -> &ServerHealth {
        &self.health
    }

    /// Returns true if the table treats the server as up: it passes its checks, or it has failed and is kept anyway.
    pub(crate) fn counts_as_up(&self) -> bool {
        self.health.up || self.health.kept
    }

    /// Returns when the server last went up or down.
    pub(crate) fn changed(&self) -> Time {
        self.changed
    }

    /// Returns when the server was last drained or resumed.
    pub(crate) fn drain_changed(&self) -> Time {
        self.drain_changed
    }

    /// Returns when and why the server last went down.
    pub(crate) fn died(&self) -> Option<&(Time, Reason)> {
        self.died.as_deref()
    }

    pub(in crate::monitor) fn failure(&self) -> Option<Failure> {
        self.failure.as_deref().copied()
    }

    pub(super) fn set_failure(&mut self, failure: Option<Failure>) {
        self.failure = failure.map(Box::new);
        self.qualified = false;
    }

    /// Returns true if `--fail-open` may keep or restore the server during its current outage.
    pub(in crate::monitor) fn is_qualified(&self) -> bool {
        self.qualified
    }

    pub(in crate::monitor) fn qualify(&mut self) {
        self.qualified = true;
    }

    /// Returns when a retry last timed out, unless the server has become steady since.
    pub(in crate::monitor) fn slow_at(&self) -> Option<Time> {
        self.slow_at
    }

    pub(in crate::monitor) fn set_slow_at(&mut self, time: Option<Time>) {
        self.slow_at = time;
    }

    /// Returns when a retry last timed out, or an attempt last found the server down or without clients.
    pub(super) fn coping_since(&self) -> Time {
        self.coping_since
    }

    pub(in crate::monitor) fn recovery(&self) -> Recovery {
        self.recovery
    }

    pub(in crate::monitor) fn set_recovery(&mut self, coping_since: Time, recovery: Recovery) {
        (self.coping_since, self.recovery) = (coping_since, recovery);
    }

    /// Returns true if each of the server's checks has passed at some time. A pass of the probe stands for its standby.
    pub(in crate::monitor) fn has_passed_all(&self, checks: &CheckSet) -> bool {
        let has_passed = |number: u32| checks.get(number).is_none_or(|check| check.attempts.passed() > 0);
        let skipped =
            if self.probe_check().is_some_and(has_passed) { Purpose::Standby } else { self.probe.ignored() };
        self.all_checks().all(|(number, purpose)| purpose == skipped || has_passed(number))
    }

    /// Returns the numbers of the checks that decide the server's state.
    pub(in crate::monitor) fn checks(&self) -> impl Iterator<Item = u32> + Clone {
        let counting = self.all_checks().filter(|(_, purpose)| *purpose != self.probe.ignored());
        counting.map(|(number, _)| number)
    }

    /// Like [`Self::checks`], but includes ignored probes and unused standbys.
    pub(in crate::monitor) fn all_checks(&self) -> impl Iterator<Item = (u32, Purpose)> + Clone {
        self.checks.iter().copied()
    }

    pub(in crate::monitor) fn set_purpose(&mut self, check: u32, purpose: Purpose) {
        for (_, own) in self.checks.iter_mut().filter(|(number, _)| *number == check) {
            *own = purpose;
        }
    }

    /// Returns the number of the server's first probe that may be ignored.
    pub(in crate::monitor) fn probe_check(&self) -> Option<u32> {
        self.all_checks().find(|(_, purpose)| *purpose == Purpose::Probe).map(|(number, _)| number)
    }

    pub(in crate::monitor) fn probe(&self) -> VipProbe {
        self.probe
    }

    pub(in crate::monitor) fn set_probe(&mut self, probe: VipProbe) {
        self.probe = probe;
    }

    /// Returns true if the server counts as down only because of `alpha` and no event has reported that.
    pub(crate) fn is_unproven(&self) -> bool {
        self.unproven
    }

    /// Returns true if the server's state comes from another program's table, and its first check results need an event.
    pub(in crate::monitor) fn is_unreported(&self) -> bool {
        self.unreported
    }

    /// Returns true if the latest table has the server in service. A drain or a suspicion does not change that.
    pub(in crate::monitor) fn serves(&self) -> bool {
        self.serves
    }

    pub(super) fn drain_mode(&self) -> Option<DrainMode> {
        self.health.drained.then_some(if self.health.removed { DrainMode::Now } else { DrainMode::Graceful })
    }

    pub(in crate::monitor) fn add_check(&mut self, number: u32) {
        self.checks.push((number, Purpose::Regular));
    }

    /// Records the combined result of the server's checks.
    pub(in crate::monitor) fn set_checked(&mut self, up: bool, weight: Option<u32>, unproven: bool) {
        (self.health.up, self.health.weight, self.unproven) = (up, weight, unproven);
    }

    /// Records that an event reports the server as up, or as down for a reason.
    pub(super) fn record_transition(&mut self, down: Option<Reason>, now: Time) {
        self.changed = now;
        self.unreported = false;
        if let Some(why) = down {
            self.died = Some(Box::new((now, why)));
        }
    }

    pub(in crate::monitor) fn set_unreported(&mut self, unreported: bool) {
        self.unreported = unreported;
    }

    pub(in crate::monitor) fn set_drain_mode(&mut self, mode: Option<DrainMode>, now: Time) {
        if mode != self.drain_mode() {
            (self.health.drained, self.health.removed) = (mode.is_some(), mode == Some(DrainMode::Now));
            self.drain_changed = now;
        }
    }

    /// Sets the part of its weight that the server gets during a slow start, in thousandths.
    pub(super) fn set_share(&mut self, share: u16) {
        self.health.share = share;
    }

    pub(in crate::monitor) fn set_suspected(&mut self, suspected: bool) {
        self.health.suspected = suspected;
    }

    /// Records the server's place in the next table. `may_serve` is false if the sorry server or a manual edit takes its clients.
    pub(in crate::monitor) fn settle(&mut self, kept: bool, may_serve: bool) {
        self.health.kept = kept;
        self.serves = may_serve && self.counts_as_up();
    }
}

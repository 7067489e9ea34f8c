//! The promises `lossless`, `stranded` and `sticky`.

use super::ledger::Span;
use super::{Ledger, Seconds, State};
use crate::storm::check::{Invariant, Violation};
use crate::storm::plan::{Director, Server, Service, Sysctl};

/// A settling time of up to [`USUAL_SETTLING_TIME`], that of `--reset-after`, and a client's retransmissions all fit into this.
const PATIENCE: Seconds = 70.0;
const USUAL_SETTLING_TIME: Seconds = 20.0;
/// The time of `--suspect-after`, the checks' jitter and a margin.
const SUSPICION_TIME: Seconds = 2.5;
/// A slow pass among this many checks delays a suspicion.
const REMEMBERED_CHECKS: f64 = 10.0;
/// A fault that is shorter than this ends before the second retry of a check.
const BRIEF_FAULT: Seconds = 2.0;
/// A fault that is shorter than this ends before `--reset-after 30s` removes the server, even with slow checks.
const SHORT_FAULT: Seconds = 25.0;
/// The time from the start of a visit to its last attempt to connect.
const VISIT_TIME: Seconds = 4.0;
/// vrrpd(8), "Sticky clients": the backup is correct about five seconds after a move.
const RELEARNING_TIME: Seconds = 8.0;
/// The kernel's connection sync sends a new connection within two seconds. This includes a margin.
const SYNC_DELAY: Seconds = 3.0;

/// How a client connects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ClientKind {
    /// Each request has a new address and port.
    New,
    /// Each request has the same address and port. With UDP, that is one flow.
    Proxy,
    /// One connection carries many requests, which have no timeout.
    Pool,
}

/// A client's requests have been failing.
pub(crate) struct Failure {
    pub(crate) kind: ClientKind,
    pub(crate) service: Service,
    /// The server of a pool's connection.
    pub(crate) server: Option<Server>,
    /// When the first of the requests began.
    pub(crate) since: Seconds,
    /// When a pool has opened its connection.
    pub(crate) opened: Option<Seconds>,
}

impl Failure {
    /// Checks that a fault explains the first failed request.
    pub(crate) fn check_cause(&self, ledger: &Ledger) -> Option<Violation> {
        if self.is_after_suspicion(ledger) {
            let detail = format!("despite --suspect-after: {} reached a hung server", self.client());
            return Some(Invariant::Lossless.violated(detail));
        }

        let period = (self.since - ledger.site.timing(self.service).settling_time(), ledger.now);
        let mut outages = ledger.between(&[State::Outage], self.server, period);
        let causes = [State::Cut, State::Unknown, State::Lapsed, State::NoServer];
        // doc/operating.md: a roll loses requests with sticky sessions behind a proxy. tcpcheck(8), --grace: UDP flows
        // move only when the server is down.
        let suffers_from_rolls =
            self.service == Service::Udp || (self.kind, self.service) == (ClientKind::Proxy, Service::Sticky);

        let is_explained = outages.any(|outage| outage.start > self.since - self.patience(ledger))
            || (!ledger.site.detects_hangs(self.service)
                && ledger.held_since(&[State::Hung], self.server, self.since))
            || self.unchecked_until(ledger).is_some()
            || self.is_too_new_for_sync(ledger)
            || ledger.held_since(&causes, self.server, period.0)
            || (suffers_from_rolls && ledger.held_since(&[State::Roll], None, period.0));
        Invariant::Lossless.require(is_explained, || format!("{} failed without a fault", self.client()))
    }

    /// tcpcheck(8), --suspect-after: new clients avoid a hung server while at least half of the weight answers.
    fn is_after_suspicion(&self, ledger: &Ledger) -> bool {
        let (site, timing) = (&ledger.site, ledger.site.timing(self.service));
        let is_covered = (self.kind, self.service) == (ClientKind::New, Service::Plain)
            && site.suspects_hangs()
            && site.detects_hangs(self.service)
            && *ledger.table() == site.initial_weights();

        let interval = f64::from(timing.interval);
        let hang = ledger.lone_hang(REMEMBERED_CHECKS * interval + timing.settling_time());
        is_covered && hang.is_some_and(|hang| self.since > hang.start + interval + SUSPICION_TIME)
    }

    /// A hung server has acknowledged a pool's request. If its host then disappears, neither side ever sends again.
    fn awaits_lost_answer(&self, ledger: &Ledger) -> bool {
        let mut hangs = ledger.between(&[State::Hung], self.server, (self.since, ledger.now));
        self.kind == ClientKind::Pool
            && hangs.any(|hang| {
                ledger.between(&[State::Off], hang.server, (hang.start, hang.end)).next().is_some()
            })
    }

    /// tcpcheck(8): a server without a check stays in service while its host answers. Returns the end of the last such fault.
    fn unchecked_until(&self, ledger: &Ledger) -> Option<Seconds> {
        let ends = ledger.application_faults(self.server, (self.since, ledger.now)).map(|fault| fault.end);
        ends.reduce(Seconds::max).filter(|_| !ledger.site.detects_crashes(self.service))
    }

    /// keepalived hands no connections over, so its failover breaks the newest ones, as a power loss does.
    fn is_too_new_for_sync(&self, ledger: &Ledger) -> bool {
        let Some(opened) = self.opened else { return false };
        let mut failovers = ledger.between(&[State::Failover], None, (opened, opened + SYNC_DELAY));
        ledger.site.runs_keepalived(Director::D2) && failovers.any(|failover| failover.start >= opened)
    }

    fn patience(&self, ledger: &Ledger) -> Seconds {
        PATIENCE + (ledger.site.timing(self.service).settling_time() - USUAL_SETTLING_TIME).max(0.0)
    }

    /// Checks that the client has not been failing for too long. Unless the retransmissions of a pool are capped,
    /// TCP's backoff can double its wait.
    pub(crate) fn check_duration(&self, ledger: &Ledger, has_capped_backoff: bool) -> Option<Violation> {
        if self.awaits_lost_answer(ledger) {
            return None;
        }

        // Each of these states starts the wait again when it ends.
        let mut delays = vec![State::NoServer, State::Unknown];
        // doc/checks.md: a check that only connects overlooks an application that listens but fails. README.md, "Downtime":
        // a pool needs a timeout of its own to leave a hung one, because it sends nothing that could be reset.
        if !ledger.site.detects_hangs(self.service) || self.kind == ClientKind::Pool {
            delays.push(State::Hung);
        }
        match (self.kind, ledger.site.timing(self.service).reset_after) {
            (ClientKind::New, _) => {}
            // tcpcheck(8), FAILED AND DRAINED SERVERS: without resets, they hang until it returns.
            (_, None) => delays.extend([State::Down, State::Deleted]),
            // The same section: the timer does not run during a roll or for a drained server, and a restart resets it.
            (ClientKind::Pool, _) => delays.extend([State::Restart, State::Roll, State::Drained]),
            (ClientKind::Proxy, _) => delays.extend([State::Restart, State::Roll]),
        }

        let period = (self.since, ledger.now);
        let ends = ledger.between(&delays, self.server, period).map(|span| span.end);
        let faults = ledger.between(&[State::Outage, State::Cut], self.server, period).map(|span| span.start);
        let start = ends.chain(faults).chain(self.unchecked_until(ledger)).fold(self.since, Seconds::max);
        let backoff = if has_capped_backoff || self.kind != ClientKind::Pool { 0.0 } else { 120.0 };

        Invariant::Stranded.require(ledger.now - start <= self.patience(ledger) + backoff, || {
            let deleted = ledger.held_since(&[State::Deleted], self.server, self.since);
            let cause = if deleted { "after a deletion" } else { "without a deletion" };
            format!("{cause}: {} has been failing since {:.0} s", self.client(), self.since)
        })
    }

    pub(crate) fn client(&self) -> String {
        let kind = match self.kind {
            ClientKind::New => "new client",
            ClientKind::Proxy => "proxy",
            ClientKind::Pool => "pool",
        };
        format!("a {kind} of the {} service", self.service)
    }
}

/// A sticky client has reached another server than before.
pub(crate) struct Move<'a> {
    pub(crate) service: Service,
    pub(crate) from: Server,
    /// When that server last answered.
    pub(crate) last_seen: Seconds,
    /// The start of each visit since then.
    pub(crate) visits: &'a [Seconds],
    /// When the client last moved before.
    pub(crate) previous_move: Option<Seconds>,
}

impl Move<'_> {
    pub(crate) fn check(&self, ledger: &Ledger) -> Option<Violation> {
        if self.is_excused(ledger) {
            return None;
        }

        let had = |states| ledger.held_since(states, Some(self.from), self.last_seen - VISIT_TIME);
        let circumstance = if self.service == Service::Other {
            "in another program's service"
        } else if had(&[State::Drained, State::Zero]) {
            "after a plain drain or weight 0"
        } else if had(&[State::Down]) {
            "after a short fault"
        } else {
            "from a healthy server"
        };
        let detail = format!(
            "{circumstance}: a client left {}, which it last reached at {:.0} s",
            self.from, self.last_seen
        );
        Some(Invariant::Sticky.violated(detail))
    }

    fn is_excused(&self, ledger: &Ledger) -> bool {
        if self.may_be_unknown_to_new_master(ledger) {
            return true;
        }
        if self.service == Service::Other {
            return self.came_at_weight_0(ledger, &[State::OtherZero]);
        }

        // doc/balancing.md: a client keeps its server until that is removed. doc/operating.md: rolls and evacuations move it.
        let (server, since) = (Some(self.from), self.last_seen - ledger.site.settling_time());
        let removals = [State::Deleted, State::Moved, State::Lapsed, State::Unknown];
        let mut faults = ledger.between(&[State::Down], server, (since, ledger.now));
        ledger.held_since(&removals, server, since)
            || faults.any(|fault| self.is_excused_by(ledger, fault))
            || self.came_at_weight_0(ledger, &[State::Zero, State::Drained, State::Down])
    }

    /// doc/balancing.md: with `expire_quiescent_template`, clients leave a server that has weight 0. Only the admin's
    /// value counts, because tcpcheck keeps its own off beside such clients.
    fn came_at_weight_0(&self, ledger: &Ledger, reasons: &[State]) -> bool {
        // A suspect keeps weight 0 until its next check.
        let delay = f64::from(ledger.site.timing(self.service).interval) + 1.0;
        self.visits.iter().any(|visit| {
            let period = (visit - delay, visit + VISIT_TIME);
            let is_declined = ledger.declined.is_some_and(|(server, _)| server == self.from);
            (is_declined || ledger.between(reasons, Some(self.from), period).next().is_some())
                && ledger.between(&[State::Set(Sysctl::QuiescentTemplate)], None, period).next().is_some()
        })
    }

    /// tcpcheck(8), FAILED AND DRAINED SERVERS.
    fn is_excused_by(&self, ledger: &Ledger, fault: &Span) -> bool {
        let timing = ledger.site.timing(self.service);
        if ledger.is_hang(fault) && !ledger.site.detects_hangs(self.service) {
            return false;
        }

        // A check may not notice the pause between two faults.
        let pause = f64::from(timing.interval) + 1.0;
        let around = (fault.start - pause, fault.end + pause);
        let is_repeated = ledger.between(&[State::Down], Some(self.from), around).count() > 1;
        let length = fault.end - fault.start;
        if length < BRIEF_FAULT && !is_repeated {
            return false;
        }

        // The server is removed at once if another one with weight 0 may have sticky clients, also in another service.
        let recent = (fault.start - ledger.site.settling_time(), around.1);
        let mut others = ledger.between(&[State::Zero, State::Drained, State::Down], None, recent);
        let is_removed = timing.reset_after.is_none_or(|seconds| seconds == 0)
            || length > SHORT_FAULT
            || is_repeated
            || ledger.between(&[State::OtherZero], None, recent).next().is_some()
            || others.any(|other| other.server != Some(self.from));
        is_removed || self.visits.iter().any(|visit| (fault.start - VISIT_TIME..around.1).contains(visit))
    }

    /// vrrpd(8), "Sticky clients": the backup learns of a move only with connection sync from exactly one master, and
    /// only if both run vrrpd.
    fn may_be_unknown_to_new_master(&self, ledger: &Ledger) -> bool {
        let Some(moved) = self.previous_move else { return false };
        let is_corrected = ledger.site.is_on("sync")
            && !ledger.site.has_two_masters()
            && !ledger.site.runs_keepalived(Director::D2);
        let until = if is_corrected { moved + RELEARNING_TIME } else { ledger.now };
        ledger.between(&[State::Failover], None, (moved - VISIT_TIME, until)).next().is_some()
    }
}

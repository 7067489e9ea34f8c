//! What the past attempts of one check have shown.

use lvs_core::time::Time;
use lvs_protocol::tcpcheck::{FailureTimes, Symptom};

use super::changed_checks::Trial;
use crate::checks::outcome::{Outcome, Reason};

/// A kept server counts as unreachable after this many consecutive attempts without a connection.
pub(super) const MAX_UNCONNECTED: u8 = 3;

/// The history of a check. [`Attempts::record`] keeps its parts consistent.
#[derive(Debug, Default)]
pub(crate) struct Attempts {
    last: Option<Outcome>,
    passed: u64,
    failed: u64,
    unanswered: u32,
    recent: RecentAttempts,
    failure_times: Option<Box<FailureTimes>>,
    trial: Trial,
    has_missed_patient_check: bool,
}

/// A summary of a check's attempts since it last passed, for `--fail-open`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct RecentAttempts {
    pub has_outcome: bool,
    /// The worst symptom of the attempts that connected.
    pub symptom: Option<Symptom>,
    /// The consecutive attempts without a connection, up to [`MAX_UNCONNECTED`].
    pub unconnected: u8,
}

/// What an attempt has changed for the rules that keep failed servers.
pub(crate) struct Changes {
    /// The check has passed for the first time, or its count of unanswered attempts has changed.
    pub affects_last_server: bool,
    /// The summary of the recent attempts has changed.
    pub affects_fail_open: bool,
}

impl Attempts {
    /// Adds an attempt of a check with this number of `retries`. `is_up` is the check's state after the attempt.
    pub(crate) fn record(&mut self, outcome: Outcome, retries: u32, is_up: bool, now: Time) -> Changes {
        let before = (self.passed > 0, self.unanswered, self.recent);
        match &outcome {
            Outcome::Pass { .. } => {
                self.passed += 1;
                self.unanswered = 0;
                self.has_missed_patient_check = false;
                self.recent = RecentAttempts { has_outcome: true, ..RecentAttempts::default() };
            }
            Outcome::Fail(reason) => {
                self.failed += 1;
                self.unanswered =
                    if reason.is_response() { 0 } else { self.unanswered.min(retries).saturating_add(1) };
                self.recent = self.recent.after_failure(reason);
                self.record_failure_time(reason, is_up, now);
            }
            Outcome::Unknown(_) => {}
        }
        self.trial = self.trial.after_attempt(&outcome);
        self.last = Some(outcome);
        Changes {
            affects_last_server: (self.passed > 0, self.unanswered) != (before.0, before.1),
            affects_fail_open: self.recent != before.2,
        }
    }

    /// A roll learns from these times of the failures between its requests.
    fn record_failure_time(&mut self, reason: &Reason, is_up: bool, now: Time) {
        let is_repeated = matches!(self.last, Some(Outcome::Fail(_)));
        let was_503 = matches!(&self.last, Some(Outcome::Fail(last)) if last.is_http_503());
        let times = self.failure_times.get_or_insert_default();
        let time = match reason {
            Reason::Refused | Reason::PortUnreachable => &mut times.refusal,
            _ if reason.is_timeout() && !is_repeated => &mut times.single_timeout,
            _ => &mut times.other,
        };
        *time = Some(now.as_nanos());
        if reason.is_http_503() && !was_503 {
            times.first_503 = Some(now.as_nanos());
        }
        if !reason.is_http_503() && !is_up {
            times.down_without_503 = Some(now.as_nanos());
        }
    }

    /// Forgets the outdated attempts of an idle standby. The failure of its probe counts as its first unanswered one.
    pub(super) fn continue_after_probe(&mut self) {
        (self.last, self.unanswered, self.recent) = (None, 1, RecentAttempts::default());
    }

    /// Records the result of a patient check, and returns true if it differs from the previous one.
    pub(super) fn record_patient_check(&mut self, has_missed: bool) -> bool {
        std::mem::replace(&mut self.has_missed_patient_check, has_missed) != has_missed
    }

    /// Returns true if the latest patient check has failed, and no regular attempt has passed since.
    pub(super) fn has_missed_patient_check(&self) -> bool {
        self.has_missed_patient_check
    }

    /// Records a reload, which may have changed the check.
    pub(in crate::monitor) fn note_reload(&mut self, has_changed: bool) {
        self.trial = self.trial.after_reload(has_changed);
    }

    /// Returns the outcome of the latest attempt.
    pub(crate) fn last(&self) -> Option<&Outcome> {
        self.last.as_ref()
    }

    pub(crate) fn passed(&self) -> u64 {
        self.passed
    }

    pub(crate) fn failed(&self) -> u64 {
        self.failed
    }

    /// Returns the consecutive attempts that got no response at all, or a refusal, up to one more than the retries.
    pub(super) fn unanswered(&self) -> u32 {
        self.unanswered
    }

    pub(super) fn recent(&self) -> RecentAttempts {
        self.recent
    }

    /// Returns when the check last failed in each way.
    pub(crate) fn failure_times(&self) -> FailureTimes {
        self.failure_times.as_deref().copied().unwrap_or_default()
    }

    pub(super) fn trial(&self) -> Trial {
        self.trial
    }
}

impl RecentAttempts {
    fn after_failure(self, reason: &Reason) -> Self {
        let (symptom, unconnected) = match reason {
            _ if reason.is_response() => (Some(Symptom::Error), 0),
            Reason::SlowPage | Reason::SlowReply(_) => (self.symptom.or(Some(Symptom::Slow)), 0),
            _ => (self.symptom, (self.unconnected + 1).min(MAX_UNCONNECTED)),
        };
        Self { has_outcome: true, symptom, unconnected }
    }
}

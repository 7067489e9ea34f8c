//! Records failed notify scripts for the log, `status` and the metrics.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::prometheus::{Kind, Labels, Metrics};
use crate::rate_limit::RateLimiter;
use crate::time::Time;

/// A notify script that failed or could not be run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NotifyFailure {
    /// The instance, sync group, virtual server or real server whose change the script handled.
    pub subject: String,
    /// The configuration keyword, such as `notify_master`.
    pub keyword: String,
    /// The program, without its arguments.
    pub script: String,
    /// How the script ended, such as `exit status 2`.
    pub result: String,
    /// The last non-blank line of the script's standard error.
    pub stderr: Option<String>,
    /// When the script failed, in seconds since 1970.
    pub at: f64,
}

impl fmt::Display for NotifyFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {} script {} failed: {}", self.subject, self.keyword, self.script, self.result)?;
        self.stderr.iter().try_for_each(|line| write!(f, ": {line}"))
    }
}

/// The notify script failures of a daemon, as they appear in its status.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct NotifyStatus {
    /// The scripts that have failed since their instance, sync group or server last changed state.
    pub notify_failures: Vec<NotifyFailure>,
    /// The number of failed runs since the daemon started.
    pub notify_failures_total: u64,
}

impl NotifyStatus {
    /// Returns the status for a client of the control socket. Only a privileged one sees the scripts' standard error, which
    /// may contain secrets.
    pub fn for_client(mut self, is_privileged: bool) -> Self {
        self.notify_failures.iter_mut().for_each(|failure| _ = failure.stderr.take_if(|_| !is_privileged));
        self
    }

    /// Appends the metrics, with names that start with `daemon`.
    pub fn write_metrics(&self, daemon: &str, out: &mut Metrics) {
        let name = format!("{daemon}_notify_script_failed");
        out.family(
            &name,
            Kind::Gauge,
            "1 for a notify script that has failed since the last state change of its subject.",
        );
        for failure in &self.notify_failures {
            let labels =
                Labels::default().with("subject", &failure.subject).with("keyword", &failure.keyword);
            out.sample(&name, &labels, 1);
        }
        let name = format!("{daemon}_notify_script_failures_total");
        out.single(&name, Kind::Counter, "Failed runs of notify scripts.", self.notify_failures_total);
    }
}

/// One line for each failure.
impl fmt::Display for NotifyStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.notify_failures.iter().try_for_each(|failure| writeln!(f, "{failure}"))
    }
}

/// The current notify script failures, by subject (an instance, sync group or server) and configuration keyword.
#[derive(Default)]
pub(super) struct Failures {
    current: BTreeMap<String, BTreeMap<String, NotifyFailure>>,
    total: u64,
    /// The log's rate limit for each instance, sync group or server and each configuration keyword.
    logged: BTreeMap<(String, String), RateLimiter>,
}

impl Failures {
    /// Records a failure, and returns the line to log unless it is rate-limited.
    pub(super) fn record(&mut self, failure: NotifyFailure, now: Time) -> Option<String> {
        self.total += 1;
        let key = (failure.subject.clone(), failure.keyword.clone());
        let line = self.logged.entry(key.clone()).or_default().pass(now).map(|suppressed| match suppressed {
            0 => failure.to_string(),
            n => format!("{failure} ({n} earlier failures were not logged)"),
        });
        self.current.entry(key.0).or_default().insert(key.1, failure);
        line
    }

    /// Forgets the failure of a script that has now succeeded.
    pub(super) fn resolve(&mut self, subject: &str, keyword: &str) {
        self.current.get_mut(subject).and_then(|failures| failures.remove(keyword));
    }

    /// Forgets all script failures of an instance, sync group or server.
    pub(super) fn clear(&mut self, subject: &str) {
        self.current.remove(subject);
    }

    /// Forgets the failures of each instance, sync group or server for whose name `keep` returns false.
    pub(super) fn retain(&mut self, keep: impl Fn(&str) -> bool) {
        self.current.retain(|subject, _| keep(subject));
        self.logged.retain(|(subject, _), _| keep(subject));
    }

    pub(super) fn status(&self) -> NotifyStatus {
        let notify_failures = self.current.values().flat_map(BTreeMap::values).cloned().collect();
        NotifyStatus { notify_failures, notify_failures_total: self.total }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn failure(subject: &str, keyword: &str) -> NotifyFailure {
        NotifyFailure {
            subject: subject.to_owned(),
            keyword: keyword.to_owned(),
            script: "/etc/up".to_owned(),
            result: "exit status 2".to_owned(),
            stderr: Some("denied".to_owned()),
            at: 0.0,
        }
    }

    #[test]
    fn logs_each_script_once_a_minute_even_if_the_state_flaps() {
        let mut failures = Failures::default();
        let at = |seconds| Time::ZERO + Duration::from_secs(seconds);
        let first = failures.record(failure("A", "notify_master"), at(0)).unwrap();
        assert_eq!(first, "A: notify_master script /etc/up failed: exit status 2: denied");
        for second in 1..60 {
            failures.clear("A");
            assert_eq!(failures.record(failure("A", "notify_master"), at(second)), None);
        }
        assert!(failures.record(failure("B", "notify_master"), at(59)).is_some());
        let next = failures.record(failure("A", "notify_master"), at(60)).unwrap();
        assert_eq!(next, format!("{first} (59 earlier failures were not logged)"));
        assert_eq!(failures.status().notify_failures_total, 62);
    }

    #[test]
    fn success_of_another_script_does_not_hide_a_failure() {
        let mut failures = Failures::default();
        failures.record(failure("A", "notify_master"), Time::ZERO);
        failures.resolve("A", "notify");
        assert_eq!(failures.status().notify_failures, [failure("A", "notify_master")]);
        failures.resolve("A", "notify_master");
        assert_eq!(failures.status().notify_failures, []);
    }
}

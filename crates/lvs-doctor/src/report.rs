//! The result of a diagnosis or comparison. Its JSON form is stable and documented in lvs-doctor(8).

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::net::IpAddr;

use lvs_protocol::checksums::{Checksum, ComparedState};
use lvs_protocol::vrrpd::State;
use serde::{Deserialize, Serialize};

pub(crate) use crate::code::Code;
use crate::config_summary::ConfigSummary;
use crate::observe::hash_order::HashOrder;
pub(crate) use crate::problem::{Problem, Scope, Severity, Subject};
use crate::ranking;
use crate::verdict::Service;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Status {
    Healthy,
    Warning,
    Critical,
    /// No problem was found, but a check could not run.
    #[default]
    Unknown,
}

/// Collects the findings of a run.
#[derive(Debug, Default)]
pub(crate) struct Problems(pub Vec<Problem>);

impl Problems {
    pub(crate) fn add(
        &mut self,
        severity: Severity,
        code: Code,
        subject: impl Display,
        cause: &str,
        fix: &str,
    ) {
        let effect = if severity <= Severity::Warning { code.effect() } else { "" };
        let [cause, effect, fix] = [cause, effect, fix].map(str::to_owned);
        let subject = Subject::of(subject);
        self.0.push(Problem {
            code,
            severity,
            subject,
            cause,
            effect,
            fix,
            symptom_of: None,
            scope: Scope::All,
        });
    }

    pub(crate) fn has(&self, code: &Code, subject: impl Display) -> bool {
        let subject = Subject::of(subject);
        self.0.iter().any(|problem| problem.code == *code && problem.subject == subject)
    }

    /// Marks the problem that was added last as a symptom of the one with this code.
    pub(crate) fn blame_last_on(&mut self, code: Code) {
        if let Some(last) = self.0.last_mut() {
            last.symptom_of = Some(code);
        }
    }

    /// Replaces the usual effect of the problem that was added last.
    pub(crate) fn set_last_effect(&mut self, effect: &str) {
        if let Some(last) = self.0.last_mut() {
            effect.clone_into(&mut last.effect);
        }
    }

    /// Limits the problem that was added last to some of its real server's services.
    pub(crate) fn set_last_scope(&mut self, scope: Scope) {
        if let Some(last) = self.0.last_mut() {
            last.scope = scope;
        }
    }

    /// Returns the problems that make clients fail.
    pub(crate) fn critical(&self) -> impl Iterator<Item = &Problem> {
        self.0.iter().filter(|problem| problem.severity == Severity::Critical)
    }

    pub(crate) fn unknown(&mut self, subject: &str, cause: &str) {
        self.add(Severity::Unknown, Code::NotChecked, subject, cause, "");
    }
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Report {
    pub status: Status,
    pub host: String,
    pub roles: Vec<String>,
    pub problems: Vec<Problem>,
    pub unknown: Vec<Problem>,
    pub notes: Vec<Problem>,
    #[serde(default)]
    pub services: Vec<Service>,
    pub crash: Option<Survival>,
    #[serde(default)]
    pub planned_failover: Option<Survival>,
    pub director: Option<Director>,
}

/// Whether open connections would survive a crash of this director, or a planned failover.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Survival {
    pub connections_survive: Option<bool>,
    pub reason: String,
}

/// What `compare` needs to know about a director.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Director {
    pub addresses: BTreeSet<IpAddr>,
    /// The VRRP state by instance name.
    pub states: BTreeMap<String, State>,
    /// The drained real servers; `None` unless tcpcheck answers.
    pub drained: Option<BTreeSet<String>>,
    pub config: Option<ConfigSummary>,
    /// Empty in the report of an older release.
    #[serde(default, skip_serializing_if = "HashOrder::is_empty")]
    pub hash_order: HashOrder,
    /// The file of `tcpcheck watch --rules`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rules_file: Option<String>,
    /// The checksum of the table in that file; `None` if it is unusable, or in the report of an older release.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub saved_table: Option<Checksum>,
    /// `None` unless a tcpcheck with `--rules` reports it.
    #[serde(flatten)]
    pub compared: Option<ComparedState>,
}

impl Report {
    /// Ranks the findings and derives the status from the worst one.
    pub(crate) fn new(host: String, found: Problems) -> Self {
        let all = ranking::rank(found.0);
        let status = match all.first().map(|problem| problem.severity) {
            Some(Severity::Critical) => Status::Critical,
            Some(Severity::Warning) => Status::Warning,
            Some(Severity::Unknown) => Status::Unknown,
            _ => Status::Healthy,
        };
        let mut report = Self { status, host, ..Self::default() };
        for problem in all {
            match problem.severity {
                Severity::Critical | Severity::Warning => report.problems.push(problem),
                Severity::Unknown => report.unknown.push(problem),
                Severity::Note | Severity::Hint => report.notes.push(problem),
            }
        }
        report
    }
}

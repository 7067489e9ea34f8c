//! Collects the findings of a diagnosis or comparison into a report.

use std::fmt::Display;

use lvs_protocol::doctor;
pub(crate) use lvs_protocol::doctor::{Code, Problem, Scope, Severity, Status, Subject, Survival};

use crate::config_summary::ConfigSummary;
use crate::ranking;

pub(crate) type Report = doctor::Report<ConfigSummary>;
pub(crate) type Director = doctor::Director<ConfigSummary>;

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

    /// Ranks the findings and derives the status from the worst one.
    pub(crate) fn into_report(self, host: String) -> Report {
        let all = ranking::rank(self.0);
        let status = match all.first().map(|problem| problem.severity) {
            Some(Severity::Critical) => Status::Critical,
            Some(Severity::Warning) => Status::Warning,
            Some(Severity::Unknown) => Status::Unknown,
            _ => Status::Healthy,
        };
        let mut report = Report { status, host, ..Report::default() };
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

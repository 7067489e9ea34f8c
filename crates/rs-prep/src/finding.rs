//! A problem found by `check` or `probe`, with its remedy.

use lvs_protocol::findings::{self, Severity};

use crate::cluster::expected::Expected;
use crate::host::step::Step;

/// A problem found on a real server or on the network.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Finding {
    /// A stable identifier for scripts, such as `arp-ignore`.
    pub code: &'static str,
    pub severity: Severity,
    /// The affected VIP, interface, service or file.
    pub subject: String,
    /// A description of the problem and its consequence.
    pub sentence: String,
    /// Shell commands that fix the problem on this host. Empty if the fix depends on the site.
    pub commands: Vec<String>,
    /// Remedies that are not local commands.
    pub advice: Vec<String>,
    /// The steps that `--fix` applies for this finding.
    pub steps: Vec<Step>,
    /// True if the settings and addresses that `up` applies fix the problem.
    pub fixed_by_up: bool,
}

/// Returns true if no finding is an error.
pub(crate) fn ready(findings: &[Finding]) -> bool {
    findings.iter().all(|finding| finding.severity != Severity::Error)
}

impl Finding {
    pub(crate) fn error(code: &'static str, subject: &(impl ToString + ?Sized), sentence: String) -> Self {
        Self {
            code,
            severity: Severity::Error,
            subject: subject.to_string(),
            sentence,
            commands: Vec::new(),
            advice: Vec::new(),
            steps: Vec::new(),
            fixed_by_up: false,
        }
    }

    pub(crate) fn warning(code: &'static str, subject: &(impl ToString + ?Sized), sentence: String) -> Self {
        Self { severity: Severity::Warning, ..Self::error(code, subject, sentence) }
    }

    pub(crate) fn note(code: &'static str, subject: &(impl ToString + ?Sized), sentence: String) -> Self {
        Self { severity: Severity::Note, ..Self::error(code, subject, sentence) }
    }

    /// Returns the finding as it is printed.
    pub(crate) fn report(&self) -> findings::Finding {
        let Self { code, severity, subject, sentence, commands, advice, .. } = self.clone();
        findings::Finding { code: code.to_owned(), severity, subject, sentence, commands, advice }
    }

    /// Removes the automatic fix from a warning unless `--fix` names its code, because the setup may be intended.
    pub(crate) fn drop_fix_unless_requested(&mut self, expected: &Expected) {
        let named = expected.fix_codes.iter().any(|code| code == self.code);
        if self.severity == Severity::Warning && !self.steps.is_empty() && !named {
            self.steps.clear();
            self.advice.push(format!("this may be intended, so it is fixed only with --fix={}", self.code));
        }
    }

    /// Adds steps that `--fix` applies, and lists them as commands.
    pub(crate) fn steps(mut self, steps: Vec<Step>) -> Self {
        self.commands.extend(steps.iter().map(ToString::to_string));
        self.steps.extend(steps);
        self
    }

    /// Marks the finding as fixed by `up` and adds the equivalent command.
    pub(crate) fn up(mut self, command: String) -> Self {
        self.commands.push(command);
        self.fixed_by_up = true;
        self
    }

    /// Adds a command that the administrator must run manually.
    pub(crate) fn command(mut self, command: String) -> Self {
        self.commands.push(command);
        self
    }

    /// Adds a remedy that is not a local command.
    pub(crate) fn advice(mut self, advice: String) -> Self {
        self.advice.push(advice);
        self
    }
}

//! The output of `tcpcheck explain`: text lines as the steps happen, or one JSON object at the end.

use std::collections::BTreeSet;
use std::io::{self, Write};
use std::net::IpAddr;

use lvs_protocol::tcpcheck::{CheckResult, SilentVip};
use serde::Serialize;

use crate::checks::outcome::Outcome;

/// The report on one real server, which is also its JSON.
#[derive(Debug, Default, Serialize)]
pub(super) struct Report {
    pub server: String,
    pub config: String,
    /// Whether all checks passed.
    pub passed: bool,
    pub checks: Vec<Check>,
    /// Why a server has no check.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
}

impl Report {
    /// Returns the VIPs that the server with this address may lack.
    pub(super) fn silent_vips(&self, server: IpAddr) -> BTreeSet<SilentVip> {
        let checks = self.checks.iter();
        SilentVip::find(checks.map(|c| CheckResult { server, what: &c.check, error: c.reason.as_deref() }))
    }
}

/// The report on one check.
#[derive(Debug, Default, Serialize)]
pub(super) struct Check {
    check: String,
    services: Vec<String>,
    /// `None` if the attempt was inconclusive.
    passed: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<String>,
    steps: Vec<Step>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    advice: Vec<&'static str>,
}

/// One step of a check, with the time since the check or its current page started.
#[derive(Debug, Serialize)]
struct Step {
    seconds: f64,
    step: String,
    /// What was sent or received.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    lines: Vec<String>,
}

/// Records the steps of one check, and prints them as text if `out` is set.
pub(super) struct Reporter<W> {
    pub out: Option<W>,
    pub check: Check,
}

impl<W: Write> Reporter<W> {
    /// Starts the report with a heading that names the check and its services.
    pub(super) fn begin(out: Option<W>, check: String, services: Vec<String>) -> io::Result<Self> {
        let mut reporter = Self { out, check: Check { check, services, ..Check::default() } };
        let title = format!("\n{} (for {})", reporter.check.check, reporter.check.services.join(", "));
        reporter.write(&title).map(|()| reporter)
    }

    pub(super) fn step(&mut self, seconds: f64, step: String) -> io::Result<()> {
        self.write(&format!("{seconds:8.3} s  {step}"))?;
        let seconds = (seconds * 1e6).round() / 1e6;
        self.check.steps.push(Step { seconds, step, lines: Vec::new() });
        Ok(())
    }

    /// Attaches quoted text, such as a request or response, to the previous step.
    pub(super) fn quote(&mut self, text: &str) -> io::Result<()> {
        for line in text.lines() {
            self.write(&format!("            | {line}"))?;
            if let Some(step) = self.check.steps.last_mut() {
                step.lines.push(line.to_owned());
            }
        }
        Ok(())
    }

    /// Records the outcome of the check or of one page. Returns true if it passed.
    pub(super) fn end(
        &mut self,
        seconds: f64,
        outcome: Outcome,
        advice: Vec<&'static str>,
    ) -> io::Result<bool> {
        let (passed, text) = match &outcome {
            Outcome::Pass { .. } => (Some(true), "passed".to_owned()),
            Outcome::Fail(why) => (Some(false), format!("FAILED: {why}")),
            Outcome::Unknown(why) => (None, format!("could not run, so the result is inconclusive: {why}")),
        };
        self.step(seconds, text)?;
        self.check.passed = passed;
        if let Outcome::Fail(why) | Outcome::Unknown(why) = outcome {
            self.check.reason = Some(why.to_string());
            advice.iter().try_for_each(|line| self.write(&format!("            {line}")))?;
            self.check.advice = advice;
        }
        Ok(passed == Some(true))
    }

    fn write(&mut self, line: &str) -> io::Result<()> {
        self.out.as_mut().map_or(Ok(()), |out| writeln!(out, "{line}"))
    }
}

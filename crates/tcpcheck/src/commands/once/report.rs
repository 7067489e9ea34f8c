//! The result of each target of `tcpcheck TARGET...`, as text or JSON.

use std::io::{self, Write};
use std::net::IpAddr;

use lvs_core::addr::Endpoint;
use serde::Serialize;

use crate::checks::outcome::{Outcome, Reason};
use crate::commands::once::name_lookup;

/// How the results are printed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Output {
    /// A line for each target.
    Text,
    /// One JSON array.
    Json,
    /// Only the exit status.
    Quiet,
}

/// The result of one target.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub(crate) struct Report {
    /// The target as it was written.
    pub target: String,
    /// The address that was checked, or `None` if the name did not resolve.
    pub address: Option<String>,
    /// True if an attempt passed.
    pub up: bool,
    /// The number of attempts made.
    pub tries: u32,
    /// The duration of the passed attempt in milliseconds.
    pub latency_ms: Option<f64>,
    /// The stable code of the failure: `refused`, `timeout`, `unreachable`, `reset`, `source`, `name`, `answer` or `error`.
    pub reason: Option<&'static str>,
    /// The human-readable description of the failure.
    pub detail: Option<String>,
}

impl Report {
    pub(super) fn new(target: &str) -> Self {
        Self {
            target: target.to_owned(),
            address: None,
            up: false,
            tries: 0,
            latency_ms: None,
            reason: None,
            detail: None,
        }
    }

    /// Selects the first resolved address that matches the source address's family, or records a name resolution failure.
    pub(super) fn resolve(
        &mut self,
        found: &name_lookup::Found,
        v4: Option<bool>,
        port: u16,
    ) -> Option<Endpoint> {
        let fits = |a: &&IpAddr| v4.is_none_or(|v4| a.is_ipv4() == v4);
        let to = match found {
            Ok(all) => all
                .iter()
                .find(fits)
                .ok_or_else(|| "the name has no address of the source address's family".to_owned()),
            Err(why) => Err(why.to_string()),
        };
        match to {
            Ok(addr) => {
                let to = Endpoint::new(*addr, port);
                self.address = Some(if port == 0 { addr.to_string() } else { to.to_string() });
                Some(to)
            }
            Err(why) => {
                self.reason = Some("name");
                self.detail = Some(why);
                None
            }
        }
    }

    /// Records the outcome of an attempt. Returns true if the target is up.
    pub(super) fn record(&mut self, outcome: &Outcome) -> bool {
        self.tries += 1;
        match outcome {
            Outcome::Pass { latency, .. } => {
                self.up = true;
                // Round to microseconds, since the measurement is no more precise.
                self.latency_ms = Some((latency.as_secs_f64() * 1e6).round() / 1e3);
                (self.reason, self.detail) = (None, None);
            }
            Outcome::Fail(reason) | Outcome::Unknown(reason) => self.set_failure(reason),
        }
        self.up
    }

    fn set_failure(&mut self, reason: &Reason) {
        self.reason = Some(reason.code());
        self.detail = Some(reason.to_string());
    }

    fn line(&self) -> String {
        let name = match &self.address {
            Some(a) if *a != self.target => format!("{} ({a})", self.target),
            _ => self.target.clone(),
        };
        match (&self.detail, self.latency_ms) {
            (Some(detail), _) => format!("{name} down: {detail}"),
            (None, latency) => format!("{name} up {:.3} ms", latency.unwrap_or(0.0)),
        }
    }
}

/// Prints the reports in the selected format.
pub(crate) fn print(reports: &[Report], output: Output, mut out: impl Write) -> io::Result<()> {
    match output {
        Output::Quiet => Ok(()),
        Output::Json => {
            serde_json::to_writer_pretty(&mut out, reports)?;
            writeln!(out)
        }
        Output::Text => reports.iter().try_for_each(|r| writeln!(out, "{}", r.line())),
    }
}

//! Runs the checks of `tcpcheck TARGET...` with their retries, and prints the results.

use std::io::{self, Write};
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::Duration;

use lvs_core::addr::Endpoint;
use lvs_core::sys::clock;
use lvs_core::sys::output::{print_error, stdout};
use lvs_core::sys::socket::tcp::{Dial, Source};
use serde::Serialize;

use crate::checks::outcome::{Outcome, Reason};
use crate::config::options::Close;
use crate::engine::{self, Engine};
use crate::error::UsageError;
use crate::once::args::OnceArgs;
use crate::once::target_syntax::Target;
use crate::once::{name_lookup, target_list};

/// Timeout and retries of each target.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Limits {
    /// The timeout of one attempt.
    pub timeout: Duration,
    /// The number of retries after a failed attempt.
    pub retries: u32,
    /// The time from the end of a failed attempt to the retry.
    pub delay: Duration,
}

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

/// Runs `tcpcheck TARGET...` and returns 0 if all targets are up. Fails on invalid input and on system errors.
pub(crate) fn run(args: OnceArgs) -> anyhow::Result<u8> {
    let targets =
        target_list::all(args.targets).map_err(|why| UsageError(format!("standard input: {why}")))?;
    let source = Source { addr: args.bind, device: args.dev, ..Source::default() };
    // An unusable source is a usage error, not a failure of the targets.
    if let Some(why) = target_list::source_error(&source) {
        return Err(UsageError(why).into());
    }
    let any = Endpoint::new(Ipv4Addr::UNSPECIFIED, 0);
    let dial = Dial { reset: args.close == Close::Rst, ..Dial::to(any).from(source) };
    let limits = Limits { timeout: args.timeout, retries: args.retries, delay: args.delay };
    let output = match (args.json, args.quiet) {
        (true, _) => Output::Json,
        (_, true) => Output::Quiet,
        _ => Output::Text,
    };
    if let (Some(note), false) = (descriptor_note(targets.len())?, args.quiet) {
        print_error("tcpcheck", note);
    }
    let reports = check(&targets, &dial, limits)?;
    print(&reports, output, stdout())?;
    Ok(u8::from(!reports.iter().all(|r| r.up)))
}

/// Returns a warning if the descriptor limit is too low to check all targets concurrently.
pub(crate) fn descriptor_note(targets: usize) -> io::Result<Option<String>> {
    let limit = engine::limit(targets)?;
    let wait = || {
        format!(
            "{limit} of {targets} targets are tried at a time, the others wait for a descriptor; raise 'ulimit -n'"
        )
    };
    Ok((limit < targets).then(wait))
}

/// Checks all targets concurrently and returns their reports in the same order.
pub(crate) fn check(targets: &[Target], dial: &Dial, limits: Limits) -> io::Result<Vec<Report>> {
    let mut engine = Engine::new(targets.len())?;
    let mut reports: Vec<_> = targets.iter().map(|t| Report::new(&t.text)).collect();
    let found = name_lookup::look_up(targets.iter().map(|t| t.host.as_str()), limits.timeout);
    let now = clock::now();
    // A target that is listed twice is checked twice.
    let mut report_of = Vec::new();
    for (i, (report, target)) in reports.iter_mut().zip(targets).enumerate() {
        if let Some(to) = report.resolve(&found[i], dial.from_addr().map(|a| a.is_ipv4()), target.port) {
            let check = report_of.len() as u32;
            engine.set_task(check, Arc::new(target.task(Dial { to, ..dial.clone() })), limits.timeout);
            engine.schedule(check, now);
            report_of.push(i);
        }
    }
    let mut open = report_of.len();
    let (mut done, mut events) = (Vec::new(), Vec::new());
    while open > 0 {
        engine.run_once(None, &mut done, &mut events)?;
        for ended in done.drain(..) {
            let report = &mut reports[report_of[ended.check as usize]];
            if report.record(&ended.outcome) || report.tries > limits.retries {
                open -= 1;
            } else {
                engine.schedule(ended.check, ended.at + limits.delay);
            }
        }
    }
    Ok(reports)
}

impl Report {
    fn new(target: &str) -> Self {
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
    fn resolve(&mut self, found: &name_lookup::Found, v4: Option<bool>, port: u16) -> Option<Endpoint> {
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
    fn record(&mut self, outcome: &Outcome) -> bool {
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

#[cfg(test)]
mod tests;

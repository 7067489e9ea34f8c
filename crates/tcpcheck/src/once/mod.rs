//! `tcpcheck TARGET...`: checks each target once and prints the results.

use std::io::{self, Read, Write};
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::Duration;

use anyhow::anyhow;
use clap::Args;
use lvs_core::addr::Endpoint;
use lvs_core::sys::clock;
use lvs_core::sys::file::read_limited;
use lvs_core::sys::output::{Results, print_error};
use lvs_core::sys::socket::tcp::{self, Dial, Source};
use lvs_core::text::plain;
use lvs_core::time::parse_duration;
use serde::Serialize;

use crate::checks::outcome::{Outcome, Reason};
use crate::config::options::Close;
use crate::config::target_syntax::Target;
use crate::engine::{self, Engine};
use crate::error::UsageError;

pub(crate) mod name_lookup;

// Runs the checks of `tcpcheck TARGET...` with their retries.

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

/// Runs `tcpcheck TARGET...` and returns 0 if all targets are up. Fails on invalid input and on system errors.
pub(crate) fn run(args: OnceArgs) -> anyhow::Result<u8> {
    let targets = all(args.targets).map_err(|why| UsageError(format!("standard input: {why}")))?;
    let source = Source { addr: args.bind, device: args.dev, ..Source::default() };
    // An unusable source is a usage error, not a failure of the targets.
    if let Some(why) = source_error(&source) {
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
    print(&reports, output, Results::stream())?;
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
            let task = target.task(Dial { to, ..dial.clone() }).map_err(io::Error::other)?;
            engine.set_task(check, Arc::new(task), limits.timeout);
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

// The arguments of `tcpcheck TARGET...`.

/// Check targets once (exit status 0: all up, 1: some down, 2: invalid usage)
#[derive(Debug, Args)]
pub(crate) struct OnceArgs {
    /// HOST:PORT, ping://HOST, udp://HOST:PORT, dns://HOST/NAME, smtp://HOST, http://HOST/PATH or https://HOST/PATH; - reads
    /// more targets from standard input, one per line
    #[arg(required = true, value_name = "TARGET", value_parser = argument)]
    pub targets: Vec<TargetArg>,
    /// Timeout of each attempt
    #[arg(long, default_value = "5s", value_parser = parse_duration)]
    pub timeout: Duration,
    /// Number of retries after a failed attempt
    #[arg(long, default_value_t = 1, value_name = "N")]
    pub retries: u32,
    /// Delay between a failed attempt and the retry
    #[arg(long, default_value = "1s", value_parser = parse_duration)]
    pub delay: Duration,
    /// Source address
    #[arg(long, value_name = "ADDRESS")]
    pub bind: Option<IpAddr>,
    /// Outgoing interface
    #[arg(long, value_name = "INTERFACE")]
    pub dev: Option<String>,
    /// How to close a successful connection
    #[arg(long, value_enum, default_value_t = Close::Fin)]
    pub close: Close,
    /// Print a JSON array
    #[arg(long, conflicts_with = "quiet")]
    pub json: bool,
    /// Print nothing; only set the exit status
    #[arg(long, short)]
    pub quiet: bool,
}

// Collects the targets from the command line and standard input, and validates `--bind` and `--dev`.

const MAX_LIST_BYTES: usize = 16 << 20;
const MAX_TARGETS: usize = 500_000;

/// Returns an error message that names the option if `--dev` or `--bind` cannot be used on this host.
fn source_error(source: &Source) -> Option<String> {
    let device = Source { addr: None, ..source.clone() };
    if let (Some(name), Err(e)) = (&source.device, tcp::check_source(&device)) {
        return Some(format!("--dev {name}: cannot send on this interface: {e}"));
    }
    let (Some(addr), Err(e)) = (source.addr, tcp::check_source(source)) else { return None };
    Some(match e.kind() {
        io::ErrorKind::AddrNotAvailable => format!("--bind {addr}: this host does not have the address"),
        _ => format!("--bind {addr}: {e}"),
    })
}

/// A positional argument.
#[derive(Clone, Debug)]
pub(crate) enum TargetArg {
    /// A single target.
    Single(Box<Target>),
    /// `-`, which stands for a list of targets on standard input.
    StandardInput,
}

/// Parses a positional argument.
fn argument(text: &str) -> anyhow::Result<TargetArg> {
    if text == "-" {
        Ok(TargetArg::StandardInput)
    } else {
        Target::parse(text).map(Box::new).map(TargetArg::Single)
    }
}

/// Returns all targets, with `-` replaced by those on standard input.
fn all(named: Vec<TargetArg>) -> anyhow::Result<Vec<Target>> {
    let mut all = Vec::with_capacity(named.len());
    for name in named {
        match name {
            TargetArg::Single(target) => all.push(*target),
            TargetArg::StandardInput => all.append(&mut listed(io::stdin().lock())?),
        }
    }
    Ok(all)
}

/// Parses a list with one target per line. An empty list is an error, because exit status 0 would claim that all are up.
fn listed(list: impl Read) -> anyhow::Result<Vec<Target>> {
    let mut all = Vec::new();
    let bytes = read_limited(list, MAX_LIST_BYTES)?;
    for (number, line) in (1..).zip(bytes.split(|byte| *byte == b'\n')) {
        let line = std::str::from_utf8(line).map_err(|e| anyhow!("line {number}: {e}"))?;
        let word = line.trim();
        if !word.is_empty() && !word.starts_with('#') {
            if all.len() == MAX_TARGETS {
                return Err(anyhow!("line {number}: a list has at most {MAX_TARGETS} targets"));
            }
            all.push(
                Target::parse(word).map_err(|why| anyhow!("line {number}: {}", plain(why.to_string())))?,
            );
        }
    }
    if all.is_empty() { Err(anyhow!("no target found; list one per line")) } else { Ok(all) }
}

// The result of each target of `tcpcheck TARGET...`, as text or JSON.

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

//! Runs the checks of `tcpcheck TARGET...` with their retries.

use std::io;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use lvs_core::addr::Endpoint;
use lvs_core::sys::clock;
use lvs_core::sys::output::{Results, print_error};
use lvs_core::sys::socket::tcp::{Dial, Source};

use crate::commands::once::args::OnceArgs;
use crate::commands::once::report::{Output, Report, print};
use crate::commands::once::{name_lookup, target_list};
use crate::config::options::Close;
use crate::config::target_syntax::Target;
use crate::engine::{self, Engine};
use crate::error::UsageError;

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

#[cfg(test)]
mod tests;

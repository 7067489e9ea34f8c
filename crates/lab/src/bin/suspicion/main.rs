//! The guest side of `scripts/bench suspicion`: measures the speed and the false positives of passive failure detection.
//!
//! tcpcheck and keepalived run at the same time on separate directors, with the same configuration and real servers.

mod false_positives;
mod harm;
mod server_failures;

use std::io::Write;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result};
use lab::fixtures::checker_pair_with_clients;
use lab::harm_scenarios::Scenario;

fn main() -> ExitCode {
    let words: Vec<String> = std::env::args().skip(1).collect();
    let done = match words.iter().map(String::as_str).collect::<Vec<_>>().as_slice() {
        ["failures", rounds] => rounds.parse().context("ROUNDS").and_then(server_failures::measure),
        ["harm"] => harm::measure(std::convert::identity),
        ["harm", "keep-alive"] => harm::measure(Scenario::with_keep_alive),
        ["mixed", minutes] => {
            let span = minutes.parse().context("MINUTES").map(|m: u64| Duration::from_secs(60 * m));
            span.and_then(false_positives::measure)
        }
        _ => Err(anyhow::anyhow!("failures ROUNDS, harm [keep-alive], or mixed MINUTES")),
    };
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(e) => {
            // A write error on stderr cannot be reported.
            let _ = writeln!(std::io::stderr().lock(), "suspicion: {e:#}");
            ExitCode::FAILURE
        }
    }
}

/// Prints one line of results.
fn print_line(line: &str) -> Result<()> {
    let mut out = std::io::stdout().lock();
    writeln!(out, "{line}")?;
    Ok(out.flush()?)
}

/// Prints a table row: the measurement, the results of tcpcheck and keepalived, the target, and whether it is met.
fn row(what: &str, ours: &str, peer: &str, wanted: &str, met: bool) -> Result<()> {
    print_line(&format!("| {what} | {ours} | {peer} | {wanted} | {} |", if met { "met" } else { "NOT met" }))
}

/// Returns a virtual server with four real servers, this check type, and the timing of examples/seed-keepalived.conf.
fn service(port: u16, protocol: &str, check: &str, lines: &str) -> String {
    let check = format!("{check} {{\nconnect_timeout 10\nnb_get_retry 3\ndelay_before_retry 3\n{lines}}}");
    checker_pair_with_clients::service(
        port,
        &format!("delay_loop 6\nlb_algo rr\nprotocol {protocol}"),
        4,
        &check,
    )
}

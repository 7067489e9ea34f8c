//! The hidden `probe-paths` subcommand, by which lvs-apply tests paths that are not in the IPVS table yet.

use std::sync::mpsc;
use std::time::Duration;
use std::{io, thread};

use anyhow::Result;
use lvs_core::runtime::firewall::{Ruleset, rulesets};
use lvs_core::sys::clock;
use lvs_protocol::paths::{Method, PathQuery, PathReport};

use crate::error::{SUCCESS, UsageError};
use crate::firewall::{Rules, mark_targets};
use crate::output::Output;
use crate::probe::paths;
use crate::probe::timing::Timing;

const RESPONSE_TIMEOUT: Duration = Duration::from_millis(500);
/// No probe is sent after this time. That leaves a second to reset the open ones and to print the report.
const PROBING_TIME: Duration = Duration::from_secs(3);
/// Listing the firewall can wait for another program's lock.
const RULES_TIMEOUT: Duration = Duration::from_millis(1500);

/// Runs `probe-paths`. The exit status is 0 whatever the probes find.
///
/// # Errors
/// Fails if standard input is not a query, or if this host's addresses, routes or IPVS table cannot be read.
pub(crate) fn probe_paths(out: &mut Output) -> Result<u8> {
    let timing = Timing { timeout: RESPONSE_TIMEOUT, deadline: Some(clock::now() + PROBING_TIME) };
    let query: PathQuery = serde_json::from_reader(io::stdin().lock()).map_err(|error| {
        UsageError(format!(
            "standard input is not a query of lvs-apply: {error}; to test a VIP, use rs-prep probe"
        ))
    })?;
    let needs_rules = !query.marks.is_empty() || query.paths.iter().any(|path| path.method == Method::Nat);
    let ruleset = if needs_rules { read_ruleset() } else { None };
    let mut report = PathReport::default();
    for mark in &query.marks {
        report.marks.push(mark_targets::look_up(ruleset.as_ref(), *mark));
    }
    if !query.paths.is_empty() {
        report.paths = paths::observe(&query, ruleset.as_ref().map(Rules::classify).as_ref(), timing)?;
    }
    out.line(serde_json::to_string(&report)?)?;
    Ok(SUCCESS)
}

fn read_ruleset() -> Option<Ruleset> {
    let (sender, receiver) = mpsc::channel();
    thread::spawn(move || sender.send(rulesets().as_ref().map(Ruleset::parse)).is_ok());
    receiver.recv_timeout(RULES_TIMEOUT).ok()?
}

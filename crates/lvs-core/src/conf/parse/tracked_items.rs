//! Reads `vrrp_script`, `track_file`, `vrrp_track_process`, `bfd_instance` and `interface_up_down_delays`.

use std::net::Ipv4Addr;
use std::time::Duration;

use super::context::Context;
use super::fallback::Fallback;
use super::track_weights::MAX_WEIGHT;
use super::values::name;
use crate::conf::At;
use crate::conf::model::{BfdSession, LinkDelay, Script, TrackFile, TrackProcess};
use crate::conf::schema::block_names;
use crate::conf::schema::field_binding::ANY_DURATION;
use crate::conf::schema::tracking_keywords::{BFD_ROWS, FILE_ROWS, PROCESS_ROWS, SCRIPT_ROWS};
use crate::conf::syntax::Stmt;

/// The maximum delay in `interface_up_down_delays`.
const MAX_LINK_DELAY: Duration = Duration::from_secs(255);

/// Reads a `vrrp_script` block.
pub(super) fn script(cx: &mut Context<'_>, stmt: Stmt<'_>) -> Option<Script> {
    let keywords = block_names::keywords(block_names::SCRIPT);
    let mut out = Script::new(name(stmt));
    let mut owner = None;
    for s in cx.statements(stmt, keywords) {
        let (key, s) = (s.key, s.stmt);
        match key {
            "script" => out.command = cx.command(s, 1).unwrap_or_default(),
            "user" => owner = Some((Context::text(s, 1), Context::text(s, 2))),
            // keepalived applies any number here. Ignoring it would turn a failure into a fault.
            "weight" => {
                let fallback = Fallback::Number(out.weight.value.value.into());
                out.weight =
                    cx.clamped_weight(s, 1, MAX_WEIGHT - 1, i32::MAX.into(), fallback).unwrap_or(out.weight);
            }
            _ if cx.row(SCRIPT_ROWS, key, s, &mut out) => {}
            other => cx.assert_unused(other, keywords),
        }
    }
    if out.command.argv.is_empty() {
        let message = format!("vrrp_script {} has no script; it is left out", out.name.value);
        let help = "add a line: script /path/of/a/program";
        cx.findings
            .recoverable_error("missing-script", stmt.place(0), message)
            .help(help)
            .until(stmt.last_line());
        return None;
    }
    if let Some((user, group)) = owner {
        (out.command.user, out.command.group) = (user, group);
    }
    if !out.timeout.is_written() {
        out.timeout = At::assumed(*out.interval);
    }
    Some(out)
}

/// Reads a `track_file` block.
pub(super) fn track_file(cx: &mut Context<'_>, stmt: Stmt<'_>) -> Option<TrackFile> {
    let keywords = block_names::keywords(block_names::TRACK_FILE);
    let mut out = TrackFile::new(name(stmt));
    for s in cx.statements(stmt, keywords) {
        let (key, s) = (s.key, s.stmt);
        match key {
            "file" if out.path.is_written() => cx.warn_repeated(s),
            "file" => out.path = Context::text(s, 1).unwrap_or_default(),
            "weight" if out.weight.is_written() => cx.warn_repeated(s),
            "init_file" => out.init = Some(init_file(cx, s)),
            _ if cx.row(FILE_ROWS, key, s, &mut out) => {}
            other => cx.assert_unused(other, keywords),
        }
    }
    if !out.path.is_written() {
        let message = format!("track_file {} has no file; it is left out", out.name.value);
        cx.findings
            .recoverable_error("missing-file", stmt.place(0), message)
            .help("add a line: file /path/of/the/file")
            .until(stmt.last_line());
        return None;
    }
    Some(out)
}

fn init_file(cx: &mut Context<'_>, s: Stmt<'_>) -> At<(i64, bool)> {
    let overwrite = s.get(1) == Some("overwrite") || s.get(2) == Some("overwrite");
    let has_number = s.get(1).is_some_and(|w| w != "overwrite");
    let range = i64::from(i32::MIN)..=i64::from(i32::MAX);
    let number = if has_number { cx.number(s, 1, range, Fallback::Number(0)) } else { None };
    At::new((number.map_or(0, |n| n.value), overwrite), s.place(0))
}

/// Reads a `vrrp_track_process` block.
pub(super) fn process(cx: &mut Context<'_>, stmt: Stmt<'_>) -> Option<TrackProcess> {
    let keywords = block_names::keywords(block_names::TRACK_PROCESS);
    let mut out = TrackProcess::new(name(stmt));
    for s in cx.statements(stmt, keywords) {
        let (key, s) = (s.key, s.stmt);
        match key {
            "process" if !out.process.is_empty() => cx.warn_repeated(s),
            "process" => out.process = At::new(cx.process_words(s), s.place(1)),
            "weight" if out.weight.is_written() => cx.warn_repeated(s),
            "param_match" => {
                let choices = [("initial", Some("initial")), ("partial", Some("partial")), ("exact", None)];
                let found = cx.choice(s, 1, &choices, Fallback::IGNORED);
                out.param_match = found.and_then(|f| f.value.map(|v| At::new(v.to_owned(), f.place)));
            }
            "delay" => {
                cx.set_seconds(s, &ANY_DURATION, &mut out.fork_delay);
                out.terminate_delay = out.fork_delay;
            }
            _ if cx.row(PROCESS_ROWS, key, s, &mut out) => {}
            other => cx.assert_unused(other, keywords),
        }
    }
    if out.process.is_empty() {
        let message = format!("vrrp_track_process {} has no process; it is left out", out.name.value);
        cx.findings
            .recoverable_error("missing-process", stmt.place(0), message)
            .help("add a line: process NAME")
            .until(stmt.last_line());
        return None;
    }
    Some(out)
}

/// Reads an `interface_up_down_delays` block.
pub(super) fn link_delays(cx: &mut Context<'_>, stmt: Stmt<'_>) -> Vec<LinkDelay> {
    let mut delays = Vec::new();
    for line in stmt.children() {
        let mut time = |n, fallback| cx.seconds(line, n, Duration::ZERO, MAX_LINK_DELAY, fallback);
        let (down, up) = (time(1, Fallback::SKIPPED), time(2, Fallback::Named("the first delay")));
        match (Context::text(line, 0), down) {
            (Some(interface), Some(down)) => {
                let up = up.unwrap_or(At::assumed(*down));
                delays.push(LinkDelay { interface, down, up });
            }
            (Some(interface), None) if line.get(1).is_none() => {
                let message = format!("{} has no delay; the line is skipped", interface.value);
                cx.findings
                    .warning("missing-value", line.place(0), message)
                    .help("write IF DOWN [UP] in seconds");
            }
            _ => {}
        }
    }
    delays
}

impl Context<'_> {
    /// Parses the program and arguments of a `process` line. A single word is split like a command line. If there are
    /// several, each is taken as it is, so a quoted path may contain spaces.
    fn process_words(&mut self, s: Stmt<'_>) -> Vec<String> {
        match s.get(1) {
            Some(line) if s.len() == 2 => self
                .split_quoted(line, s.place(1))
                .unwrap_or_default()
                .into_iter()
                .map(|(_, word)| word)
                .collect(),
            _ => (1..s.len()).filter_map(|n| s.get(n).map(str::to_owned)).collect(),
        }
    }
}

/// Reads a `bfd_instance` block.
pub(super) fn bfd_session(cx: &mut Context<'_>, stmt: Stmt<'_>) -> Option<BfdSession> {
    let keywords = block_names::keywords(block_names::BFD);
    let unspecified = At::assumed(Ipv4Addr::UNSPECIFIED.into());
    let mut out = BfdSession { name: name(stmt), neighbour: unspecified, weight: At::default() };
    for s in cx.statements(stmt, keywords) {
        match s.key {
            "neighbor_ip" => out.neighbour = cx.address(s.stmt, 1).unwrap_or(unspecified),
            key if cx.row(BFD_ROWS, key, s.stmt, &mut out) => {}
            other => cx.assert_unused(other, keywords),
        }
    }
    if !out.neighbour.is_written() {
        let message = format!("bfd_instance {} has no neighbor_ip; it is left out", out.name.value);
        let help = "add a line: neighbor_ip ADDRESS";
        cx.findings
            .recoverable_error("missing-neighbour", stmt.place(0), message)
            .help(help)
            .until(stmt.last_line());
        return None;
    }
    Some(out)
}

//! The subcommands that query or control a running daemon.

use std::io::IsTerminal;
use std::os::fd::AsFd;
use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use lvs_core::conf::schema::Tool;
use lvs_core::runtime::cli::{Candidate, typed_option_value};
use lvs_core::sys::clock;
use lvs_core::sys::output::stdout;
use lvs_core::sys::poll::Poll;
use lvs_core::sys::terminal::Screen;
use lvs_core::time::Time;

use super::output::{complain, print};
use crate::process::run_dir::{self, RUN};
use crate::protocol::event::State;
use crate::report::control_protocol::{self, Command, Response};
use crate::report::{Report, Router, metrics, status_terminal};

/// Moves the cursor to the top left corner and clears the screen.
const CLEAR: &[u8] = b"\x1b[H\x1b[J";

const RELEASE_POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Limits the wait of `vrrpd release`. Without a successor, a router leaves only after two advertisement intervals.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(10);

fn send(name: &str, command: &Command) -> Result<Response> {
    let socket = run_dir::socket(Path::new(RUN), name).context("cannot locate the control socket")?;
    control_protocol::send(&socket, command)
}

/// Queries the status of the daemon with this socket name.
pub(super) fn read(socket: &str) -> Result<Report> {
    match send(socket, &Command::Status)? {
        Response::Status(report) => Ok(*report),
        Response::Done(text) | Response::Refused(text) => bail!(text),
    }
}

/// Prints the output or the error of a subcommand, and returns its exit status.
fn finish(result: Result<String>) -> ExitCode {
    match result {
        Ok(text) => {
            // The reader may have closed the pipe, as `head` does.
            let _ = print(&text);
            ExitCode::SUCCESS
        }
        Err(e) => fail(&e),
    }
}

fn fail(error: &anyhow::Error) -> ExitCode {
    complain(error);
    ExitCode::FAILURE
}

/// Returns the instance names for shell completion, or nothing if the daemon does not respond.
pub(super) fn instances() -> Vec<Candidate> {
    let socket = typed_option_value("--socket").unwrap_or_else(|| control_protocol::NAME.to_owned());
    let instances = read(&socket).map(|report| report.instances).unwrap_or_default();
    instances.into_iter().map(|router| (router.name, router.state)).collect()
}

/// Runs `vrrpd status`.
pub(super) fn status(socket: &str, json: bool, watch: bool) -> ExitCode {
    show_status(socket, json, watch).map_or_else(|e| fail(&e), |()| ExitCode::SUCCESS)
}

fn show_status(socket: &str, json: bool, watch: bool) -> Result<()> {
    let is_terminal = stdout().as_fd().is_terminal();
    let color = status_terminal::use_color(|name| std::env::var_os(name));
    let mut poll = watch.then(Poll::new).transpose().context("cannot create a timer")?;
    let clear = if watch { CLEAR } else { b"" };
    let mut next = clock::now();
    loop {
        let mut report = read(socket)?;
        let written = if json {
            report.config.iter_mut().for_each(|config| config.compare_with_disk(Tool::Vrrpd));
            print(&(serde_json::to_string(&report)? + "\n"))
        } else if is_terminal {
            // `print` would escape the color codes. The renderer has escaped everything else.
            Screen::write(&[clear, status_terminal::render(&report, color).as_bytes()].concat())
        } else {
            print(&report.to_string())
        };
        // A closed pipe is not an error.
        let (Ok(()), Some(poll)) = (written, &mut poll) else { return Ok(()) };
        next = next + Duration::from_secs(1);
        poll.wait(Some(next), &mut Vec::new()).context("cannot wait for the next update")?;
    }
}

/// Runs `vrrpd metrics`.
pub(super) fn metrics(socket: &str) -> ExitCode {
    finish(read(socket).map(|report| metrics::render(&report)))
}

/// Sends a command that changes something, and prints the daemon's response.
pub(super) fn execute(socket: &str, command: &Command) -> ExitCode {
    finish(change(socket, command))
}

fn change(socket: &str, command: &Command) -> Result<String> {
    match send(socket, command)? {
        Response::Done(text) => Ok(text + "\n"),
        Response::Refused(text) => bail!(text),
        Response::Status(_) => bail!("invalid response from vrrpd"),
    }
}

/// Runs `vrrpd release`. Waits until the VIPs have moved, and warns about those that no other router took over.
pub(super) fn release(socket: &str, instance: Option<String>) -> ExitCode {
    let started = clock::now();
    let result = change(socket, &Command::Release(instance));
    if result.is_ok() {
        for router in abandoned(socket, started) {
            let (name, vips) = (router.name, router.vips.join(" "));
            complain(format!(
                "{name}: no other router takes over: {vips} is on no host now; 'vrrpd resume' takes it back"
            ));
        }
    }
    finish(result)
}

/// Waits for the instances that began to leave after `started`. Returns those that received no advertisement from a successor.
fn abandoned(socket: &str, started: Time) -> Vec<Router> {
    let mut abandoned = Vec::new();
    let Ok(mut poll) = Poll::new() else { return abandoned };
    let mut leaving: Vec<String> = Vec::new();
    loop {
        // If the daemon was stopped meanwhile, there is nothing to report.
        let Ok(report) = read(socket) else { return abandoned };
        let now = clock::now();
        let waited = now.since(started).as_secs_f64();
        let is_leaving = |router: &Router| router.state == State::Leaving.name();
        let has_successor = |router: &Router| router.peers.iter().any(|peer| peer.age < waited);
        // A retired instance with the same name may have been leaving since an earlier reload.
        let ours = report.instances.into_iter().filter(|r| !is_leaving(r) || r.age <= waited);
        let (still, others): (Vec<_>, Vec<_>) = ours.partition(is_leaving);
        let is_abandoned = |r: &Router| leaving.contains(&r.name) && !r.vips.is_empty() && !has_successor(r);
        abandoned.extend(others.into_iter().filter(is_abandoned));
        let is_over = still.is_empty() || now >= started + RELEASE_TIMEOUT;
        if is_over || poll.wait(Some(now + RELEASE_POLL_INTERVAL), &mut Vec::new()).is_err() {
            return abandoned;
        }
        leaving = still.into_iter().map(|r| r.name).collect();
    }
}

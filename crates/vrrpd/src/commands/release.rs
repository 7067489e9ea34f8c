//! `vrrpd release`: enters maintenance mode and waits until the VIPs have moved.

use std::collections::BTreeMap;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use lvs_core::sys::clock;
use lvs_core::sys::poll::{Poll, Signals};
use lvs_protocol::vrrpd::control_protocol::Command;
use lvs_protocol::vrrpd::{Report, Router, State, TrackerKind};
use nix::sys::signal::Signal::{SIGHUP, SIGINT, SIGQUIT, SIGTERM};

use super::client::{change, finish, read};
use super::copy_notices::CopyNotices;
use super::other_directors::{require_vips_elsewhere, warn_about_differences};
use super::output::print_error;
use super::progress_line::ProgressLine;

const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The status rounds ages to this, so an event of our own release can seem to be older than the release.
const AGE_RESOLUTION: Duration = Duration::from_millis(1);
/// Limits the wait once the connections are copied. Without a successor, a router leaves only after two advertisement
/// intervals.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The command received SIGINT, SIGTERM, SIGHUP or SIGQUIT.
#[derive(Debug, thiserror::Error)]
#[error("interrupted: the release is undone")]
struct Interrupted;

/// Runs `vrrpd release`. Waits until the VIPs have moved, and reports what did not move with them.
pub(super) fn release(
    socket: &str,
    instance: Option<&str>,
    requires_successor: bool,
    copy_timeout: Option<Duration>,
) -> ExitCode {
    let started = clock::now();
    let result = run(socket, instance, requires_successor, copy_timeout);
    if result.is_ok() {
        // If the daemon was stopped meanwhile, there is nothing to report.
        let _ = warn_about_differences(socket, started);
    }
    finish(result)
}

fn run(
    socket: &str,
    instance: Option<&str>,
    requires_successor: bool,
    copy_timeout: Option<Duration>,
) -> Result<String> {
    if requires_successor {
        require_vips_elsewhere(socket, instance)?;
    }
    let before = requires_successor.then(|| read(socket)).transpose()?;
    if let Some(router) = before.as_ref().and_then(|before| without_master(before, instance)) {
        bail!("{}: nothing is released, because no other router is master", router.name);
    }

    // A release that is left to the daemon would remove the VIPs without a successor.
    let signals =
        requires_successor.then(|| Signals::new(&[SIGINT, SIGTERM, SIGHUP, SIGQUIT])).transpose()?;

    let started = clock::now();
    let done = request_release(socket, instance, copy_timeout)?;
    let waited = || (clock::now().since(started) + AGE_RESOLUTION).as_secs_f64();
    let mode = signals.as_ref().map_or(WaitMode::Final, WaitMode::Revocable);
    let report = match wait(socket, waited, mode, CopyNotices::new(copy_timeout)) {
        Ok(report) => report,
        Err(e) if e.is::<Interrupted>() => {
            before
                .iter()
                .try_for_each(|before| take_back(socket, instance, before, &selected(before, instance)))?;
            return Err(e);
        }
        Err(e) if requires_successor => return Err(e.context("cannot tell whether another router took over")),
        // The daemon was stopped meanwhile, so there is nothing to report.
        Err(_) => return Ok(done),
    };

    let abandoned: Vec<&Router> = report.instances.iter().filter(|r| is_abandoned(r, waited())).collect();
    if let Some(before) = before.filter(|_| !abandoned.is_empty()) {
        take_back(socket, instance, &before, &abandoned).context("no other router takes over")?;
        let names: Vec<&str> = abandoned.iter().map(|router| router.name.as_str()).collect();
        bail!(
            "{}: no other router takes over, so this host keeps the VIPs; the backup may be down, released or unable \
             to serve: run 'vrrpd status' there",
            names.join(", ")
        );
    }

    for Router { name, vips, .. } in abandoned {
        let vips = vips.join(" ");
        print_error(format!(
            "{name}: no other router takes over: {vips} is on no host now; 'vrrpd resume' takes it back"
        ));
    }
    warn_about_unable_successors(&report, waited());
    let last = report.handover.as_ref().and_then(|handover| handover.last.as_ref());
    last.iter().filter(|last| last.lost > 0 && last.age <= waited()).for_each(print_error);
    Ok(done + &describe_outcomes(&report, waited()))
}

/// Returns one line for each outcome of a release in the last `waited` seconds, with the instances that share it.
fn describe_outcomes(report: &Report, waited: f64) -> String {
    let mut instances: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for router in &report.instances {
        if let Some(outcome) = outcome(router, waited) {
            instances.entry(outcome).or_default().push(&router.name);
        }
    }
    let mut text = String::new();
    for (outcome, names) in instances {
        text += &format!("{}: {outcome}\n", names.join(", "));
    }
    text
}

/// Describes what the release has changed for a router. A new master is named only if its advertisement has arrived.
fn outcome(router: &Router, waited: f64) -> Option<String> {
    let mut recent = router.transitions.iter().filter(|transition| transition.age <= waited);
    let release = recent.find(|transition| matches!(transition.to, State::Leaving | State::Released))?;
    if matches!(release.from, State::Backup | State::Fault) {
        return Some("this host was not the master".to_owned());
    }
    let successors = router.peers.iter().filter(|peer| peer.priority > 0 && peer.age < release.age);
    let master = successors.min_by(|a, b| a.age.total_cmp(&b.age))?;
    Some(format!("the new master is {}", master.address))
}

/// Sends the command that starts the release, and returns the daemon's message.
fn request_release(socket: &str, instance: Option<&str>, copy_timeout: Option<Duration>) -> Result<String> {
    let instance = instance.map(str::to_owned);
    let command = match copy_timeout {
        Some(copy_timeout) => Command::TimedRelease { instance, copy_timeout },
        None => Command::Release(instance),
    };
    change(socket, &command)
}

/// Warns if a director that can serve has been succeeded by a router of priority 1 in the last `waited` seconds. That is no
/// error, because the priority may be configured.
fn warn_about_unable_successors(report: &Report, waited: f64) {
    for router in &report.instances {
        let follows_checks = router.tracked.iter().any(|tracker| tracker.kind == TrackerKind::Checks);
        if !follows_checks || router.priority == 1 || router.state != State::Released {
            continue;
        }
        if let Some(peer) = router.peers.iter().find(|peer| peer.priority == 1 && peer.age <= waited) {
            print_error(format!(
                "warning: {}: the master {} has priority 1, so it may reach no real server; 'vrrpd resume' takes the VIPs back",
                router.name, peer.address
            ));
        }
    }
}

/// Decides how the wait for a release ends if no router takes over.
#[derive(Clone, Copy)]
enum WaitMode<'a> {
    /// The release stays in any case, so the wait runs until its timeout.
    Final,
    /// The caller can undo the release. The wait ends on a signal, or before the routers remove their VIPs.
    Revocable(&'a Signals),
}

/// Waits for the handovers that began in the last `waited` seconds, and returns the status after them.
fn wait(
    socket: &str,
    waited: impl Fn() -> f64,
    mode: WaitMode<'_>,
    mut notices: CopyNotices,
) -> Result<Report> {
    let (mut end, mut progress) = (clock::now() + TIMEOUT, ProgressLine::default());
    let mut poll = Poll::new()?;
    loop {
        if let WaitMode::Revocable(signals) = mode {
            ensure!(signals.next()?.is_none(), Interrupted);
        }

        let report = read(socket)?;
        // A retired instance with the same name may have been leaving since an earlier reload.
        let is_leaving = |router: &&Router| router.state == State::Leaving && router.age <= waited();
        let leaving: Vec<&Router> = report.instances.iter().filter(is_leaving).collect();
        let handover = report.handover.as_ref();
        if let Some(copy) = handover.and_then(|handover| handover.copy) {
            end = clock::now() + TIMEOUT;
            if let Some(notice) = notices.due(copy) {
                progress.end();
                print_error(notice);
            }
            progress.show(copy);
        }

        let is_complete = leaving.is_empty() && !handover.is_some_and(|handover| handover.in_progress);
        let lacks_successor =
            |router: &&Router| is_abandoned(router, waited()) && router.age > latest_takeover(router);
        let gives_up = match mode {
            WaitMode::Revocable(_) if !leaving.is_empty() => leaving.iter().all(lacks_successor),
            _ => clock::now() >= end,
        };
        if is_complete || gives_up {
            return Ok(report);
        }
        poll.wait(Some(clock::now() + POLL_INTERVAL), &mut Vec::new())?;
    }
}

/// Returns the seconds after priority 0 by which any backup has taken over: the longest skew time and a margin.
fn latest_takeover(router: &Router) -> f64 {
    let skew = if router.protocol == 2 { 1.0 } else { router.interval };
    skew + router.interval / 2.0
}

/// Returns true if the router sent priority 0 in the last `waited` seconds and has heard no other router since.
fn is_abandoned(router: &Router, waited: f64) -> bool {
    let left = router.transitions.iter().rfind(|t| t.to == State::Leaving && t.age <= waited);
    let has_successor = |since: f64| router.peers.iter().any(|peer| peer.priority > 0 && peer.age < since);
    !router.vips.is_empty() && left.is_some_and(|left| !has_successor(left.age))
}

/// Returns the routers that a release of `instance`, or of all, changes.
fn selected<'a>(report: &'a Report, instance: Option<&str>) -> Vec<&'a Router> {
    let active = report.instances.iter().filter(|router| router.state != State::Released);
    active.filter(|router| instance.is_none_or(|name| name == router.name)).collect()
}

/// Returns a selected router that is about to become master itself.
fn without_master<'a>(report: &'a Report, instance: Option<&str>) -> Option<&'a Router> {
    selected(report, instance)
        .into_iter()
        .find(|router| router.state == State::Backup && router.master.is_none())
}

/// Undoes the release. If something was released before, only the abandoned instances are resumed.
fn take_back(socket: &str, instance: Option<&str>, before: &Report, abandoned: &[&Router]) -> Result<()> {
    let resume = |name: Option<&str>| change(socket, &Command::Resume(name.map(str::to_owned))).map(drop);
    if before.instances.iter().any(|router| router.state == State::Released) {
        return abandoned.iter().try_for_each(|router| resume(Some(&router.name)));
    }
    resume(instance)
}

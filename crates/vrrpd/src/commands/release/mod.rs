//! `vrrpd release`: enters maintenance mode and waits until the VIPs have moved.

mod other_holders;

use std::collections::{BTreeMap, BTreeSet};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use lvs_core::sys::clock;
use lvs_core::sys::poll::{Poll, Signals};
use lvs_core::time::Time;
use lvs_protocol::vrrpd::control_protocol::Command;
use lvs_protocol::vrrpd::{Report, Router, State, TrackerKind};
use nix::sys::signal::Signal::{SIGHUP, SIGINT, SIGQUIT, SIGTERM};

use self::other_holders::{OtherHolders, SEARCH_TIME};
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

/// Why a release has not taken place.
#[derive(Debug, thiserror::Error)]
enum Refusal {
    /// The command received SIGINT, SIGTERM, SIGHUP or SIGQUIT.
    #[error("interrupted: the release is undone")]
    Interrupted,
    #[error(
        "{0}: nothing is released, because no other router is master, so the VIPs would stay on no host\n\
         help: to release them anyway, add --force"
    )]
    NoMaster(String),
    #[error(
        "{0}: no other router takes over, so this host keeps the VIPs; the backup may be down, released or unable \
         to serve: run 'vrrpd status' there\n\
         help: to leave the VIPs on no host, add --force"
    )]
    NoSuccessor(String),
}

/// Runs `vrrpd release`. Waits until the VIPs have moved, and reports what did not move with them.
pub(super) fn release(
    socket: &str,
    instance: Option<&str>,
    is_forced: bool,
    copy_timeout: Option<Duration>,
) -> ExitCode {
    let started = clock::now();
    let result = if is_forced {
        run_forced(socket, instance, copy_timeout)
    } else {
        run_with_successor(socket, instance, copy_timeout)
    };
    if result.is_ok() {
        // If the daemon was stopped meanwhile, there is nothing to report.
        let _ = warn_about_differences(socket, started);
    }
    finish(result)
}

/// Releases the routers, and undoes that unless another host takes their VIPs.
fn run_with_successor(
    socket: &str,
    instance: Option<&str>,
    copy_timeout: Option<Duration>,
) -> Result<String> {
    require_vips_elsewhere(socket, instance)?;
    let before = require_masters(socket, instance)?;
    let mut holders = OtherHolders::before_release(&before.instances);

    // A release that is left to the daemon would remove the VIPs without a successor.
    let signals = Signals::new(&[SIGINT, SIGTERM, SIGHUP, SIGQUIT])?;
    let mut release = Release::request(socket, instance, copy_timeout)?;

    match release.wait_for_successors(&signals, &mut holders) {
        Ok(report) => Ok(release.conclude(&report)),
        Err(e) if e.is::<Refusal>() => {
            take_back(socket, instance, &before)
                .context("cannot undo the release, which has no successor")?;
            Err(e)
        }
        Err(e) => Err(e.context("cannot tell whether another router took over")),
    }
}

/// Releases the routers in any case, and warns about the VIPs that no host takes.
fn run_forced(socket: &str, instance: Option<&str>, copy_timeout: Option<Duration>) -> Result<String> {
    let mut release = Release::request(socket, instance, copy_timeout)?;
    // If the daemon was stopped meanwhile, there is nothing to report.
    let Ok(report) = release.wait(None, |_, _| false) else { return Ok(release.response) };

    let abandoned = report.instances.iter().filter(|router| is_abandoned(router, release.waited()));
    for Router { name, vips, .. } in OtherHolders::default().missing_for(abandoned.collect()) {
        let vips = vips.join(" ");
        print_error(format!(
            "{name}: no other router takes over: {vips} is on no host now; 'vrrpd resume' takes it back"
        ));
    }
    Ok(release.conclude(&report))
}

/// Returns the status once each selected backup is known to leave its VIPs to another host.
fn require_masters(socket: &str, instance: Option<&str>) -> Result<Report> {
    let (started, mut holders) = (clock::now(), OtherHolders::default());
    loop {
        let report = read(socket)?;
        let mut backups = selected(&report, instance);
        backups.retain(|router| is_without_master(router));
        let backups = holders.missing_for(backups);
        if backups.is_empty() {
            return Ok(report);
        }

        // A backup that has just started hears its master within one interval.
        let waited = clock::now().since(started);
        if waited >= TIMEOUT || backups.iter().any(|router| waited.as_secs_f64() > 1.5 * router.interval) {
            bail!(Refusal::NoMaster(names(&backups)));
        }
        clock::sleep(POLL_INTERVAL);
    }
}

/// A release that the daemon has accepted.
struct Release<'a> {
    socket: &'a str,
    started: Time,
    /// The daemon's message.
    response: String,
    notices: CopyNotices,
}

impl<'a> Release<'a> {
    fn request(socket: &'a str, instance: Option<&str>, copy_timeout: Option<Duration>) -> Result<Self> {
        let instance = instance.map(str::to_owned);
        let command = match copy_timeout {
            Some(copy_timeout) => Command::TimedRelease { instance, copy_timeout },
            None => Command::Release(instance),
        };
        let started = clock::now();
        let response = change(socket, &command)?;
        Ok(Self { socket, started, response, notices: CopyNotices::new(copy_timeout) })
    }

    /// Returns the greatest age, in seconds, of an event that belongs to this release.
    fn waited(&self) -> f64 {
        (clock::now().since(self.started) + AGE_RESOLUTION).as_secs_f64()
    }

    /// Waits for the handovers, and returns the status after them. A [`Refusal`] comes before the VIPs are removed.
    fn wait_for_successors(&mut self, signals: &Signals, holders: &mut OtherHolders) -> Result<Report> {
        // The routers whose VIPs another host has answered for.
        let mut succeeded = BTreeSet::new();
        loop {
            let is_in_doubt =
                |router: &Router, waited| is_overdue(router, waited) && !succeeded.contains(&router.name);
            let report = self.wait(Some(signals), is_in_doubt)?;
            let doubtful: Vec<_> =
                report.instances.iter().filter(|r| is_in_doubt(r, self.waited())).collect();
            if doubtful.is_empty() {
                return Ok(report);
            }

            let search_end = clock::now() + SEARCH_TIME;
            let mut missing = holders.missing_for(doubtful.clone());
            // A search that is impossible ends at once, before the latest takeover.
            clock::sleep(search_end.since(clock::now()));
            // A successor may have advertised during the search.
            let latest = read(self.socket)?.instances;
            let is_unheard = |old: &&Router| {
                latest.iter().any(|new| new.name == old.name && is_abandoned(new, self.waited()))
            };
            missing.retain(is_unheard);
            ensure!(missing.is_empty(), Refusal::NoSuccessor(names(&missing)));
            for Router { name, .. } in doubtful.iter().copied().filter(is_unheard) {
                print_error(format!(
                    "warning: {name}: another host answers for the VIPs, but does not advertise; make sure that it is a director"
                ));
            }
            succeeded.extend(doubtful.iter().map(|router| router.name.clone()));
        }
    }

    /// Returns the status once the handovers have ended, or a router `needs_attention` after the given seconds.
    fn wait(
        &mut self,
        signals: Option<&Signals>,
        needs_attention: impl Fn(&Router, f64) -> bool,
    ) -> Result<Report> {
        let (mut end, mut progress) = (clock::now() + TIMEOUT, ProgressLine::default());
        let mut poll = Poll::new()?;
        loop {
            if let Some(signals) = signals {
                ensure!(signals.next()?.is_none(), Refusal::Interrupted);
            }

            let report = read(self.socket)?;
            let handover = report.handover.as_ref();
            if let Some(copy) = handover.and_then(|handover| handover.copy) {
                end = clock::now() + TIMEOUT;
                if let Some(notice) = self.notices.due(copy) {
                    progress.end();
                    print_error(notice);
                }
                progress.show(copy);
            }

            // A retired instance with the same name may have been leaving since an earlier reload.
            let waited = self.waited();
            let is_leaving = report.instances.iter().any(|r| r.state == State::Leaving && r.age <= waited);
            let is_complete = !is_leaving && !handover.is_some_and(|handover| handover.in_progress);
            // A release that can still be undone needs the result, however long the interval is.
            let has_timed_out = clock::now() >= end && !(is_leaving && signals.is_some());
            if is_complete || has_timed_out || report.instances.iter().any(|r| needs_attention(r, waited)) {
                return Ok(report);
            }
            poll.wait(Some(clock::now() + POLL_INTERVAL), &mut Vec::new())?;
        }
    }

    /// Prints the warnings about a finished release, and returns its output.
    fn conclude(self, report: &Report) -> String {
        let waited = self.waited();
        warn_about_unable_successors(report, waited);
        let last = report.handover.as_ref().and_then(|handover| handover.last.as_ref());
        last.iter().filter(|last| last.lost > 0 && last.age <= waited).for_each(print_error);
        self.response + &describe_outcomes(report, waited)
    }
}

fn names(routers: &[&Router]) -> String {
    routers.iter().map(|router| router.name.as_str()).collect::<Vec<_>>().join(", ")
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

/// Returns true if it is time to search for the successor of an abandoned router. The search ends with the latest takeover.
fn is_overdue(router: &Router, waited: f64) -> bool {
    let is_late = router.age + SEARCH_TIME.as_secs_f64() > latest_takeover(router);
    is_abandoned(router, waited) && (is_late || router.state != State::Leaving)
}

/// Returns the routers that a release of `instance`, or of all, changes.
fn selected<'a>(report: &'a Report, instance: Option<&str>) -> Vec<&'a Router> {
    let active = report.instances.iter().filter(|router| router.state != State::Released);
    active.filter(|router| instance.is_none_or(|name| name == router.name)).collect()
}

/// Returns true if the router is about to become master itself, and to take VIPs.
fn is_without_master(router: &Router) -> bool {
    router.state == State::Backup && router.master.is_none() && !router.vips.is_empty()
}

/// Undoes the release. What was released before it stays released.
fn take_back(socket: &str, instance: Option<&str>, before: &Report) -> Result<()> {
    let resume = |name: Option<&str>| change(socket, &Command::Resume(name.map(str::to_owned))).map(drop);
    if before.instances.iter().any(|router| router.state == State::Released) {
        return selected(before, instance).iter().try_for_each(|router| resume(Some(&router.name)));
    }
    resume(instance)
}

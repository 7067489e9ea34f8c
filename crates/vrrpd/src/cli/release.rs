//! `vrrpd release`: enters maintenance mode and waits until the VIPs have moved.

use std::process::ExitCode;
use std::time::Duration;

use lvs_core::sys::clock;
use lvs_core::sys::poll::Poll;
use lvs_core::time::Time;

use super::client::{change, finish, read};
use super::output::print_error;
use crate::protocol::event::State;
use crate::report::Router;
use crate::report::control_protocol::Command;

const RELEASE_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Limits the wait of `vrrpd release`. Without a successor, a router leaves only after two advertisement intervals.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(10);

/// Runs `vrrpd release`. Waits until the VIPs have moved, and warns about those that no other router took over.
pub(super) fn release(socket: &str, instance: Option<String>) -> ExitCode {
    let started = clock::now();
    let result = change(socket, &Command::Release(instance));
    if result.is_ok() {
        for router in without_successor(socket, started) {
            let (name, vips) = (router.name, router.vips.join(" "));
            print_error(format!(
                "{name}: no other router takes over: {vips} is on no host now; 'vrrpd resume' takes it back"
            ));
        }
    }
    finish(result)
}

/// Waits for the handovers that began after `started`. Returns the instances that received no advertisement from a
/// successor.
fn without_successor(socket: &str, started: Time) -> Vec<Router> {
    let mut without_successor = Vec::new();
    let Ok(mut poll) = Poll::new() else { return without_successor };
    let mut leaving: Vec<String> = Vec::new();
    loop {
        // If the daemon was stopped meanwhile, there is nothing to report.
        let Ok(report) = read(socket) else { return without_successor };
        let now = clock::now();
        let waited = now.since(started).as_secs_f64();
        let is_leaving = |router: &Router| router.state == State::Leaving.name();
        let has_successor = |router: &Router| router.peers.iter().any(|peer| peer.age < waited);
        // A retired instance with the same name may have been leaving since an earlier reload.
        let ours = report.instances.into_iter().filter(|r| !is_leaving(r) || r.age <= waited);
        let (still, others): (Vec<_>, Vec<_>) = ours.partition(is_leaving);
        let is_abandoned = |r: &Router| leaving.contains(&r.name) && !r.vips.is_empty() && !has_successor(r);
        without_successor.extend(others.into_iter().filter(is_abandoned));
        let is_over = still.is_empty() || now >= started + RELEASE_TIMEOUT;
        if is_over || poll.wait(Some(now + RELEASE_POLL_INTERVAL), &mut Vec::new()).is_err() {
            return without_successor;
        }
        leaving = still.into_iter().map(|r| r.name).collect();
    }
}

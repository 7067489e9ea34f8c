//! The log messages about an instance, with their rate limits.

use std::io;

use lvs_core::time::Time;

use super::Instance;
use crate::config::Spec;
use crate::instance::stats::Transition;
use crate::protocol::event::State;
use crate::protocol::packet::{Addresses, Packet};
use crate::protocol::transition_reason::{Cause, Note};
use crate::protocol::validate::{IpHeader, Reject};

/// Logs a state change with its reason.
pub(crate) fn entered(instance: &Instance, transition: &Transition) {
    let (name, why) = (&instance.spec.name, transition.why());
    let priority = instance.router.tracked().priority;
    match (transition.to, &transition.cause) {
        (State::Master, _) => log::info!("{name}: {why}: becoming master with priority {priority}"),
        (State::Fault, Cause::Failed { .. }) => {
            let group = transition.detail.as_ref().map(|g| format!(" ({g})")).unwrap_or_default();
            log::warn!("{name}: {}{group}: taking no part in the election", instance.failures());
        }
        (State::Leaving, _) => {
            log::info!("{name}: {why}: priority 0 sent, the addresses stay until another router advertises");
        }
        (State::Backup, _) => log::info!("{name}: {why}: backup with priority {priority}"),
        (State::Released, _) => log::info!("{name}: {why}: released"),
        (State::Stopped, _) => log::info!("{name}: {why}: stopped"),
        (State::Init | State::Fault, _) => log::info!("{name}: {why}"),
    }
}

/// Logs an event of the state machine that does not change the state.
pub(crate) fn note(instance: &mut Instance, note: &Note, now: Time) {
    let name = &instance.spec.name;
    match note {
        Note::Tolerated { .. } => log::info!("{name}: {note}"),
        Note::Stalled { .. } => log::warn!("{name}: {note}"),
        // A lower-priority master that does not receive our advertisements repeats this indefinitely.
        Note::LowerMaster { .. } => {
            if let Some(suppressed) = instance.stats.count_lower_master(now) {
                log::warn!("{name}: {note}{}", suppressed_note(suppressed));
            }
        }
    }
}

/// Counts and logs a rejected advertisement.
pub(crate) fn rejected(instance: &mut Instance, why: Reject, header: IpHeader, now: Time) {
    if let Some(suppressed) = instance.stats.count_rejected(why, now) {
        let (name, more) = (&instance.spec.name, suppressed_note(suppressed));
        log::warn!("{name}: advertisement from {} rejected: {why}{more}", header.src);
    }
}

/// Warns that a peer's clock approaches the limit of `time_window`, or has passed it after a step of the local clock.
pub(crate) fn clock_skew(instance: &mut Instance, header: IpHeader, offset_secs: i64, now: Time) {
    if instance.stats.count_clock_skew(now).is_some() {
        log::warn!(
            "{}: the clock of {} is {offset_secs:+} s from this host's, more than half of auth_hmac's time_window: synchronize the clocks",
            instance.spec.name,
            header.src
        );
    }
}

/// Counts an advertisement whose address list differs from ours, and logs the difference.
pub(crate) fn other_vips(
    instance: &mut Instance,
    packet: &Packet<Addresses<'_>>,
    header: IpHeader,
    now: Time,
) {
    let Some(suppressed) = instance.stats.count_other_vips(now) else { return };
    let spec = &instance.spec;
    let theirs: Vec<_> = packet.vips.iter().collect();
    let list = |them: Vec<String>| if them.is_empty() { "none".to_owned() } else { them.join(" ") };
    let only_theirs = list(
        theirs.iter().filter(|v| !spec.advert_filter.vips.contains(v)).map(ToString::to_string).collect(),
    );
    let only_ours = list(
        spec.advert_filter.vips.iter().filter(|v| !theirs.contains(v)).map(ToString::to_string).collect(),
    );
    log::warn!(
        "{}: {} advertises other addresses: only there {only_theirs}; only here {only_ours}{}",
        spec.name,
        header.src,
        suppressed_note(suppressed)
    );
}

/// Logs that the master has switched between the standard checksum and that of keepalived before 1.3.7.
pub(crate) fn checksum_changed(instance: &Instance, header: IpHeader) {
    let (name, src) = (&instance.spec.name, header.src);
    let how =
        if instance.old_checksum { "as keepalived did before 1.3.7" } else { "as the standard specifies" };
    let ours = if instance.spec.old_checksum { "" } else { ", and so does this router now" };
    log::info!("{name}: {src} computes the checksum of its advertisements {how}{ours}");
}

/// Warns that a peer uses the other VRRPv3 checksum for IPv4. vrrpd accepts both, but the peer may not.
pub(crate) fn other_checksum(instance: &Instance, header: IpHeader) {
    let (theirs, advice) = checksum_advice(&instance.spec);
    log::warn!(
        "{}: {} computes its checksum {theirs} the pseudo header and may reject ours: {advice}",
        instance.spec.name,
        header.src
    );
}

/// Returns whether the peer's checksum is "with" or "without" the pseudo header, and the change that would match it.
pub(crate) fn checksum_advice(spec: &Spec) -> (&'static str, &'static str) {
    if spec.pseudo_header {
        ("without", "write v3_checksum_as_v2")
    } else {
        ("with", "remove v3_checksum_as_v2")
    }
}

/// Counts and logs restored addresses, routes and rules. Each entry of `what` describes one loss.
pub(crate) fn restored(instance: &mut Instance, what: &[String], now: Time) {
    let Some(mut suppressed) = instance.stats.count_restored(what.len(), now) else { return };
    for what in what {
        log::warn!(
            "{}: {what}: put back{}",
            instance.spec.name,
            suppressed_note(std::mem::take(&mut suppressed))
        );
    }
}

/// Counts a sent advertisement, or counts and logs the send error.
pub(crate) fn advertised(instance: &mut Instance, priority: u8, result: &io::Result<()>, now: Time) {
    match result {
        Ok(()) => {
            instance.stats.counters.sent += 1;
            instance.stats.counters.sent_zero += u64::from(priority == 0);
        }
        // The link is down, which has already been logged.
        Err(_) if priority == 0 => instance.stats.counters.send_errors += 1,
        Err(why) => {
            if let Some(suppressed) = instance.stats.count_send_error(now) {
                let (name, link) = (&instance.spec.name, &instance.spec.interface);
                log::warn!(
                    "{name}: cannot send an advertisement on {link}: {why}{}",
                    suppressed_note(suppressed)
                );
            }
        }
    }
}

/// Logs a one-line summary of an instance's state and counters.
pub(crate) fn summary(instance: &Instance) {
    let (s, stats) = (&instance.spec, &instance.stats);
    let rejected: u64 = stats.rejected.iter().sum();
    log::info!(
        "{}: {} with priority {} on {}: sent {}, received {}, rejected {rejected}",
        s.name,
        instance.router.state(),
        instance.router.tracked().priority,
        s.interface,
        stats.counters.sent,
        stats.counters.received
    );
}

fn suppressed_note(suppressed: u64) -> String {
    if suppressed == 0 {
        String::new()
    } else {
        format!(" ({suppressed} more like this since the last such line)")
    }
}

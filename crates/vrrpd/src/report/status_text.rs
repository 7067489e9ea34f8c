//! Formats a [`Report`] as plain text. Scripts may depend on the position of its columns.

use std::collections::BTreeMap;
use std::fmt::{self, Write};

use lvs_core::text::pluralize;
use lvs_protocol::safeguards;
use lvs_protocol::shared_drains::DrainPeer;
use lvs_protocol::vrrpd::{
    ConnectionSync, HandoverStatus, OtherDirector, Report, Router, Signing, State, TrackerEffect,
    TrackerKind, TrackerState, TransferSummary,
};

const MAX_TRANSITIONS_SHOWN: usize = 5;

/// Formats a report for pipes and scripts.
pub fn render(report: &Report) -> String {
    let mut text = String::new();
    // Writing to a string does not fail.
    let _ = write_report(&mut text, report);
    text
}

fn write_report(f: &mut String, report: &Report) -> fmt::Result {
    for (n, router) in report.instances.iter().enumerate() {
        if n > 0 {
            writeln!(f)?;
        }
        write_router(f, router)?;
    }
    if report.host_released {
        writeln!(f, "\nthis host is in maintenance: new instances start released; 'vrrpd resume' ends it")?;
    }
    for g in &report.groups {
        writeln!(f, "\nsync group {}: {} ({})", g.name, g.state, g.members.join(", "))?;
    }
    if let Some(sync) = &report.connection_sync {
        write_sync(f, sync)?;
    }
    if let Some(handover) = &report.handover {
        write_handover(f, handover)?;
    }
    if let Some(directors) = &report.directors {
        write_directors(f, directors)?;
    }
    if let Some(peers) = &report.shared_drains {
        write_shared_drains(f, peers)?;
    }
    if !report.safeguards.is_empty() {
        write!(f, "\n{}", safeguards::describe(&report.safeguards))?;
    }
    if !report.notify.notify_failures.is_empty() {
        write!(f, "\n{}", report.notify)?;
    }
    Ok(())
}

fn write_router(f: &mut String, r: &Router) -> fmt::Result {
    writeln!(f, "{}: {} for {}", r.name, r.state, age(r.age))?;
    writeln!(f, "  VRID {} on {}, version {}, every {} s", r.vrid, r.interface, r.protocol, r.interval)?;
    writeln!(f, "  priority   {}", priority(&r.why))?;
    writeln!(f, "  addresses  {}", r.vips.join(" "))?;

    for unset in r.unset.iter().chain(&r.unset_routes) {
        writeln!(f, "  not set    {unset}")?;
    }
    for c in &r.rivals {
        let host = c.host.map(|h| format!(" ({h})")).unwrap_or_default();
        writeln!(f, "  rival      {} is at {}{host}, too: {}", c.address, c.mac, c.advice)?;
    }
    if let Some(trouble) = &r.trouble {
        writeln!(f, "  trouble    {trouble}")?;
    }
    if r.multicast_missing {
        writeln!(
            f,
            "  multicast  none arrives from the master, only direct copies of its advertisements; allow multicast on the \
             network, or use unicast_peer in a keepalived.conf"
        )?;
    }

    if let Some(master) = r.master.filter(|_| r.state == State::Backup) {
        writeln!(f, "  master     {master}")?;
    }
    if let Some(Signing { mode, active_key, key_ids, unsigned_accepted }) = &r.auth_hmac {
        writeln!(
            f,
            "  auth_hmac  {mode}, key {active_key} of {key_ids:?}, {unsigned_accepted} accepted unsigned"
        )?;
    }

    write_tracked(f, r)?;
    for p in &r.peers {
        let (priority, plural) = (p.priority, if p.adverts == 1 { "" } else { "s" });
        let checksum = p.checksum.as_ref().map(|c| format!(", with another checksum: {c}"));
        writeln!(
            f,
            "  peer       {}, priority {priority}, last seen {} ago, {} packet{plural}{}",
            p.address,
            age(p.age),
            p.adverts,
            checksum.unwrap_or_default()
        )?;
    }

    writeln!(f, "  packets    {}", packets(r))?;
    for t in r.transitions.iter().rev().take(MAX_TRANSITIONS_SHOWN) {
        writeln!(f, "  {:>8} ago  {} -> {}: {}", age(t.age), t.from, t.to, t.cause)?;
    }
    Ok(())
}

/// Shortens a calculation of the priority that has no weights, such as `100 = 100`. Any remarks after it stay.
fn priority(calculation: &str) -> String {
    let (sum, remarks) = calculation.split_at(calculation.find(';').unwrap_or(calculation.len()));
    match sum.split_once(" = ") {
        Some((effective, base)) if effective == base => format!("{effective}{remarks}"),
        Some((effective, base)) if !base.contains(' ') => {
            format!("{effective} (configured: {base}){remarks}")
        }
        _ => calculation.to_owned(),
    }
}

fn write_tracked(f: &mut String, r: &Router) -> fmt::Result {
    for t in &r.tracked {
        let effect = if t.effect == TrackerEffect::None { String::new() } else { format!(": {}", t.effect) };
        let last = t.last_result.as_ref().map(|r| format!(" (last run: {r})")).unwrap_or_default();
        let why = match t.effect {
            TrackerEffect::Last if t.never_passed => " choice, because it has never passed",
            TrackerEffect::Last => " choice for master",
            _ => "",
        };
        let subject = match (t.kind, &t.state) {
            (TrackerKind::Checks, TrackerState::Up) => "health checks of the real servers: ok".to_owned(),
            (TrackerKind::Checks, TrackerState::Down) => {
                "health checks, which reach no real server".to_owned()
            }
            (TrackerKind::Checks, state) => format!("health checks of the real servers: {state}"),
            (kind, state) => format!("{kind} {} is {state}", t.name),
        };
        writeln!(f, "  tracks     {subject}{effect}{why}{last}")?;
    }
    Ok(())
}

fn packets(r: &Router) -> String {
    let c = &r.counters;
    let mut text = format!("sent {}, received {}", c.sent, c.received);
    let rejected: Vec<String> =
        r.rejected.iter().filter(|(_, n)| **n > 0).map(|(why, n)| format!("{why} {n}")).collect();
    // Writing to a string does not fail.
    if !rejected.is_empty() {
        let _ = write!(text, ", rejected: {}", rejected.join(", "));
    }
    if c.send_errors > 0 {
        let _ = write!(text, ", not sent {}", c.send_errors);
    }
    if c.restored > 0 {
        let _ = write!(text, "; addresses or routes restored: {}", c.restored);
    }
    text
}

fn write_sync(f: &mut String, sync: &ConnectionSync) -> fmt::Result {
    writeln!(f, "\nconnection sync on {}: {}", sync.interface, sync.state.name().replace('_', " "))?;
    writeln!(f, "  {}", sync.detail)?;
    for peer in &sync.peers {
        writeln!(f, "  peer       {peer}")?;
    }
    if let Some(TransferSummary { connections, seconds }) = sync.last_transfer {
        let count = sync.transfers;
        writeln!(
            f,
            "  transfers  {count} of the whole table; the last took {seconds:.2}s (connections: {connections})"
        )?;
    }
    Ok(())
}

fn write_handover(f: &mut String, handover: &HandoverStatus) -> fmt::Result {
    writeln!(f, "\nconnection handover on {}: {}", handover.interface, handover.state)?;
    writeln!(f, "  {}", handover.detail)?;
    handover.peers.iter().try_for_each(|peer| writeln!(f, "  peer       {peer}"))?;
    handover.copy.iter().try_for_each(|copy| writeln!(f, "  copying    {copy}"))?;
    handover.last.iter().try_for_each(|last| writeln!(f, "  last       {} ago: {last}", age(last.age)))
}

fn write_directors(f: &mut String, directors: &[OtherDirector]) -> fmt::Result {
    if directors.is_empty() {
        writeln!(f, "\nother director: unknown")?;
        writeln!(f, "  no checksums arrive from another director, or --no-connection-handover is set")?;
    }
    for director in directors {
        write!(f, "\nother director {}: {}", director.address, director.state)?;
        match (director.different_for, &director.reason) {
            (Some(seconds), _) => {
                writeln!(f, " for {}\n  it differs in {}", age(seconds), director.describe_differences())?;
            }
            (None, Some(reason)) => writeln!(f, "\n  {reason}")?,
            (None, None) => writeln!(f, "\n  it has the same table, drains and check options")?,
        }
    }
    Ok(())
}

fn write_shared_drains(f: &mut String, peers: &[DrainPeer]) -> fmt::Result {
    let sharing: Vec<_> =
        peers.iter().filter(|peer| peer.shares_drains).map(|peer| peer.address.to_string()).collect();
    if sharing.is_empty() {
        writeln!(f, "\nshared drains: none arrive from another director")?;
    } else {
        writeln!(f, "\nshared drains: with {}", sharing.join(", "))?;
    }

    for difference in peers.iter().flat_map(DrainPeer::describe_differences) {
        writeln!(f, "  {difference}")?;
    }
    Ok(())
}

/// Formats a duration with its two largest units: `3d 4h`, `12m 5s`, `0.41s`.
pub fn age(seconds: f64) -> String {
    if seconds < 10.0 {
        return format!("{seconds:.2}s");
    }
    // An age is positive and far below the limit.
    let s = seconds as u64;
    match (s / 86_400, s / 3600 % 24, s / 60 % 60, s % 60) {
        (0, 0, 0, s) => format!("{s}s"),
        (0, 0, m, s) => format!("{m}m {s}s"),
        (0, h, m, _) => format!("{h}h {m}m"),
        (d, h, ..) => format!("{d}d {h}h"),
    }
}

/// Summarizes instance states for `systemctl status`: `2 instances: 1 BACKUP, 1 MASTER`.
pub fn summary<'a>(states: impl Iterator<Item = &'a str>) -> String {
    let mut counts = BTreeMap::new();
    for state in states {
        *counts.entry(state).or_insert(0_usize) += 1;
    }
    let total: usize = counts.values().sum();
    let parts: Vec<String> = counts.iter().map(|(state, n)| format!("{n} {state}")).collect();
    format!("{}: {}", pluralize(total, "instance"), parts.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn priority_is_an_equation_only_with_weights() {
        for (calculation, shown) in [
            ("100 = 100", "100"),
            ("100 = 100; fault: link", "100; fault: link"),
            ("1 = 100; at most 1: why", "1 (configured: 100); at most 1: why"),
            ("80 = 100 - 20 (script chk)", "80 = 100 - 20 (script chk)"),
        ] {
            assert_eq!(priority(calculation), shown);
        }
    }
}

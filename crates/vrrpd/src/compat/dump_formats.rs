//! Formats a [`Report`] as the three dump files that keepalived writes on a signal and monitoring programs read.
//!
//! `keepalived.stats` is byte-identical to keepalived's. `keepalived.data` and `keepalived.json` have the fields that known
//! programs parse, in the same layout. No dump contains a password.

use std::fmt::Write;

use lvs_protocol::vrrpd::{Address, Report, Router, State, Tracker, TrackerKind, TrackerState};
use serde_json::{Value, json};

use crate::instance::Instance;

/// Maps a state to keepalived's state number: 0 INIT, 1 BACKUP, 2 MASTER or 3 FAULT.
pub fn state_number(state: State) -> u8 {
    match state {
        State::Init | State::Stopped => 0,
        State::Master => 2,
        State::Fault => 3,
        _ => 1,
    }
}

/// Maps a state to keepalived's. A parser would reject the whole file if it contained RELEASED or LEAVING.
fn state_name(state: State) -> &'static str {
    [State::Init, State::Backup, State::Master, State::Fault][usize::from(state_number(state))].name()
}

/// Formats `keepalived.json`: one line with an array of instances. `settings` has their configured values, by name.
pub fn json(report: &Report, instances: &[Instance], settings: &Value) -> String {
    let mut all = Vec::new();
    for router in &report.instances {
        let mut entry = instance(router);
        for (name, value) in settings[&router.name].as_object().into_iter().flatten() {
            entry["data"][name] = value.clone();
        }
        if let Some(running) = instances.iter().find(|i| i.spec.name == router.name) {
            entry["data"]["master_adver_int"] = number(running.router.master_interval().as_secs_f64());
        }
        all.push(entry);
    }
    format!("{}\n", Value::from(all))
}

fn instance(r: &Router) -> Value {
    let state = state_number(r.state);
    let addresses = |advertised| -> Vec<String> { format_vips(r, advertised).collect() };
    let rejected = |why: &[&str]| count(r, why);
    let c = &r.counters;
    let master = r.peers.iter().find(|peer| Some(peer.address) == r.master);

    json!({
        "data": {
            "iname": r.name,
            "ifp_ifname": r.interface,
            "last_transition": r.since,
            "garp_delay": number(r.garp_delay),
            "vrid": r.vrid,
            "base_priority": r.base_priority,
            "effective_priority": r.priority,
            "master_priority": master.map_or(0, |master| master.priority),
            "vipset": r.addresses.iter().any(|a| a.set),
            "adver_int": number(r.interval),
            "state": state,
            "wantstate": state,
            "version": r.protocol,
            "vips": addresses(true),
            "evips": addresses(false),
        },
        "stats": {
            "advert_rcvd": c.received,
            "advert_sent": c.sent,
            "become_master": c.became_master,
            "release_master": c.released_master,
            "packet_len_err": rejected(LENGTH),
            "advert_interval_err": rejected(INTERVAL),
            "ip_ttl_err": rejected(TTL),
            "invalid_type_rcvd": rejected(TYPE),
            "addr_list_err": c.other_vips,
            "invalid_authtype": 0,
            "authtype_mismatch": rejected(AUTH_TYPE),
            "auth_failure": rejected(AUTH),
            "pri_zero_rcvd": c.received_zero,
            "pri_zero_sent": c.sent_zero,
        },
    })
}

/// Converts seconds to JSON. Whole values become integers, because some parsers accept nothing else.
fn number(seconds: f64) -> Value {
    if seconds.fract() == 0.0 { json!(seconds as u64) } else { json!(seconds) }
}

// The rejection reasons that each of keepalived's counters sums up.
const LENGTH: &[&str] = &["short", "long"];
const INTERVAL: &[&str] = &["interval"];
const TTL: &[&str] = &["ttl", "peer_ttl"];
const TYPE: &[&str] = &["type"];
const AUTH_TYPE: &[&str] = &["auth_type", "unsigned", "unexpected_signature"];
const AUTH: &[&str] =
    &["password", "forged", "repeated", "unknown_key", "bad_signature", "stale", "replayed"];

/// Returns the number of packets that were rejected for any of `reasons`.
pub(super) fn count(r: &Router, reasons: &[&str]) -> u64 {
    reasons.iter().filter_map(|why| r.rejected.get(*why)).sum()
}

/// Formats either the advertised or the excluded VIPs, such as `10.9.0.100/24 dev eth0 set`.
fn format_vips(r: &Router, advertised: bool) -> impl Iterator<Item = String> {
    r.addresses.iter().filter(move |a| a.advertised == advertised).map(|a: &Address| {
        let host = if a.address.contains(':') { "/128" } else { "/32" };
        let address = a.address.strip_suffix(host).unwrap_or(&a.address);
        let label = a.label.as_ref().map(|l| format!(" label {l}")).unwrap_or_default();
        format!("{address} dev {}{label}{}", a.interface, if a.set { " set" } else { "" })
    })
}

/// Formats `keepalived.stats`.
pub fn stats(report: &Report) -> String {
    let instance = |r: &Router| {
        let (c, rejected) = (&r.counters, |why| count(r, why));
        format!(
            "VRRP Instance: {}\n  Advertisements:\n    Received: {}\n    Sent: {}\n  Became master: {}\n  Released master: {}\n  \
             Packet Errors:\n    Length: {}\n    TTL: {}\n    Invalid Type: {}\n    Advertisement Interval: {}\n    \
             Address List: {}\n  Authentication Errors:\n    Invalid Type: 0\n    Type Mismatch: {}\n    Failure: {}\n  \
             Priority Zero:\n    Received: {}\n    Sent: {}\n",
            r.name,
            c.received,
            c.sent,
            c.became_master,
            c.released_master,
            rejected(LENGTH),
            rejected(TTL),
            rejected(TYPE),
            rejected(INTERVAL),
            c.other_vips,
            rejected(AUTH_TYPE),
            rejected(AUTH),
            c.received_zero,
            c.sent_zero,
        )
    };
    report.instances.iter().map(instance).collect()
}

/// Formats `keepalived.data`. Parsers depend on the indentation.
pub fn data(report: &Report) -> String {
    let mut out = "------< VRRP Topology >------\n".to_owned();
    for r in &report.instances {
        // Writing to a string does not fail.
        let _ = write_instance(&mut out, r);
    }
    // Parsers need this heading to end the last instance, even if there are no scripts.
    out.push_str("------< VRRP Scripts >------\n");
    for script in scripts(report) {
        let status = if script.state == TrackerState::Down { "BAD" } else { "GOOD" };
        let _ = writeln!(out, " VRRP Script = {}\n   Status = {status}\n   State = idle", script.name);
    }
    out
}

fn write_instance(out: &mut String, r: &Router) -> std::fmt::Result {
    let state = state_name(r.state);
    writeln!(out, " VRRP Instance = {}\n   VRRP Version = {}", r.name, r.protocol)?;
    if let Some(group) = &r.group {
        writeln!(out, "   Sync group = {group}")?;
    }
    writeln!(out, "   State = {state}\n   Wantstate = {state}\n   Last transition = {:.6}", r.since)?;
    writeln!(out, "   Interface = {}\n   Gratuitous ARP delay = {}", r.interface, r.garp_delay)?;
    writeln!(out, "   Virtual Router ID = {}\n   Priority = {}", r.vrid, r.base_priority)?;
    writeln!(out, "   Effective priority = {}\n   Advert interval = {} sec", r.priority, r.interval)?;
    writeln!(out, "   Virtual IP ({}):", format_vips(r, true).count())?;
    format_vips(r, true).try_for_each(|a| writeln!(out, "     {a}"))?;
    if format_vips(r, false).next().is_some() {
        writeln!(out, "   Virtual IP Excluded :")?;
        format_vips(r, false).try_for_each(|a| writeln!(out, "     {a}"))?;
    }
    Ok(())
}

/// Returns the tracked scripts without duplicates.
fn scripts(report: &Report) -> Vec<&Tracker> {
    let mut scripts: Vec<&Tracker> = Vec::new();
    for script in report.instances.iter().flat_map(|r| &r.tracked).filter(|t| t.kind == TrackerKind::Script) {
        if !scripts.iter().any(|known| known.name == script.name) {
            scripts.push(script);
        }
    }
    scripts
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::tests::{after_a_takeover, report};

    /// The output of keepalived 2.2.7 for an instance with the same counters.
    const STATS: &str = "\
VRRP Instance: VI_1
  Advertisements:
    Received: 1
    Sent: 0
  Became master: 1
  Released master: 0
  Packet Errors:
    Length: 0
    TTL: 0
    Invalid Type: 0
    Advertisement Interval: 0
    Address List: 0
  Authentication Errors:
    Invalid Type: 0
    Type Mismatch: 0
    Failure: 1
  Priority Zero:
    Received: 0
    Sent: 0
";

    #[test]
    fn stats_are_byte_identical_to_keepalived() {
        assert_eq!(stats(&report(&after_a_takeover())), STATS);
    }

    #[test]
    fn extra_states_map_to_keepalived_states() {
        let mut report = report(&after_a_takeover());
        for (state, name, number) in
            [(State::Released, "BACKUP", 1), (State::Leaving, "BACKUP", 1), (State::Stopped, "INIT", 0)]
        {
            report.instances[0].state = state;
            assert!(data(&report).contains(&format!("   State = {name}\n   Wantstate = {name}\n")));
            assert!(json(&report, &[], &Value::Null).contains(&format!("\"state\":{number},")));
        }
    }

    #[test]
    fn whole_seconds_are_integers() {
        assert_eq!([number(5.0), number(0.5)].map(|n| n.to_string()), ["5", "0.5"]);
    }
}

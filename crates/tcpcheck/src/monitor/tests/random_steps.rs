//! Random configurations and events for property tests.

use lvs_protocol::tcpcheck::{DrainMode, rule_line};
use proptest::prelude::*;
use proptest::sample::select;

use super::*;

/// Something that happens to a monitor.
#[derive(Clone, Debug)]
pub(crate) enum Step {
    Outcome(u32, Outcome),
    Probe(u32, Option<Reason>),
    /// The open attempt of a check has waited for a second.
    Delay(u32),
    Drain(u8, Option<DrainMode>),
    Roll(u8),
    Edit(String),
    Reload(String),
    Wait,
}

/// Generates up to three virtual servers, which share some of their checks.
pub(crate) fn file() -> impl Strategy<Value = String> {
    let more = select(&[
        "",
        "alpha",
        "alpha \n lb_algo mh",
        "lb_algo sh",
        "lb_algo sh \n persistence_timeout 60",
        "lb_algo sh \n inhibit_on_failure \n sorry_server 10.0.0.1 80",
        "inhibit_on_failure",
        "persistence_timeout 60",
        "sorry_server 10.0.0.9 80",
        "quorum 3 \n hysteresis 1 \n sorry_server 10.0.0.9 80",
    ]);
    let real = prop::collection::btree_map(1..=4, 0..4, 1..=4);
    prop::collection::btree_map(80..83, (more, real), 1..=3).prop_map(|services| {
        let mut text = String::new();
        for (port, (more, real)) in services {
            let block = |(host, weight)| server(&format!("10.0.0.{host} 80"), &format!("weight {weight}"));
            let mut blocks: Vec<_> = real.into_iter().map(block).collect();
            // The `keepalived` command adds servers in the order of the file.
            if port == 81 {
                blocks.reverse();
            }
            text += &service(&format!("10.0.0.100 {port}"), more, &blocks);
        }
        text
    })
}

pub(crate) fn any_step() -> impl Strategy<Value = Step> {
    let weighted = Outcome::Pass { latency: Duration::ZERO, weight: Some(RequestedWeight::Is(5)) };
    let [slow, error] = [Reason::SlowPage, Reason::Answer("HTTP status 503".to_owned())].map(Outcome::Fail);
    let outcome = select(vec![pass(), pass(), weighted, fail(), fail(), fail(), slow, error]);
    let reason = select(vec![None, Some(Reason::Refused), Some(Reason::Unknown)]);
    let mode = select(&[None, Some(DrainMode::Graceful), Some(DrainMode::Now)]);
    let edit = "-E -t 10\\.0\\.0\\.100:80 -s (rr|sh)|-[ae] -t 10\\.0\\.0\\.100:8[01] -r 10\\.0\\.0\\.[1-5] -w [0-2]|\
                -d -t 10\\.0\\.0\\.100:80 -r 10\\.0\\.0\\.[1-5]:80";
    prop_oneof![
        10 => (0..6u32, outcome).prop_map(|(check, outcome)| Step::Outcome(check, outcome)),
        2 => (0..6u32, reason).prop_map(|(check, reason)| Step::Probe(check, reason)),
        2 => (1..=4u8, mode).prop_map(|(host, mode)| Step::Drain(host, mode)),
        1 => (1..=4u8).prop_map(Step::Roll),
        3 => edit.prop_map(Step::Edit),
        1 => file().prop_map(Step::Reload),
        1 => Just(Step::Wait),
    ]
}

/// Plays a step. After a reload, the `mh` services that are `unused` wait for their checks.
pub(crate) fn play(monitor: &mut Monitor, step: Step, unused: impl Fn(&ServiceKey) -> bool, now: Time) {
    match step {
        Step::Outcome(check, outcome) => drop(monitor.observe(check, outcome, now)),
        Step::Probe(check, reason) => monitor.set_suspicion(check, reason),
        Step::Delay(check) => _ = monitor.observe_wait(check, Duration::from_secs(1)),
        Step::Drain(host, mode) => {
            let server = format!("10.0.0.{host}").parse().unwrap();
            let drains = mode.map(|mode| monitor.drains().clone().with(server, mode));
            monitor.set_drains(drains.unwrap_or_default(), now);
            monitor.services.replace_manual_edits(server);
        }
        Step::Roll(host) => {
            let mut drains = monitor.drains().clone();
            drains.add_for_roll(format!("10.0.0.{host}").parse().unwrap());
            monitor.set_drains(drains, now);
        }
        Step::Edit(line) => drop(monitor.services.record_manual_edit(&rule_line(&line).unwrap())),
        Step::Reload(text) => {
            monitor.reload(NextConfig::new(&monitor.current(), config(&text)), 2, now);
            monitor.defer_new_mh_services(unused, now);
        }
        Step::Wait => monitor.advance_slow_starts(now),
    }
}

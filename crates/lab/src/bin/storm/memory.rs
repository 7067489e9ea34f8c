//! The long run: one cluster whose daemons never restart, under continuous operations and faults. Each round begins with
//! a timed failover.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Result, ensure};
use lab::storm::check::{Trend, Usage};
use lab::storm::plan::{Settings, endurance_round};
use lab::storm::play::Cluster;
use lvs_core::sys::clock;

use crate::Options;

/// Every round ends with this configuration, so that the samples are comparable.
const BASELINE: &str = "layout=dr priority.d1=140 has.B=1 has.C=1 vmac.B=1 routes=1 track=weight \
                        udp=1 ipv6=1 sorry=1 sync=1";
const INCIDENTS_PER_ROUND: usize = 40;

/// Prints a sample after each round. Returns true if all invariants held and every daemon's usage levels off.
pub(crate) fn run(duration: Duration, options: &Options) -> Result<bool> {
    let settings: Settings = BASELINE.parse()?;
    let mut cluster = Cluster::new(&settings);
    let has_started = cluster.converge(Duration::ZERO, options.timeout());
    ensure!(
        has_started,
        "the cluster did not start: {:?}\n{}",
        cluster.take_violations(),
        cluster.take_log()
    );
    cluster.start_traffic();
    let mut samples: BTreeMap<String, Vec<Usage>> = BTreeMap::new();
    let (start, mut total_steps, mut failed_rounds) = (clock::now(), 0, 0);
    for round in (1..).take_while(|_| clock::now() < start + duration) {
        let steps = endurance_round(&settings, round, INCIDENTS_PER_ROUND);
        cluster.time_a_failover();
        cluster.play(&steps, options.timeout());
        total_steps += steps.len();
        let mut line = format!("{:5} s, {total_steps} steps", clock::now().since(start).as_secs());
        for (name, usage) in cluster.measure() {
            line += &format!("; {name} {usage}");
            samples.entry(name).or_default().push(usage);
        }
        println!("{line}");
        let (violations, log) = (cluster.take_violations(), cluster.take_log());
        if !violations.is_empty() {
            failed_rounds += 1;
            violations.iter().for_each(|violation| println!("FAILED round {round}: {violation}"));
            println!("       {}", options.save_log(&format!("memory {round}"), &log));
        }
    }
    println!("{total_steps} steps, {} requests, {failed_rounds} failed rounds", cluster.stop_traffic());
    let mut levels_off = !samples.is_empty();
    for (name, samples) in &samples {
        let trend = Trend::of(samples);
        println!(
            "{name}: {}",
            trend.map_or("too few rounds for a trend".to_owned(), |trend| trend.to_string())
        );
        levels_off &= trend.is_some_and(Trend::levels_off);
    }
    Ok(levels_off && failed_rounds == 0)
}

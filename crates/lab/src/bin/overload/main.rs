//! The guest side of `scripts/bench overload`: measures how many requests servers of limited capacity answer, beside keepalived.

mod scenario;

use std::io::{Write, stdout};

use anyhow::Result;
use clap::{Parser, ValueEnum};
use lab::fixtures::busy_site::Checker;

use scenario::Scenario;

/// Measure how many requests are answered during a peak or a fault
#[derive(Parser)]
struct Options {
    /// Play only these scenarios
    #[arg(long, value_delimiter = ',')]
    scenarios: Option<Vec<Scenario>>,
    /// Measure only these checkers
    #[arg(long, value_delimiter = ',')]
    checkers: Option<Vec<Checker>>,
    /// How often to play each scenario
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..))]
    runs: u32,
}

fn main() -> Result<()> {
    let options = Options::parse();
    let columns = "Scenario | Checker | Answered: mean, worst | Median wait | Runs in which the VIP moved | Sticky clients moved";
    writeln!(stdout(), "| {columns} |\n|---|---|---|---|---|---|")?;
    for &scenario in options.scenarios.as_deref().unwrap_or(Scenario::value_variants()) {
        for &checker in options.checkers.as_deref().unwrap_or(Checker::value_variants()) {
            writeln!(
                stdout(),
                "| {scenario:?} | {checker:?} | {} |",
                measure(scenario, checker, options.runs)
            )?;
        }
    }
    Ok(())
}

/// Returns the cells with the results. Every checker gets the same arrivals.
fn measure(scenario: Scenario, checker: Checker, runs: u32) -> String {
    let (mut mean, mut worst, mut wait, mut moves) = (0.0, 100.0, 0.0, 0);
    let mut moved_clients = 0.0;
    for seed in 0..runs {
        let summary = scenario.play(checker, seed.into());
        mean += summary.answered / f64::from(runs);
        worst = summary.answered.min(worst);
        wait += summary.median_wait.as_secs_f64() / f64::from(runs);
        moved_clients += summary.moved / f64::from(runs);
        moves += u32::from(summary.has_vip_moved);
    }
    let moved_clients =
        if scenario.is_persistent() { format!("{moved_clients:.0}%") } else { "-".to_owned() };
    format!("{mean:.1}%, {worst:.1}% | {wait:.1} s | {moves} | {moved_clients}")
}

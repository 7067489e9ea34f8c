//! Prints the impact of each scenario of [`lab::harm_scenarios`] with tcpcheck and with keepalived, as Markdown.

use anyhow::Result;
use lab::harm_scenarios::{Comparison, Impact, Scenario, catalog, play};

use crate::print_line;

/// Plays all scenarios, each changed by `adapt`.
pub(crate) fn measure(adapt: fn(Scenario) -> Scenario) -> Result<()> {
    print_line(
        "Each cell is tcpcheck / keepalived. A client has moved if it changed server although its own neither refused nor was drained.\n",
    )?;
    print_line(
        "| situation | requests | failed requests | broken connections | moved clients | probes sent |",
    )?;
    print_line("|---|---|---|---|---|---|")?;
    let mut results = Vec::new();
    for round in catalog::ROUNDS {
        let round: Vec<_> = round.iter().copied().map(adapt).collect();
        for result in play(&round) {
            let cells = [
                cell(&result, |impact| impact.requests.to_string()),
                cell(&result, |impact| impact.failed.to_string()),
                cell(&result, |impact| impact.broken.to_string()),
                cell(&result, |impact| impact.moved.map_or("-".to_owned(), |moved| moved.to_string())),
                cell(&result, |impact| impact.probes.to_string()),
            ];
            print_line(&format!("| {} | {} |", result.scenario.name, cells.join(" | ")))?;
            results.push(result);
        }
    }
    print_line("\n| outage | new clients fail for |\n|---|---|")?;
    for result in results.iter().filter(|result| result.scenario.is_outage()) {
        let time = cell(result, |impact| format!("{:.2} s", impact.failing_for.as_secs_f64()));
        print_line(&format!("| {} | {time} |", result.scenario.name))?;
    }
    let worse: Vec<_> = results.iter().filter(|r| r.is_worse()).map(|r| r.scenario.name).collect();
    let worse = if worse.is_empty() { "none".to_owned() } else { worse.join("; ") };
    print_line(&format!(
        "\nSituations in which tcpcheck was worse in failed requests, broken connections or moved clients: {worse}"
    ))
}

fn cell(result: &Comparison, value: impl Fn(&Impact) -> String) -> String {
    format!("{} / {}", value(&result.tcpcheck), value(&result.keepalived))
}

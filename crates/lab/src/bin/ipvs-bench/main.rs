//! The guest side of `scripts/bench ipvsctl`: compares ipvsctl with ipvsadm.
//!
//! Each result is the median wall time of interleaved runs.

mod measure;
mod namespace;
mod running_table;
mod table_generator;

use std::io::{Write, stdout};
use std::path::Path;
use std::time::Duration;

use anyhow::{Result, ensure};
use clap::Parser;

use measure::{Run, median, pairs};
use namespace::Namespace;
use running_table::with_daemon;
use table_generator::Shape;

const PROGRAMS: [&str; 2] = ["ipvsctl", "ipvsadm"];
const LOOP_EDITS: usize = 50;
/// Enough for the daemon to apply the previous edits.
const SETTLE_TIME: Duration = Duration::from_secs(3);

/// Measure how long ipvsctl and ipvsadm take to edit and list a table
#[derive(Parser)]
struct Options {
    /// How often to time each operation
    #[arg(long, default_value_t = 5)]
    runs: usize,
}

fn main() -> Result<()> {
    let Options { runs } = Options::parse();
    let directory = tempfile::tempdir()?;
    writeln!(stdout(), "| Operation | ipvsctl | ipvsadm | ipvsctl with tcpcheck |\n|---|---|---|---|")?;
    large_table(directory.path(), runs)?;
    single_commands(directory.path(), runs)?;

    writeln!(
        stdout(),
        "\n| One `-e` beside tcpcheck | ipvsctl in a loop | After a pause | ipvsadm |\n|---|---|---|---|"
    )?;
    for servers in [100, 1_000, 10_000] {
        edits_beside_daemon(directory.path(), servers, runs)?;
    }
    Ok(())
}

/// Times the edits of single weights in a running table with this many servers.
fn edits_beside_daemon(directory: &Path, servers: usize, runs: usize) -> Result<()> {
    let rules = Shape { services: servers / 10, servers: 10 }.rules();
    let additions: Vec<_> = rules.lines().filter(|rule| rule.starts_with("-a")).take(LOOP_EDITS).collect();
    let mut weight = 1;
    let mut time_edits = |program: &str, count: usize| {
        weight += 1;
        lab::pause(SETTLE_TIME);
        let mut total = 0.0;
        for rule in &additions[..count] {
            let edit = rule.replace("-a ", "-e ").replace("-w 1", &format!("-w {weight}"));
            total += Run::new(program, &edit.split(' ').collect::<Vec<_>>()).time()?;
        }
        anyhow::Ok(total / count as f64)
    };

    let mut times = [Vec::new(), Vec::new(), Vec::new()];
    Namespace::fresh(|| {
        with_daemon(directory, &rules, LOOP_EDITS, || {
            for _ in 0..runs {
                times[0].push(time_edits("ipvsctl", LOOP_EDITS)?);
                times[1].push(time_edits("ipvsctl", 1)?);
                times[2].push(time_edits("ipvsadm", LOOP_EDITS)?);
            }
            Ok(())
        })
    })?;

    let cells = times.map(|times| format!("{:.0} ms", median(times) * 1000.0)).join(" | ");
    Ok(writeln!(stdout(), "| {servers} servers | {cells} |")?)
}

/// Times loading and listing a large table, and verifies that both programs list it alike.
fn large_table(directory: &Path, runs: usize) -> Result<()> {
    let rules = Shape { services: 1020, servers: 10 }.rules();
    let (file, count) = (directory.join("rules"), rules.lines().count());
    std::fs::write(&file, rules)?;
    let loads = PROGRAMS.map(|program| Run::new(program, &["-R"]).input(&file));
    writeln!(stdout(), "| Load {count} rules | {} |", time_edits(directory, &loads, count, runs)?)?;

    let [ours, theirs] = Namespace::fresh(|| {
        loads[0].time()?;
        let listings = PROGRAMS.map(|program| Run::new(program, &["-Ln"]));
        ensure!(listings[0].output()? == listings[1].output()?, "the listings differ");
        pairs(&listings, runs)
    })?;
    Ok(writeln!(stdout(), "| List them | {ours:.3} s | {theirs:.3} s | |")?)
}

/// Times a script that starts the program once for each rule.
fn single_commands(directory: &Path, runs: usize) -> Result<()> {
    let rules = Shape { services: 1, servers: 99 }.rules();
    let (file, count) = (directory.join("script"), rules.lines().count());
    std::fs::write(&file, rules.lines().map(|rule| format!("$1 {rule}\n")).collect::<String>())?;
    let scripts = PROGRAMS.map(|program| Run::new("sh", &["-es", program]).input(&file));
    Ok(writeln!(stdout(), "| {count} single commands | {} |", time_edits(directory, &scripts, count, runs)?)?)
}

/// Returns the cells with the times for adding `rules` to an empty table.
fn time_edits(directory: &Path, [ours, theirs]: &[Run; 2], rules: usize, runs: usize) -> Result<String> {
    let mut times = [Vec::new(), Vec::new(), Vec::new()];
    for _ in 0..runs {
        times[0].push(Namespace::fresh(|| ours.time())?);
        times[1].push(Namespace::fresh(|| theirs.time())?);
        times[2].push(Namespace::fresh(|| with_daemon(directory, "", rules, || ours.time()))?);
    }
    Ok(times.map(|times| format!("{:.3} s", median(times))).join(" | "))
}

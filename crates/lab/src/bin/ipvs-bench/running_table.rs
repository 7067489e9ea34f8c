//! Times edits on a director with `tcpcheck watch --rules`.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};

use crate::measure::{Run, median};
use crate::namespace::Namespace;
use crate::table_generator::Shape;
use crate::{Files, print_line};

const ROUNDS: usize = 3;

/// Times a bulk load beside ipvsadm, and a script of single commands beside the same script without the daemon.
pub(crate) fn measure(files: &Files, directory: &Path) -> Result<()> {
    let [theirs, ours, _] = files.loaders()?;
    let [old, new] = without_and_with_daemon(directory, &theirs, &ours, files.lines)?;
    print_line(&format!(
        "load {} rules: ipvsadm -R {old:.3} s, ipvsctl -R with tcpcheck {new:.3} s (medians of {ROUNDS}): {:.1} times faster",
        files.lines,
        old / new
    ))?;

    let (script, rules) = (directory.join("script"), Shape { services: 1, servers: 1000 }.rules());
    std::fs::write(&script, rules.lines().map(|rule| format!("ipvsctl {rule}\n")).collect::<String>())?;
    let script = Run::new("sh", &["-e"]).input(&script);
    let [without, with] = without_and_with_daemon(directory, &script, &script, rules.lines().count())?;
    print_line(&format!(
        "1,000 single -a commands: {without:.1} s, with tcpcheck {with:.1} s (medians of {ROUNDS}): {:.1} times as long",
        with / without
    ))
}

fn without_and_with_daemon(directory: &Path, without: &Run, with: &Run, rules: usize) -> Result<[f64; 2]> {
    let mut times = [Vec::new(), Vec::new()];
    for _ in 0..ROUNDS {
        times[0].push(Namespace::fresh(|| without.time())?);
        times[1].push(Namespace::fresh(|| time_with_daemon(directory, with, rules))?);
    }
    Ok(times.map(median))
}

/// Times `run` with a daemon that starts with an empty table, and verifies that the daemon then has all `rules`.
fn time_with_daemon(directory: &Path, run: &Run, rules: usize) -> Result<f64> {
    let file = directory.join("empty");
    std::fs::write(&file, "")?;
    let mut servers = Command::new("lab").args(["server", "web", "80"]).stdout(Stdio::null()).spawn()?;
    let mut daemon =
        Command::new("tcpcheck").args(["watch", "--rules"]).arg(&file).stderr(Stdio::piped()).spawn()?;
    let mut log =
        BufReader::new(daemon.stderr.take().context("tcpcheck's log")?).lines().map_while(Result::ok);
    let result =
        log.find(|line| line.contains("watching")).context("tcpcheck did not start").and_then(|_| {
            let time = run.time()?;
            let status = Command::new("tcpcheck").args(["status", "--json"]).output()?.stdout;
            let status: serde_json::Value = serde_json::from_slice(&status)?;
            ensure!(status["unsaved_changes"] == rules, "tcpcheck lacks some of the rules");
            Ok(time)
        });
    for process in [&mut daemon, &mut servers] {
        process.kill()?;
        process.wait()?;
    }
    result
}

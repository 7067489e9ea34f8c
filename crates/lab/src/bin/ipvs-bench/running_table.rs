//! Times edits on a director with `tcpcheck watch --rules`.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};

use crate::measure::Run;

/// Times `run` with a daemon that starts with an empty table, and verifies that the daemon then has all `rules`.
pub(crate) fn time_with_daemon(directory: &Path, run: &Run, rules: usize) -> Result<f64> {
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

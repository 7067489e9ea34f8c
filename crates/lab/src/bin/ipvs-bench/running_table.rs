//! Times edits on a director with `tcpcheck watch --rules`.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};

/// Runs `work` beside a daemon that starts with `rules`, and verifies that the daemon then has this many unsaved `changes`.
pub(crate) fn with_daemon<T>(
    directory: &Path,
    rules: &str,
    changes: usize,
    work: impl FnOnce() -> Result<T>,
) -> Result<T> {
    let file = directory.join("initial");
    std::fs::write(&file, rules)?;
    let mut servers = Command::new("lab").args(["server", "web", "80"]).stdout(Stdio::null()).spawn()?;
    let mut daemon =
        Command::new("tcpcheck").args(["watch", "--rules"]).arg(&file).stderr(Stdio::piped()).spawn()?;
    let mut log =
        BufReader::new(daemon.stderr.take().context("tcpcheck's log")?).lines().map_while(Result::ok);
    let result =
        log.find(|line| line.contains("watching")).context("tcpcheck did not start").and_then(|_| {
            let result = work()?;
            let status = Command::new("tcpcheck").args(["status", "--json"]).output()?.stdout;
            let status: serde_json::Value = serde_json::from_slice(&status)?;
            ensure!(status["unsaved_changes"] == changes, "tcpcheck lacks some of the rules");
            Ok(result)
        });
    for process in [&mut daemon, &mut servers] {
        process.kill()?;
        process.wait()?;
    }
    result
}

//! `vrrpd status`, with `--json` and `--watch`.

use std::io::IsTerminal;
use std::os::fd::AsFd;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result};
use lvs_core::conf::schema::Tool;
use lvs_core::sys::clock;
use lvs_core::sys::output::{Results, stdout};
use lvs_core::sys::poll::Poll;

use super::client::{fail, read};
use crate::report::{status_terminal, status_text};

/// Moves the cursor to the top left corner and clears the screen.
const CLEAR: &str = "\x1b[H\x1b[J";

/// Runs `vrrpd status`.
pub(super) fn status(socket: &str, json: bool, watch: bool) -> ExitCode {
    show_status(socket, json, watch).map_or_else(|e| fail(&e), |()| ExitCode::SUCCESS)
}

fn show_status(socket: &str, json: bool, watch: bool) -> Result<()> {
    let is_terminal = stdout().as_fd().is_terminal();
    let color = status_terminal::use_color(|name| std::env::var_os(name));
    let mut poll = watch.then(Poll::new).transpose().context("cannot create a timer")?;
    let clear = if watch { CLEAR } else { "" };
    let mut next = clock::now();
    loop {
        let mut report = read(socket)?;
        if json {
            report.config.iter_mut().for_each(|config| config.compare_with_disk(Tool::Vrrpd));
            Results::print(&(serde_json::to_string(&report)? + "\n"));
        } else if is_terminal {
            // `print` would escape the color codes. The renderer has escaped everything else.
            Results::draw(&format!("{clear}{}", status_terminal::render(&report, color)));
        } else {
            Results::print(&status_text::render(&report));
        }
        let (false, Some(poll)) = (Results::is_closed(), &mut poll) else { return Ok(()) };
        next = next + Duration::from_secs(1);
        poll.wait(Some(next), &mut Vec::new()).context("cannot wait for the next update")?;
    }
}

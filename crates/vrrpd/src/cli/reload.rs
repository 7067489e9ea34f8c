//! `vrrpd reload --all` and `--pid`: reloads whatever runs on this host, and waits for the result.

use std::io::ErrorKind;
use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail};
use lvs_core::runtime::daemon::control_socket;
use lvs_core::sys::process::discovery::how_to_start;
use lvs_protocol::tcpcheck;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::client::{fail, finish};
use crate::compat::parent_socket;
use crate::process::run_dir;
use crate::report::control_protocol::{self, Response};

/// Reading the configuration times out after a minute, and an earlier reload may still be running.
const TIMEOUT: Duration = Duration::from_secs(150);

/// Runs `vrrpd reload --all`. `socket` names the vrrpd to reload if no `keepalived` command runs.
pub(super) fn all(socket: &str) -> ExitCode {
    match reload_each(socket) {
        Ok(results) if results.is_empty() => {
            fail(&anyhow!("neither vrrpd nor tcpcheck runs here: {}", how_to_start("vrrpd")))
        }
        Ok(results) => {
            let has_failed = results.iter().any(Result::is_err);
            results.into_iter().for_each(|result| _ = finish(result));
            ExitCode::from(u8::from(has_failed))
        }
        Err(e) => fail(&e),
    }
}

fn reload_each(socket: &str) -> Result<Vec<Result<String>>> {
    // Only the parent can start or stop a daemon that the new configuration adds or removes.
    let parents = parent_socket::running(None)?;
    if !parents.is_empty() {
        return Ok(parents.iter().filter_map(|path| reload("keepalived", path)).collect());
    }
    // A new VIP needs its services first.
    let mut results: Vec<_> =
        tcpcheck::Client::all(TIMEOUT).filter_map(|daemon| reload_tcpcheck(&daemon)).collect();
    results.extend(reload("vrrpd", &run_dir::socket(run_dir::shared(), socket)?));
    Ok(results)
}

/// Runs `vrrpd reload --pid`. A `keepalived` command without a control socket, such as an older one, gets SIGHUP.
pub(super) fn process(pid: i32) -> ExitCode {
    let parents = parent_socket::running(Some(pid)).unwrap_or_default();
    finish(parents.iter().find_map(|path| reload("keepalived", path)).unwrap_or_else(|| {
        kill(Pid::from_raw(pid), Signal::SIGHUP).with_context(|| format!("cannot signal process {pid}"))?;
        Ok(format!("sent SIGHUP to process {pid}; see its log for the result of the reload\n"))
    }))
}

/// Reloads a process that speaks vrrpd's protocol. Returns `None` if it is not running.
fn reload(name: &str, path: &Path) -> Option<Result<String>> {
    let line = serde_json::to_string(&control_protocol::Command::Reload).ok()?;
    Some(request(name, path, &line)?.and_then(|response| match serde_json::from_str(&response) {
        Ok(Response::Done(text)) => Ok(text + "\n"),
        Ok(Response::Refused(why)) => bail!(why),
        _ => bail!("{name} exited before it responded"),
    }))
}

fn reload_tcpcheck(daemon: &tcpcheck::Client) -> Option<Result<String>> {
    match daemon.send(&tcpcheck::Request::Reload) {
        Err(tcpcheck::ClientError::NotRunning(_)) => None,
        result => Some(result.context("tcpcheck")),
    }
}

fn request(name: &str, path: &Path, line: &str) -> Option<Result<String>> {
    match control_socket::request(path, line, TIMEOUT) {
        Err(e) if matches!(e.kind(), ErrorKind::NotFound | ErrorKind::ConnectionRefused) => None,
        response => {
            Some(response.with_context(|| format!("cannot reload {name} through {}", path.display())))
        }
    }
}

//! `vrrpd reload --all` and `--pid`: reloads whatever runs on this host, and waits for the result.

use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use lvs_protocol::config_source::how_to_start;
use lvs_protocol::tcpcheck;
use lvs_protocol::vrrpd::control_protocol::{self, ClientError, Command};
use lvs_protocol::vrrpd::run_dir;
use lvs_supervisor::parent_socket;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::client::{fail, finish, message};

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
    Some(match control_protocol::send(path, &Command::Reload) {
        Err(ClientError::NotRunning(_)) => return None,
        Ok(response) => message(response),
        Err(e) => Err(e).context(format!("cannot reload {name}")),
    })
}

fn reload_tcpcheck(daemon: &tcpcheck::Client) -> Option<Result<String>> {
    match daemon.send(&tcpcheck::Request::Reload) {
        Err(tcpcheck::ClientError::NotRunning(_)) => None,
        result => Some(result.context("tcpcheck")),
    }
}

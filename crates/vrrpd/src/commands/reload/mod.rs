//! `vrrpd reload`: reloads vrrpd, the `keepalived` command, or everything that runs on this host.

mod changed_checks;
mod verify;

use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use lvs_core::sys::output::Results;
use lvs_protocol::config_source::how_to_start;
use lvs_protocol::options_file::Daemon;
use lvs_protocol::tcpcheck::{self, WARNING_PREFIX};
use lvs_protocol::vrrpd::control_protocol::{self, ClientError, Command};
use lvs_protocol::vrrpd::run_dir;
use lvs_supervisor::parent_socket;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use self::verify::Verification;
use super::client::{change, fail, message};
use super::output::print_error;

/// Reading the configuration times out after a minute, and an earlier reload may still be running.
const TIMEOUT: Duration = Duration::from_secs(150);

/// Runs `vrrpd reload` without `--all` or `--pid`.
pub(super) fn one(socket: &str) -> ExitCode {
    print_result(change(socket, &Command::Reload))
}

/// Runs `vrrpd reload --all`. `socket` names the vrrpd to reload if no `keepalived` command runs.
pub(super) fn all(socket: &str, is_strict: bool, force: bool) -> ExitCode {
    let mut verification = is_strict.then(|| Verification::new(socket));
    let results = match reload_each(socket, force, verification.as_mut()) {
        Ok(results) if results.is_empty() => {
            return fail(&anyhow!(
                "neither vrrpd nor tcpcheck runs here\nhelp: {}",
                how_to_start(Daemon::Vrrpd)
            ));
        }
        Ok(results) => results,
        Err(e) => return fail(&e),
    };
    let has_failed = results.iter().any(Result::is_err);
    for result in results {
        print_result(result);
    }
    if has_failed {
        return ExitCode::FAILURE;
    }

    let warnings = verification.map(Verification::finish).unwrap_or_default();
    if warnings.is_empty() {
        return ExitCode::SUCCESS;
    }
    for warning in &warnings {
        print_error(format_args!("{WARNING_PREFIX}{warning}"));
    }
    fail(&anyhow!(
        "--strict: the reload is not undone; resolve the warnings before you change another director"
    ))
}

/// Runs `vrrpd reload --pid`. A `keepalived` command without a control socket gets SIGHUP.
pub(super) fn process(pid: i32) -> ExitCode {
    let parents = parent_socket::running(Some(pid)).unwrap_or_default();
    let result = parents.iter().find_map(|path| reload("keepalived", path, &Command::Reload));
    print_result(result.unwrap_or_else(|| {
        kill(Pid::from_raw(pid), Signal::SIGHUP).with_context(|| format!("cannot signal process {pid}"))?;
        Ok(format!("sent SIGHUP to process {pid}; see its log for the result of the reload\n"))
    }))
}

fn reload_each(
    socket: &str,
    force: bool,
    verification: Option<&mut Verification<'_>>,
) -> Result<Vec<Result<String>>> {
    // Only the parent can start or stop a daemon that the new configuration adds or removes.
    let parents = parent_socket::running(None)?;
    if !parents.is_empty() {
        return Ok(parents.iter().filter_map(|path| reload("keepalived", path, &Command::Reload)).collect());
    }
    // A new VIP needs its services and checks first, so vrrpd keeps its options if tcpcheck has failed.
    let mut results: Vec<_> =
        tcpcheck::Client::all(TIMEOUT).filter_map(|daemon| reload_tcpcheck(&daemon, force)).collect();
    if let Some(verification) = verification {
        verification.before_vrrpd();
    }
    let command = if results.iter().all(Result::is_ok) { Command::ReloadAll } else { Command::Reload };
    results.extend(reload("vrrpd", &run_dir::socket(run_dir::shared(), socket)?, &command));
    Ok(results)
}

/// Reloads a process that speaks vrrpd's protocol. Returns `None` if it is not running.
fn reload(name: &str, path: &Path, command: &Command) -> Option<Result<String>> {
    Some(match control_protocol::send(path, command) {
        Err(ClientError::NotRunning(_)) => return None,
        Ok(response) => message(response),
        Err(e) => Err(e).context(format!("cannot reload {name}")),
    })
}

fn reload_tcpcheck(daemon: &tcpcheck::Client, force: bool) -> Option<Result<String>> {
    match daemon.reload_all(force) {
        Err(tcpcheck::ClientError::NotRunning(_)) => None,
        result => Some(result.context("tcpcheck")),
    }
}

fn print_result(result: Result<String>) -> ExitCode {
    let response = match result {
        Ok(response) => response,
        Err(e) => return fail(&e),
    };
    for line in response.lines() {
        if line.starts_with(WARNING_PREFIX) {
            print_error(line);
        } else {
            Results::print(&format!("{line}\n"));
        }
    }
    ExitCode::SUCCESS
}

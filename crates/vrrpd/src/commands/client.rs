//! Sends commands to a running daemon and prints its responses.

use std::process::ExitCode;

use anyhow::{Context, Result, bail};
use lvs_core::runtime::cli::{Candidate, typed_option_value};
use lvs_core::sys::output::Results;
use lvs_protocol::vrrpd::control_protocol::{self, Command, Response};
use lvs_protocol::vrrpd::{Report, run_dir};

use super::output::print_error;
use crate::report::metrics;

pub(super) fn send(name: &str, command: &Command) -> Result<Response> {
    let socket = run_dir::socket(run_dir::shared(), name).context("cannot locate the control socket")?;
    Ok(control_protocol::send(&socket, command)?)
}

/// Queries the status of the daemon with this socket name.
pub(super) fn read(socket: &str) -> Result<Report> {
    match send(socket, &Command::Status)? {
        Response::Status(report) => Ok(*report),
        Response::Done(text) | Response::Refused(text) => bail!(text),
    }
}

/// Prints the output or the error of a subcommand, and returns its exit status.
pub(super) fn finish(result: Result<String>) -> ExitCode {
    match result {
        Ok(text) => {
            Results::print(&text);
            ExitCode::SUCCESS
        }
        Err(e) => fail(&e),
    }
}

pub(super) fn fail(error: &anyhow::Error) -> ExitCode {
    print_error(error);
    ExitCode::FAILURE
}

/// Returns the instance names for shell completion, or nothing if the daemon does not respond.
pub(super) fn instances() -> Vec<Candidate> {
    let socket = typed_option_value("--socket").unwrap_or_else(|| control_protocol::NAME.to_owned());
    let instances = read(&socket).map(|report| report.instances).unwrap_or_default();
    instances.into_iter().map(|router| (router.name, router.state.to_string())).collect()
}

/// Runs `vrrpd metrics`.
pub(super) fn metrics(socket: &str) -> ExitCode {
    finish(read(socket).map(|report| metrics::render(&report)))
}

/// Sends a command that changes something, and prints the daemon's response.
pub(super) fn execute(socket: &str, command: &Command) -> ExitCode {
    finish(change(socket, command))
}

pub(super) fn change(socket: &str, command: &Command) -> Result<String> {
    message(send(socket, command)?)
}

/// Returns the output or the error of a command that changes something.
pub(super) fn message(response: Response) -> Result<String> {
    match response {
        Response::Done(text) => Ok(text + "\n"),
        Response::Refused(text) => bail!(text),
        Response::Status(_) => bail!("invalid response from vrrpd"),
    }
}

//! Runs the other lvs-tools commands.

use std::io::BufWriter;
use std::num::NonZero;
use std::process::{Command, Output, Stdio};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::{io, thread};

use lvs_core::runtime::cli::WaitError;
use lvs_core::sys::clock;
use lvs_core::sys::process::sibling;
use lvs_core::sys::resolver;
use lvs_core::time::Time;
use lvs_protocol::options_file::QueryError;
use lvs_protocol::running_table::WriteError;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::candidates::CandidateError;

/// The exit status with which every command rejects its arguments or files.
const INVALID: i32 = 2;
/// The commands that run at once mostly wait for the network.
const COMMANDS_PER_CPU: usize = 8;

/// Why a run, or one of its commands, has not done its job.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CommandError {
    /// It has rejected a file, with this message.
    #[error("{0}")]
    Invalid(String),
    /// It has failed for another reason, with this message.
    #[error("{0}")]
    Failed(String),
    #[error("cannot run {0}: {1}; install all commands of lvs-tools in one directory")]
    NotStarted(&'static str, io::Error),
    #[error("unexpected output from {0}: {1}; is it of the same release as lvs-apply?")]
    Malformed(&'static str, serde_json::Error),
    #[error("there was no time left")]
    TooLate,
    #[error(
        "this host is not configured as a director\nhelp: run 'lvs-apply --edit both', or write /etc/default/lvs-tools or /etc/keepalived/keepalived.conf; see lvs-apply(8)"
    )]
    NoDirector,
    #[error("the reload would fail: {}\nhelp: correct the file", .0.join("\n"))]
    Rejected(Vec<String>),
    #[error(
        "a file or the running table has changed during the tests\nhelp: repeat the command once the edit is finished"
    )]
    Edited,
    #[error("cannot drop the unsaved edits: {0}")]
    EditsKept(#[from] WriteError),
    #[error(transparent)]
    Candidate(#[from] CandidateError),
    #[error(transparent)]
    Query(#[from] QueryError),
    #[error("cannot wait: {0}")]
    Wait(#[from] WaitError),
}

/// Prepares a command. A program in the same directory as this one is preferred to one in `PATH`.
fn command(program: &str, args: &[impl AsRef<str>]) -> Command {
    let mut command = Command::new(sibling::program(program));
    command.args(args.iter().map(AsRef::as_ref)).stdout(Stdio::piped()).stderr(Stdio::piped());
    command.envs([resolver::wait_variable()]);
    command
}

fn output(program: &'static str, args: &[impl AsRef<str>]) -> Result<Output, CommandError> {
    command(program, args).stdin(Stdio::null()).output().map_err(|e| CommandError::NotStarted(program, e))
}

fn failure(program: &str, output: &Output) -> CommandError {
    let stderr = String::from_utf8_lossy(&output.stderr);
    let message = stderr.trim().trim_start_matches(&format!("{program}: ")).to_owned();
    match output.status.code() {
        _ if message.is_empty() => {
            CommandError::Failed(format!("{program} has ended with {}", output.status))
        }
        Some(INVALID) => CommandError::Invalid(message),
        _ => CommandError::Failed(message),
    }
}

/// Runs a command that must succeed.
pub(crate) fn run(program: &'static str, args: &[&str]) -> Result<(), CommandError> {
    let output = output(program, args)?;
    if output.status.success() { Ok(()) } else { Err(failure(program, &output)) }
}

/// Returns the JSON that a command prints. Its exit status is then ignored, because a probe also fails if it finds a problem.
pub(crate) fn read<T: DeserializeOwned>(
    program: &'static str,
    args: &[impl AsRef<str>],
) -> Result<T, CommandError> {
    parse(program, &output(program, args)?)
}

/// Like [`read`] for a command that first reads all of `input`, as JSON.
pub(crate) fn exchange<T: DeserializeOwned>(
    program: &'static str,
    args: &[&str],
    input: &impl Serialize,
) -> Result<T, CommandError> {
    let not_started = |e| CommandError::NotStarted(program, e);
    let mut child = command(program, args).stdin(Stdio::piped()).spawn().map_err(not_started)?;
    if let Some(stdin) = child.stdin.take() {
        // This fails only if the command has exited, whose own error says more.
        let _ = serde_json::to_writer(BufWriter::new(stdin), input);
    }
    parse(program, &child.wait_with_output().map_err(not_started)?)
}

fn parse<T: DeserializeOwned>(program: &'static str, output: &Output) -> Result<T, CommandError> {
    if output.stdout.is_empty() {
        return Err(failure(program, output));
    }
    serde_json::from_slice(&output.stdout).map_err(|e| CommandError::Malformed(program, e))
}

/// Like [`read`] for several command lines at once. None starts after `last_start`.
pub(crate) fn read_all<T: DeserializeOwned + Send + Sync>(
    program: &'static str,
    lines: &[Vec<String>],
    last_start: Time,
) -> Vec<Result<T, CommandError>> {
    let results: Vec<_> = lines.iter().map(|_| OnceLock::new()).collect();
    let next = AtomicUsize::new(0);
    let work = || {
        while clock::now() < last_start {
            let index = next.fetch_add(1, Ordering::Relaxed);
            let Some(args) = lines.get(index) else { return };
            results[index].get_or_init(|| read(program, args));
        }
    };
    let workers = thread::available_parallelism().map_or(1, NonZero::get) * COMMANDS_PER_CPU;
    thread::scope(|scope| {
        for _ in 0..workers.min(lines.len()) {
            scope.spawn(work);
        }
    });
    results.into_iter().map(|result| result.into_inner().unwrap_or(Err(CommandError::TooLate))).collect()
}

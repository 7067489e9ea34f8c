//! Runs `ip`. Every function blocks, so none may be called from the event loop.
//!
//! Commands are the strings of [`IpLine`], which begin with `-4` or `-6`.

use std::io;
use std::process::{Command, Output};
use std::time::Duration;

use lvs_core::sys::process::child;
use serde_json::{Deserializer, Value};

use crate::config::IpLine;
use crate::host::routes::exact_match::ExactMatchQuery;

const FAMILIES: [&str; 2] = ["-4", "-6"];
const TIMEOUT: Duration = Duration::from_secs(3);
/// Limits the input of one `ip` process so that it fits into a pipe, even if `ip` writes errors before it reads.
const MAX_BATCH_BYTES: usize = 60_000;

/// An `ip` command failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum IpError {
    /// The program could not be started.
    #[error("ip cannot be run: {0}; try: apt install iproute2")]
    Spawn(String),
    /// The program was killed. It is unknown which commands it executed.
    #[error("ip did not finish within {} s and was killed", TIMEOUT.as_secs())]
    TimedOut,
    /// The program printed this error.
    #[error("{0}")]
    Rejected(String),
}

impl IpError {
    /// Returns true if the kernel has not rejected the command, so that it may succeed unchanged.
    pub(super) fn is_transient(&self) -> bool {
        !matches!(self, Self::Rejected(_))
    }
}

impl From<io::Error> for IpError {
    fn from(e: io::Error) -> Self {
        if e.kind() == io::ErrorKind::TimedOut { Self::TimedOut } else { Self::Spawn(e.to_string()) }
    }
}

/// Runs all commands, whether or not earlier ones fail. `Ok(false)` means that the object existed already.
pub(super) fn run_each(commands: &[String]) -> Vec<Result<bool, IpError>> {
    let mut results = vec![Ok(false); commands.len()];
    for family in FAMILIES {
        let (indices, own): (Vec<usize>, Vec<&str>) = commands
            .iter()
            .enumerate()
            .filter_map(|(n, c)| Some((n, c.strip_prefix(family)?.trim_start())))
            .unzip();
        let outcomes = batches(&own).flat_map(|batch| run_batch(family, batch));
        indices.into_iter().zip(outcomes).for_each(|(n, outcome)| results[n] = outcome);
    }
    results
}

fn run_all(commands: &[String]) -> Result<(), IpError> {
    run_each(commands).into_iter().try_for_each(|result| result.map(drop))
}

/// Returns for each removal command whether its route or rule exists.
pub(super) fn exist(removals: Vec<&str>) -> Result<Vec<bool>, IpError> {
    Ok(show(removals)?.iter().map(|(query, found)| query.exists(found)).collect())
}

/// Removes routes and rules that this process installed. If one is gone and only similar ones exist, its command is skipped: the
/// kernel would remove one of those instead.
pub(super) fn remove_installed(removals: Vec<&str>) -> Result<(), IpError> {
    // An IPv6 route that the kernel merged into the host's multipath route is not listed, but can be removed.
    let is_safe = |(query, found): &&(ExactMatchQuery<'_>, Value)| {
        found.as_array().is_none_or(Vec::is_empty) || query.exists(found)
    };
    let safe =
        show(removals.clone()).map(|all| all.iter().filter(is_safe).map(|(query, _)| query.line).collect());
    run_all(&safe.unwrap_or(removals).into_iter().map(str::to_owned).collect::<Vec<_>>())
}

/// Removes routes and rules that may have been installed, but only on an exact match. Returns descriptions of those it removed.
///
/// # Errors
/// `ip` cannot be run or rejects a removal.
pub fn remove_leftovers(removals: Vec<&str>) -> Result<Vec<String>, IpError> {
    let mut commands: Vec<String> =
        show(removals)?.iter().flat_map(|(query, found)| query.removals(found)).collect();
    commands.sort();
    commands.dedup();
    run_all(&commands)?;
    Ok(commands.iter().map(|command| IpLine::describe(command)).collect())
}

/// Lists the candidates for each removal command. The value is `Null` if `ip` rejects the query, as for a missing interface.
fn show(removals: Vec<&str>) -> Result<Vec<(ExactMatchQuery<'_>, Value)>, IpError> {
    let mut all: Vec<_> =
        removals.into_iter().filter_map(ExactMatchQuery::new).map(|query| (query, Value::Null)).collect();
    for family in FAMILIES {
        let own = all.iter_mut().filter(|(query, _)| query.family() == family);
        let (queries, results): (Vec<&str>, Vec<&mut Value>) =
            own.map(|(query, found)| (query.query.as_str(), found)).unzip();
        let found: Vec<Vec<Value>> =
            batches(&queries).map(|batch| show_batch(family, batch)).collect::<Result<_, _>>()?;
        results.into_iter().zip(found.into_iter().flatten()).for_each(|(result, found)| *result = found);
    }
    Ok(all)
}

fn show_batch(family: &str, queries: &[&str]) -> io::Result<Vec<Value>> {
    let stdout = spawn(&[family, "-json"], queries)?.stdout;
    let found: Vec<Value> = Deserializer::from_slice(&stdout).into_iter().map_while(Result::ok).collect();
    match queries {
        _ if found.len() == queries.len() => Ok(found),
        [_] => Ok(vec![Value::Null]),
        // The output does not show which query failed.
        _ => queries.iter().map(|query| Ok(show_batch(family, &[query])?.swap_remove(0))).collect(),
    }
}

fn run_batch(family: &str, commands: &[&str]) -> Vec<Result<bool, IpError>> {
    let stderr = match spawn(&[family], commands) {
        Ok(output) => String::from_utf8_lossy(&output.stderr).into_owned(),
        Err(e) => return vec![Err(e.into()); commands.len()],
    };
    let (failed, rest) = parse_failures(&stderr);
    match commands {
        // A syntax error makes `ip` exit without naming the line, so each is tried separately.
        [_, _, ..] if !rest.is_empty() => {
            commands.iter().flat_map(|command| run_batch(family, &[command])).collect()
        }
        [_] if !rest.is_empty() => vec![Err(IpError::Rejected(rest))],
        _ => (0..commands.len()).map(|n| outcome(failed.iter().find(|(at, _)| *at == n))).collect(),
    }
}

fn outcome(failure: Option<&(usize, String)>) -> Result<bool, IpError> {
    match failure {
        None => Ok(true),
        // `ip -batch` reports the result of a command only as text, which it never translates.
        Some((_, message)) if message.contains("File exists") => Ok(false),
        Some((_, message)) => Err(IpError::Rejected(message.clone())),
    }
}

/// Splits commands into batches of at most [`MAX_BATCH_BYTES`], or of one longer command.
fn batches<'a>(commands: &'a [&'a str]) -> impl Iterator<Item = &'a [&'a str]> {
    let mut rest = commands;
    std::iter::from_fn(move || {
        let ends = rest.iter().scan(0, |end, command| {
            *end += command.len() + 1;
            Some(*end)
        });
        let (batch, later) =
            rest.split_at_checked(ends.take_while(|end| *end <= MAX_BATCH_BYTES).count().max(1))?;
        rest = later;
        Some(batch)
    })
}

fn spawn(options: &[&str], commands: &[&str]) -> io::Result<Output> {
    let mut ip = Command::new("ip");
    ip.args(options).args(["-force", "-batch", "-"]);
    child::reset_sigmask_and_scheduler(&mut ip);
    child::run(&mut ip, (commands.join("\n") + "\n").as_bytes(), TIMEOUT)
}

/// Returns the zero-based index and the message of each failed command, and any trailing message without an index.
fn parse_failures(stderr: &str) -> (Vec<(usize, String)>, String) {
    let (mut failed, mut message) = (Vec::new(), Vec::new());
    for text in stderr.lines() {
        let Some(number) = text.strip_prefix("Command failed -:") else {
            message.push(text.trim());
            continue;
        };
        let complete = std::mem::take(&mut message).join(" ");
        let index = number.trim().parse::<usize>().ok().and_then(|n| n.checked_sub(1));
        failed.extend(index.map(|index| (index, complete)));
    }
    (failed, message.join(" "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_batch_fits_into_a_pipe() {
        let sizes = |commands: &[&str]| batches(commands).map(<[_]>::len).collect::<Vec<_>>();
        let long = "x".repeat(MAX_BATCH_BYTES / 3);
        assert_eq!(sizes(&[long.as_str(); 7]), [2, 2, 2, 1]);
        assert_eq!(sizes(&[&"x".repeat(2 * MAX_BATCH_BYTES), "y"]), [1, 1]);
        assert_eq!(sizes(&["a"; 10]), [10]);
        assert_eq!(sizes(&[]), [0; 0]);
    }

    #[test]
    fn a_timeout_is_distinguished_from_a_missing_program() {
        let error = |kind: io::ErrorKind| IpError::from(io::Error::from(kind));
        assert!(error(io::ErrorKind::NotFound).to_string().contains("apt install iproute2"));
        assert_eq!(error(io::ErrorKind::TimedOut), IpError::TimedOut);
    }

    #[test]
    fn each_failed_command_gets_its_own_message() {
        let stderr = "Error: Nexthop has invalid gateway.\nCommand failed -:1\nRTNETLINK answers: File exists\nCommand failed -:2\n\
                      Cannot find device \"x\"\nCommand failed -:4\n";
        let (failed, rest) = parse_failures(stderr);
        let result = |n: usize| outcome(failed.iter().find(|(at, _)| *at == n));
        assert_eq!(result(0), Err(IpError::Rejected("Error: Nexthop has invalid gateway.".to_owned())));
        assert_eq!((result(1), result(2)), (Ok(false), Ok(true)));
        assert_eq!(result(3), Err(IpError::Rejected("Cannot find device \"x\"".to_owned())));
        assert_eq!(rest, "");
        let syntax_error = "Command line is not complete. Try option \"help\"\n";
        assert_eq!(parse_failures(syntax_error), (Vec::new(), syntax_error.trim().to_owned()));
    }
}

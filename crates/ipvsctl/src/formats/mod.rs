//! Reads a table from a keepalived.conf, the JSON of `list --json`, or rule lines. The name `-` means standard input.
//!
//! `table` returns a file's IPVS table, and `read` its full contents.

use std::fs::File;
use std::io::{self, Read, Seek};
use std::os::fd::AsFd;
use std::os::unix::fs::FileTypeExt;
use std::path::Path;
use std::time::Duration;

use input_limits::{InputError, standard_input};
use lvs_core::conf::model::Outline;
use lvs_core::conf::schema::Tool;
use lvs_core::conf::{self, Diag, MAX_FILE_BYTES, Severity};
use lvs_core::desired;
use lvs_core::ipvs::table::Table;
use lvs_core::runtime::config as conf_file;
use lvs_core::runtime::config::{Disk, env};
use lvs_core::sys::poll::{self, Interest};
use lvs_core::sys::process::deployment::Deployment;
use lvs_core::sys::resolver::System;
use lvs_core::table_file::{InputFormat, TableFile, detect_format};
use lvs_core::text::lossy;
use lvs_protocol::config_source::default_file;

use crate::error::Failure;
use crate::output::print_error;

pub(crate) mod input_limits;

// Reads an input file in any of the formats, and reports its errors and warnings.

/// The number of bytes read to detect the format of a large file.
const SNIFF_BYTES: u64 = 64 * 1024;

/// The parsed contents of an input file.
pub(crate) enum Content {
    /// A keepalived.conf, which also has settings that are not part of the table.
    Config(Box<conf::Parsed>),
    /// A table, from JSON or rule lines.
    Table(TableFile),
}

impl From<Content> for TableFile {
    fn from(content: Content) -> Self {
        match content {
            Content::Config(parsed) => {
                let mut file = Self::default();
                file.table = desired::with_all_alive(&parsed.config);
                file.timeouts = parsed.config.global.timeouts.map(|timeouts| timeouts.value);
                file
            }
            Content::Table(file) => file,
        }
    }
}

/// Reads the table from a file and prints warnings to standard error. Errors in unrelated blocks, such as VRRP, are
/// ignored.
///
/// # Errors
/// Fails if the file cannot be read or its table has errors, and lists them all. With --prune, also fails if any part
/// was skipped or the table is empty.
pub(crate) fn table(file: &str, prune_args: PruneArgs) -> Result<TableFile, Failure> {
    let strictness = if prune_args.prune { Strictness::Prune } else { Strictness::Table };
    let read = TableFile::from(content(file, strictness)?);
    if prune_args.prune && !prune_args.allow_empty && read.table.services.is_empty() {
        return Err(Failure::Usage(format!("{}: {}", name(file), EMPTY_TABLE_ERROR)));
    }
    Ok(read)
}

/// Reads the table from a file like [`table`], without the checks for --prune.
pub(crate) fn table_of(file: &str) -> Result<Table, Failure> {
    Ok(TableFile::from(content(file, Strictness::Table)?).table)
}

/// Reads a whole file and prints warnings to standard error. Fails on an error in any block.
pub(crate) fn read(file: &str) -> Result<Content, Failure> {
    content(file, Strictness::All)
}

/// Which findings make a file unusable.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Strictness {
    /// Errors that affect the table.
    Table,
    /// Errors that affect the table, and any part of the file that the parser skipped.
    Prune,
    /// Errors of any kind.
    All,
}

impl Strictness {
    fn stops(self, finding: &Diag) -> bool {
        match self {
            Self::All => finding.severity == Severity::Error,
            Self::Table | Self::Prune => finding.stops(Tool::Ipvsctl, false),
        }
    }
}

fn content(file: &str, strictness: Strictness) -> Result<Content, Failure> {
    let name = name(file);
    let bytes = bytes(file).map_err(|why| Failure::Usage(format!("{name}: {why}")))?;
    let text = lossy(&bytes);
    if detect_format(&text) != InputFormat::Keepalived {
        return table_file(name, &text).map(Content::Table);
    }
    let compatibility = Deployment::detect().compatibility();
    let mut parsed = conf::parse_as(compatibility, name, &bytes, &mut Disk::default(), &env());
    let (config, mut findings) = (&parsed.config, std::mem::take(&mut parsed.findings));
    if config.outline.known == 0 {
        return Err(Failure::Usage(unrecognized_format(name, &text, &findings)));
    }
    if strictness == Strictness::Prune {
        skipped_is_error(&mut findings, &config.outline);
    }
    if strictness != Strictness::All {
        findings.retain(|d| d.concerns(Tool::Ipvsctl));
    }
    report(&findings, |d| strictness.stops(d))?;
    Ok(Content::Config(Box::new(parsed)))
}

/// Parses rule lines or JSON, and prints each warning as one line.
fn table_file(name: &str, text: &str) -> Result<TableFile, Failure> {
    let file = TableFile::parse(name, text, &System);
    let mut errors = Vec::new();
    for finding in &file.findings {
        let (line, message) = (finding.line(), &finding.message);
        match (&finding.at, &finding.help) {
            (Some(at), _) if finding.code == "bad-json" => {
                errors.push(format!("{name}:{line}:{}: {message}", at.place.col));
            }
            (_, Some(help)) if finding.severity < Severity::Error => {
                print_error("ipvsctl", format!("{name}:{line}: {message}; {help}"));
            }
            _ => errors.push(format!("{name}:{line}: {message}")),
        }
    }
    if errors.is_empty() { Ok(file) } else { Err(Failure::Usage(errors.join("\nipvsctl: "))) }
}

/// Returns the name to use for a file in messages.
pub(crate) fn name(file: &str) -> &str {
    if file == "-" { "standard input" } else { file }
}

/// Reads a file or standard input, and strips any byte order mark.
pub(crate) fn bytes(file: &str) -> Result<Vec<u8>, InputError> {
    match file {
        "-" => standard_input().map(|bytes| conf::decode(&bytes).into_bytes()),
        path if is_oversized_config(Path::new(path)) => Err(InputError::ConfigTooLarge),
        path => conf_file::read(Path::new(path)).map_err(InputError::Unreadable),
    }
}

/// Returns true if the file is a keepalived.conf above the size limit. Files in the other formats may be larger.
fn is_oversized_config(path: &Path) -> bool {
    let Some(file) = lvs_core::sys::file::open(path)
        .ok()
        .filter(|f| f.metadata().is_ok_and(|m| m.len() > MAX_FILE_BYTES as u64))
    else {
        return false;
    };
    let mut first = Vec::new();
    file.take(SNIFF_BYTES).read_to_end(&mut first).is_ok()
        && detect_format(&String::from_utf8_lossy(&first)) == InputFormat::Keepalived
}

/// Reports all findings together: as the error if `stops` is true for any of them, otherwise on standard error.
fn report(findings: &[Diag], stops: impl Fn(&Diag) -> bool) -> Result<(), Failure> {
    let messages = findings.iter().filter(|d| d.severity >= Severity::Warning);
    let messages = messages.map(ToString::to_string).collect::<Vec<_>>().join("\nipvsctl: ");
    if findings.iter().any(stops) {
        return Err(Failure::Usage(messages));
    }
    if !messages.is_empty() {
        print_error("ipvsctl", &messages);
    }
    Ok(())
}

// The FILE argument of the subcommands: its default, and the hint when `-` was forgotten.

/// How long to wait for the first byte on a pipe when checking for unexpected input.
const WRITER_TIMEOUT: Duration = Duration::from_millis(200);

/// The input file of a subcommand, given as a positional argument or with `--config`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct FileArg {
    /// keepalived.conf, the JSON of 'list --json', or rule lines; - is standard input [default: /etc/keepalived/keepalived.conf, else tcpcheck's file]
    #[arg(value_hint = clap::ValueHint::FilePath)]
    file: Option<String>,
    /// Alternative to the FILE argument
    #[arg(long, short = 'f', value_name = "FILE", conflicts_with = "file", value_hint = clap::ValueHint::FilePath)]
    config: Option<String>,
}

impl FileArg {
    /// Returns the file name, or the default configuration path if none was given.
    pub(crate) fn name(&self) -> &str {
        self.file.as_ref().or(self.config.as_ref()).map_or_else(|| default_file(), String::as_str)
    }

    /// Returns a hint if no file was named but standard input has data, which suggests that `-` was forgotten.
    ///
    /// The empty pipes that cron and ssh provide do not count. Data meant for a calling script cannot be distinguished
    /// from data meant for ipvsctl, so such a script must name the file.
    pub(crate) fn unused_stdin_hint(&self) -> Option<&'static str> {
        let named = self.file.is_some() || self.config.is_some();
        let input = File::from(io::stdin().as_fd().try_clone_to_owned().ok()?);
        (!named && has_text(&input)).then_some("write '-' to read standard input, or give a file name")
    }
}

/// Returns true if a file or pipe has unread data. Reads nothing, because another process may share the descriptor.
fn has_text(mut input: &File) -> bool {
    let Ok(about) = input.metadata() else { return false };
    if about.is_file() {
        return input.stream_position().is_ok_and(|place| place < about.len());
    }
    // A closed, empty pipe also wakes up poll, but is not readable.
    about.file_type().is_fifo()
        && poll::readable_within(input, WRITER_TIMEOUT)
        && poll::poll_now([input.as_fd()].into_iter(), Interest::Read).is_ok_and(|now| now[0].readable)
}

// The safeguards of `--prune`, which would delete every service that an empty or partly parsed file lacks.

/// The error for an empty table with --prune.
const EMPTY_TABLE_ERROR: &str = "it has no virtual service, and --prune would delete every service of the kernel; to confirm that, add --allow-empty";

/// The options that control the deletion of services that are not in the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::Args)]
pub(crate) struct PruneArgs {
    /// Delete services that are not in the file
    #[arg(long)]
    pub(crate) prune: bool,
    /// With --prune, accept a file without services and delete every service
    #[arg(long, requires = "prune")]
    allow_empty: bool,
}

/// Turns warnings about skipped parts of a keepalived.conf into errors, because `--prune` would delete their services.
fn skipped_is_error(findings: &mut [Diag], outline: &Outline) {
    let skipped = |d: &Diag| {
        let at_top = d.at.as_ref().is_some_and(|e| outline.skipped.contains(&e.place));
        at_top || matches!(d.code, CODE_INCLUDE_MISSING | "unexpected-brace")
    };
    for d in findings.iter_mut().filter(|d| d.severity == Severity::Warning && skipped(d)) {
        d.severity = Severity::Error;
        // The intended block is unknown, so the error applies to every tool.
        d.block = None;
        d.message.push_str("; with --prune, services in the skipped part would be deleted");
    }
}

// Explains why a file is in no known format.

const CODE_INCLUDE_MISSING: &str = "include-missing";

const CODE_TOO_LARGE: &str = "too-large";

/// The code of a finding that would only repeat the message of [`unrecognized_format`].
const CODE_NOTHING_HERE: &str = "nothing-here";

/// The maximum number of characters that an error message quotes from a file's first line.
const MAX_QUOTED_CHARS: usize = 40;

/// Returns the error message for a file in no known format. It lists the supported formats and adds a hint.
pub(crate) fn unrecognized_format(name: &str, text: &str, findings: &[Diag]) -> String {
    let cause = |d: &Diag| match d.code {
        CODE_INCLUDE_MISSING | CODE_TOO_LARGE => Some(d.message.clone()),
        _ => d.help.clone(),
    };
    let mut causes = findings.iter().filter(|d| d.code != CODE_NOTHING_HERE);
    let cause = causes.find_map(|d| match d.line() {
        0 => cause(d),
        line => Some(format!("line {line}: {}", cause(d)?)),
    });
    let hint = looks_like(text).map(str::to_owned).or(cause).unwrap_or_else(|| beginning(text));
    format!(
        "{name}: unrecognized format; expected keepalived.conf, the JSON of 'ipvsctl list --json', or \
         rule lines as 'ipvsctl -Sn' prints them ({hint})"
    )
}

/// Recognizes common mistakes, such as a saved listing, and returns what to use instead.
fn looks_like(text: &str) -> Option<&'static str> {
    let starts = |words: &[&str]| text.lines().any(|l| words.iter().any(|w| l.trim_start().starts_with(w)));
    if starts(&["IP Virtual Server version ", "Prot LocalAddress:Port"]) {
        return Some(
            "this is a listing, which omits some settings: use 'ipvsadm-save -n' or 'ipvsctl list --json'",
        );
    }
    let commands = |l: &str| {
        let mut words = l.split_whitespace();
        let path = words.next().is_some_and(|w| w.ends_with("ipvsadm") || w.ends_with("ipvsctl"));
        path && words.next().is_some_and(|w| w.starts_with('-'))
    };
    text.lines().any(commands).then_some("these are commands: a rule line begins with its option, as -A")
}

fn beginning(text: &str) -> String {
    let line = text.lines().find(|l| !l.trim().is_empty()).unwrap_or_default();
    let shown: String =
        line.chars().take(MAX_QUOTED_CHARS).map(|c| if c.is_control() { '\u{fffd}' } else { c }).collect();
    format!("this begins with '{shown}'")
}

#[cfg(test)]
mod tests;

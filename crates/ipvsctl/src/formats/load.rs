//! Detects the format of an input file and reads it.

use std::fs::File;
use std::io::{self, Read, Seek};
use std::os::fd::AsFd;
use std::os::unix::fs::FileTypeExt;
use std::path::Path;
use std::time::Duration;

use lvs_core::conf::model::AuthHmacBlocks;
use lvs_core::conf::schema::Tool;
use lvs_core::conf::{self, Diag, MAX_FILE_BYTES, Severity};
use lvs_core::desired;
use lvs_core::ipvs::table::Table;
use lvs_core::rule::IgnoredOption;
pub(crate) use lvs_core::runtime::cli::ConfigId;
use lvs_core::runtime::config::{self as conf_file, Disk, env};
use lvs_core::sys::poll::{self, Interest};
use lvs_core::sys::resolver::System;
use lvs_core::text::lossy;

use super::{json, prune_safety, rules};
use crate::error::Failure;
use crate::formats::input_limits::{InputError, standard_input};
use crate::output::print_error;

/// How long to wait for the first byte on a pipe when checking for unexpected input.
const WRITER_TIMEOUT: Duration = Duration::from_millis(200);
/// The number of bytes read to detect the format of a large file.
const SNIFF_BYTES: u64 = 64 * 1024;

/// The format of an input file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum InputFormat {
    /// keepalived.conf.
    Keepalived,
    /// The JSON of `list --json`.
    Json,
    /// Rule lines.
    Rules,
}

/// Detects the format from the first line that is neither blank nor a comment.
pub(crate) fn detect_format(text: &str) -> InputFormat {
    let mut lines = text.lines().map(str::trim_start);
    match lines.find(|l| !l.is_empty() && !l.starts_with(['#', '!'])) {
        Some(line) if line.starts_with(['{', '[']) => InputFormat::Json,
        Some(line) if line.starts_with('-') || line.starts_with("ipvsadm") => InputFormat::Rules,
        // An empty file means an empty table in every format.
        None => InputFormat::Rules,
        Some(_) => InputFormat::Keepalived,
    }
}

/// The parsed contents of an input file.
pub(crate) enum Content {
    /// A keepalived.conf, which also has settings that are not part of the table.
    Config(Box<conf::Config>, AuthHmacBlocks),
    /// A table, from JSON or rule lines.
    Table(Table),
}

impl From<Content> for Table {
    fn from(content: Content) -> Self {
        match content {
            Content::Config(config, _) => desired::with_all_alive(&config),
            Content::Table(table) => table,
        }
    }
}

/// The input file of a subcommand, given as a positional argument or with `--config`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct FileArg {
    /// keepalived.conf, the JSON of 'list --json', or rule lines; - is standard input [default: /etc/keepalived/keepalived.conf]
    #[arg(value_hint = clap::ValueHint::FilePath)]
    file: Option<String>,
    /// Alternative to the FILE argument
    #[arg(long, short = 'f', value_name = "FILE", conflicts_with = "file", value_hint = clap::ValueHint::FilePath)]
    config: Option<String>,
}

impl FileArg {
    /// Returns the file name, or the default configuration path if none was given.
    pub(crate) fn name(&self) -> &str {
        self.file.as_ref().or(self.config.as_ref()).map_or(conf_file::DEFAULT_PATH, String::as_str)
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

/// Reads the table from a file and prints warnings to standard error. Errors in unrelated blocks, such as VRRP, are
/// ignored.
///
/// # Errors
/// Fails if the file cannot be read or its table has errors, and lists them all. With --prune, also fails if any part
/// was skipped or the table is empty.
pub(crate) fn table(file: &str, prune_args: PruneArgs) -> Result<Table, Failure> {
    let strictness = if prune_args.prune { Strictness::Prune } else { Strictness::Table };
    let table = Table::from(content(file, strictness)?);
    if prune_args.prune && !prune_args.allow_empty && table.services.is_empty() {
        return Err(Failure::Usage(format!("{}: {}", name(file), prune_safety::EMPTY_TABLE_ERROR)));
    }
    Ok(table)
}

/// Reads the table from a file like [`table`], without the checks for --prune.
pub(crate) fn table_of(file: &str) -> Result<Table, Failure> {
    content(file, Strictness::Table).map(Table::from)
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
    /// Errors that affect the table, and any skipped part.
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
    match detect_format(&text) {
        InputFormat::Keepalived => {
            let conf::Parsed { config, auth_hmac, mut findings, .. } =
                conf::parse_with_auth(name, &bytes, &mut Disk::default(), &env());
            if config.outline.known == 0 {
                return Err(Failure::Usage(prune_safety::unrecognized_format(name, &text, &findings)));
            }
            if strictness == Strictness::Prune {
                prune_safety::skipped_is_error(&mut findings, &config.outline);
            }
            if strictness != Strictness::All {
                findings.retain(|d| d.concerns(Tool::Ipvsctl));
            }
            report(&findings, |d| strictness.stops(d))?;
            Ok(Content::Config(Box::new(config), auth_hmac))
        }
        InputFormat::Json => match json::read(&text) {
            Ok((document, table)) => {
                warn_ignored(name, &document.dropped(&text));
                Ok(Content::Table(table))
            }
            Err(e) => Err(Failure::Usage(format!("{name}:{}:{}: {}", e.line, e.column, e.text))),
        },
        InputFormat::Rules => {
            let (mut wrong, mut dropped) = (Vec::new(), Vec::new());
            let table = rules::table(&text, &System, |line, _, found| match found {
                Ok((_, all)) => dropped.extend(all.into_iter().map(|d| (line, d))),
                Err((_, why)) => wrong.push(format!("{name}:{line}: {why}")),
            });
            if !wrong.is_empty() {
                return Err(Failure::Usage(wrong.join("\nipvsctl: ")));
            }
            warn_ignored(name, &dropped);
            Ok(Content::Table(table))
        }
    }
}

/// Prints a warning for each ignored setting, with its line number.
fn warn_ignored(name: &str, dropped: &[(usize, IgnoredOption)]) {
    for (line, what) in dropped {
        print_error("ipvsctl", format!("{name}:{line}: {what}"));
    }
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

#[cfg(test)]
mod tests;

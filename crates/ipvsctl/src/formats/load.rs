//! Reads an input file in any of the formats, and reports its errors and warnings.

use std::io::Read;
use std::path::Path;

use lvs_core::conf::schema::Tool;
use lvs_core::conf::{self, Diag, MAX_FILE_BYTES, Severity};
use lvs_core::desired;
use lvs_core::ipvs::table::Table;
use lvs_core::runtime::config as conf_file;
use lvs_core::runtime::config::{DEFAULT_PATH, Disk, env};
use lvs_core::shell;
use lvs_core::sys::process::deployment::Deployment;
use lvs_core::sys::resolver::Lookups;
use lvs_core::table_file::{InputFormat, TableFile, detect_format};
use lvs_core::text::lossy;
use lvs_protocol::config_source::rules_without_keepalived_conf;

use super::{PruneArgs, prune_safety, unrecognized_format};
use crate::error::Failure;
use crate::formats::input_limits::{InputError, standard_input};
use crate::output::print_error;

/// The number of bytes read to detect the format of a large file.
const SNIFF_BYTES: u64 = 64 * 1024;

/// The parsed contents of an input file.
pub(crate) enum Content {
    /// A keepalived.conf, which also has settings that are not part of the table.
    Config(Box<conf::Config>),
    /// A table, from JSON or rule lines.
    Table(TableFile, InputFormat),
}

impl From<Content> for TableFile {
    fn from(content: Content) -> Self {
        match content {
            Content::Config(config) => {
                let mut file = Self::default();
                file.table = desired::with_all_alive(&config);
                file.timeouts = config.global.timeouts.map(|timeouts| timeouts.value);
                file
            }
            Content::Table(file, _) => file,
        }
    }
}

/// Reads the table and the format of a file, and prints warnings to standard error. Errors in unrelated blocks, such as VRRP, are
/// ignored.
///
/// # Errors
/// Fails if the file cannot be read or its table has errors, and lists them all. With --prune, also fails if any part
/// was skipped or the table is empty.
pub(crate) fn table(file: &str, prune_args: PruneArgs) -> Result<(TableFile, InputFormat), Failure> {
    let strictness = if prune_args.prune { Strictness::Prune } else { Strictness::Table };
    let content = content(file, strictness)?;
    let format = match content {
        Content::Config(_) => InputFormat::Keepalived,
        Content::Table(_, format) => format,
    };
    let read = TableFile::from(content);
    if prune_args.prune && !prune_args.allow_empty && read.table.services.is_empty() {
        return Err(Failure::Usage(format!("{}: {}", name(file), prune_safety::EMPTY_TABLE_ERROR)));
    }
    Ok((read, format))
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
    let bytes =
        bytes(file).map_err(|why| Failure::Usage(format!("{name}: {why}{}", other_file_hint(file))))?;
    let text = lossy(&bytes);
    let format = detect_format(&text);
    if format != InputFormat::Keepalived {
        return Ok(Content::Table(table_file(name, &text)?, format));
    }
    let compatibility = Deployment::detect().compatibility();
    let (config, mut findings) =
        conf::parse(name, &bytes, &mut Disk::default(), &conf::Env { compatibility, ..env() });
    if config.outline.known == 0 {
        return Err(Failure::Usage(unrecognized_format(name, &text, &findings)));
    }
    if strictness == Strictness::Prune {
        prune_safety::skipped_is_error(&mut findings, &config.outline);
    }
    if strictness != Strictness::All {
        findings.retain(|d| d.concerns(Tool::Ipvsctl));
    }
    report(&findings, |d| strictness.stops(d))?;
    Ok(Content::Config(Box::new(config)))
}

/// Returns a `help:` line if `file` is the missing default, and this host has a saved table instead.
fn other_file_hint(file: &str) -> String {
    match rules_without_keepalived_conf() {
        Some(rules) if file == DEFAULT_PATH => {
            format!("\nhelp: to use this host's saved table, add the argument {}", shell::path(rules))
        }
        _ => String::new(),
    }
}

/// Parses rule lines or JSON, and prints each warning as one line.
fn table_file(name: &str, text: &str) -> Result<TableFile, Failure> {
    let file = TableFile::parse(name, text, &Lookups::default());
    let mut errors = Vec::new();
    for finding in &file.findings {
        let (line, message) = (finding.line(), &finding.message);
        match (&finding.at, &finding.help) {
            (Some(at), _) if finding.code == "bad-json" => {
                errors.push(format!("{name}:{line}:{}: {message}", at.place.col));
            }
            (None, Some(help)) if finding.severity < Severity::Error => {
                print_error("ipvsctl", format!("{name}: {message}; {help}"));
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

#[cfg(test)]
mod tests;

//! `ipvsctl check FILE`: reports errors that prevent loading a table, and warns about likely failures in operation.
//!
//! [`run`] parses the file, queries this host's routes to the real servers, and passes both to lvs-core's `warnings`.

use lvs_core::conf::findings::report;
use lvs_core::conf::schema::Tool;
use lvs_core::conf::{self, Diag, Severity};
use lvs_core::runtime::cli::{ConfigId, ReportArgs};
use lvs_core::runtime::config::table_facts::{RecordingLoader, host};
use lvs_core::runtime::config::{env, validate_text};
use lvs_core::sys::output::print_findings;
use lvs_core::sys::process::deployment::Deployment;
use lvs_core::sys::resolver::Lookups;
use lvs_core::table_file::{InputFormat, detect_format, locate};
use lvs_core::table_findings::{Host, Located, warnings};
use lvs_protocol::config_source::no_director_hint;

use crate::error::Failure;
use crate::formats::{self, FileArg, unrecognized_format};
use crate::output::{print_error, written};

/// The options of `check`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    file: FileArg,
    #[command(flatten)]
    id: ConfigId,
    #[command(flatten)]
    report: ReportArgs,
    /// Skip the checks against this host's addresses, routes and timeouts
    #[arg(long)]
    no_host: bool,
}

/// Prints the findings. Returns 2 for errors or an unreadable file, 1 for warnings with --strict, and otherwise 0.
pub(crate) fn run(args: &Args) -> Result<u8, Failure> {
    args.id.apply();
    let file = args.file.name();
    let name = formats::name(file);
    if let Some(text) = args.file.unused_stdin_hint() {
        print_error("ipvsctl", format_args!("warning: this checks {name}: {text}"));
    }
    let (format, accepted) = (args.report.format(), args.report.accepted_if_strict());
    let report = match formats::bytes(file) {
        Ok(bytes) if accepted.is_some() && is_blank(&bytes) => {
            let why = "the file is empty; check that it is the right one and not truncated".to_owned();
            report::run(name, Err(why), format, accepted.is_some())
        }
        Ok(bytes) => {
            let located = read(name, bytes, args.no_host);
            let host = if args.no_host { Host::default() } else { host(&located) };
            let findings = warnings(&located, &host);
            let strict = accepted.is_some_and(|codes| report::has_unaccepted_warning(&findings, codes));
            report::report(Some(Tool::Ipvsctl), name, &findings, &located.contents, format, strict)
        }
        Err(error) => report::run(name, Err(error.to_string()), format, accepted.is_some()),
    };

    written(print_findings(&report.text))?;
    if let (report::Format::Text, Some(hint)) = (format, no_director_hint(file)) {
        print_error("ipvsctl", hint);
    }
    Ok(report.status)
}

/// Returns true if a file has only comments and blank lines, which is a valid empty list of rules.
fn is_blank(bytes: &[u8]) -> bool {
    let text = String::from_utf8_lossy(bytes);
    text.lines().map(str::trim_start).all(|line| line.is_empty() || line.starts_with(['#', '!']))
}

fn read(name: &str, bytes: Vec<u8>, no_host: bool) -> Located {
    let text = String::from_utf8_lossy(&bytes);
    if detect_format(&text) != InputFormat::Keepalived {
        return locate(name, &text, &Lookups::default());
    }
    let mut loader = RecordingLoader::default();
    let (config, mut findings) = if no_host {
        conf::parse(name, &bytes, &mut loader, &env())
    } else {
        validate_text(Deployment::detect().compatibility(), name, &bytes, &mut loader)
    };
    if config.outline.known == 0 {
        let message = unrecognized_format(name, &text, &findings);
        let findings = vec![Diag::new(Severity::Error, "not-understood", None, message)];
        return Located { findings, ..Located::default() };
    }
    // The other tools report the problems in their own blocks.
    findings.retain(|d| d.concerns(Tool::Ipvsctl));
    drop(text);
    loader.texts.insert(name.to_owned(), bytes);
    Located::of_config(&config, findings, loader.texts)
}

#[cfg(test)]
mod tests;

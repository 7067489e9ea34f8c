//! Runs the `check` subcommand: validates a configuration, prints the findings and returns the exit status.

use super::validate_on_host::{load_and_validate, load_and_validate_as, validate_with_table};
use crate::compatibility::Compatibility;
use crate::conf::RegexValidator;
use crate::conf::findings::report::{self, Format, Report};
use crate::conf::schema::Tool;
use crate::sys::output::{Results, print_findings};

/// Loads and validates a configuration, and returns the report of the `check` subcommand.
pub fn check(path: &str, format: Format, strict: bool) -> Report {
    report::run(path, load_and_validate(path, None), format, strict)
}

/// Runs [`check`], prints the report and returns the exit status. A closed standard output is not an error.
pub fn run_check(path: &str, format: Format, strict: bool) -> u8 {
    run_check_with_regex(path, format, strict, None)
}

/// Like [`run_check`], and validates each `regex` value with the given function.
pub fn run_check_with_regex(path: &str, format: Format, strict: bool, regex: Option<RegexValidator>) -> u8 {
    run_check_for(None, path, format, strict, regex)
}

/// Like [`run_check_with_regex`], for the command that will apply the configuration; see [`report::run_for`].
pub fn run_check_for(
    tool: Option<Tool>,
    path: &str,
    format: Format,
    strict: bool,
    regex: Option<RegexValidator>,
) -> u8 {
    run_check_accepting(Compatibility::Native, tool, path, format, strict.then_some(&[]), regex)
}

/// Like [`run_check_for`]. With `strict`, warnings fail the check unless their code is in the list.
pub(crate) fn run_check_accepting(
    compatibility: Compatibility,
    tool: Option<Tool>,
    path: &str,
    format: Format,
    strict: Option<&[String]>,
    regex: Option<RegexValidator>,
) -> u8 {
    // A check for all commands also covers the IPVS table.
    let read = if tool == Some(report::ALL) {
        validate_with_table(compatibility, path, regex).map_err(String::from)
    } else {
        load_and_validate_as(compatibility, path, regex)
    };
    let findings = read.as_ref().map_or(&[][..], |(_, findings)| findings);
    let strict = strict.is_some_and(|accepted| report::has_unaccepted_warning(findings, accepted));
    let report = report::run_for(tool, path, read, format, strict);
    Results::attempt(|| print_findings(&report.text));
    report.status
}

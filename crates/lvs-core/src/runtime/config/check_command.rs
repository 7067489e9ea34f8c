//! Runs the `check` subcommand: validates a configuration, prints the findings and returns the exit status.

use super::validate_on_host::{load_and_validate, validate_with_table};
use crate::compatibility::Compatibility;
use crate::conf::RegexValidator;
use crate::conf::findings::report::{self, Format};
use crate::conf::schema::Tool;
use crate::sys::output::{Results, print_findings};

/// Validates a configuration for the command `tool`, prints the report and returns the exit status. With `strict`, warnings
/// fail the check unless their code is in the list.
pub(crate) fn run_check(
    compatibility: Compatibility,
    tool: Tool,
    path: &str,
    format: Format,
    strict: Option<&[String]>,
    regex: Option<RegexValidator>,
) -> u8 {
    // A check for all commands also covers the IPVS table.
    let read = if tool == report::ALL {
        validate_with_table(compatibility, path, regex).map_err(String::from)
    } else {
        load_and_validate(compatibility, path, regex)
    };
    let findings = read.as_ref().map_or(&[][..], |(_, findings)| findings);
    let strict = strict.is_some_and(|accepted| report::has_unaccepted_warning(findings, accepted));
    let report = report::run_for(Some(tool), path, read, format, strict);
    Results::attempt(|| print_findings(&report.text));
    report.status
}

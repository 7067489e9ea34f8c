//! `keepalived --config-test`: validates the configuration and exits with keepalived's status.

use std::io::{self, Write};
use std::path::Path;
use std::process::Command;

use lvs_core::compatibility::Compatibility;
use lvs_core::conf::findings::report::{self, Format};
use lvs_core::conf::model::CheckKind;
use lvs_core::conf::schema::Tool;
use lvs_core::conf::{Config, Diag, Severity};
use lvs_core::runtime::config;
use lvs_core::runtime::scripts::accounts::Accounts;
use lvs_core::runtime::scripts::job::{ScriptError, ScriptPolicy};
use lvs_core::runtime::scripts::security::ProgramError;
use lvs_core::sys::file::Open;
use lvs_core::sys::output::stderr;
use lvs_core::sys::process::sibling;

use super::options::Options;

/// keepalived's exit status for an invalid configuration.
const EXIT_INVALID_CONFIG: u8 = 5;

/// The warnings that always fail keepalived's own test. Other warnings must not block the rollout of a configuration.
const FATAL_WARNINGS: [&str; 8] = [
    "bad-number",
    "long-password",
    "mixed-families",
    "odd-character",
    "out-of-range",
    "unknown-keyword",
    "unknown-name",
    "unknown-option",
];

/// Identifies the `missing-value` warnings that keepalived's test accepts.
const TOLERATED_OMISSIONS: [&str; 3] = ["without a valid auth_type", "has no FIFO", "is empty; the line"];

/// The prefixes of the keywords whose value keepalived's test does not require. Their warnings are only printed.
const OPTIONAL_VALUES: [&str; 4] = ["net_namespace_ipvs", "param_match", "regex", "smtp_helo_name"];

/// The notes about lines that are ignored, or that keepalived or an earlier release reads differently. Like any warning, they
/// make the test print its findings.
const REPORTED_NOTES: [&str; 5] =
    ["group-of-one", "ignored-keyword", "old-keyword", "provisional-check", "weight-counts"];

/// Validates the configuration and returns the exit status. Findings go to `log`, or else to standard error.
pub(super) fn run(options: &Options, log: Option<&Path>) -> io::Result<u8> {
    let name = options.file.to_string_lossy();
    let read = config::load_and_validate(Compatibility::Keepalived, &name, None);
    let (config, findings) =
        read.as_ref().map_or((None, &[][..]), |(config, all)| (Some(config), all.as_slice()));
    let script_error = config.filter(|config| is_testable(config)).and_then(fatal_script_error);
    let is_bad = script_error.is_some()
        || config.is_none_or(|config| is_testable(config) && findings.iter().any(|d| is_fatal(d, config)));
    let has_errors = findings.iter().any(|d| d.severity == Severity::Error);
    let has_services = config.is_some_and(|config| is_testable(config) && !config.virtual_servers.is_empty());
    let is_notable = |d: &Diag| d.severity >= Severity::Warning || REPORTED_NOTES.contains(&d.code);
    let is_reported = is_bad || findings.iter().any(is_notable);
    let mut text =
        if is_reported { report::run(&name, read, Format::Text, true).text } else { String::new() };
    if let Some(error) = script_error {
        text += &format!("{name} is refused, because a script would not run: {error}\n");
    }
    let mut status = if is_bad { EXIT_INVALID_CONFIG } else { 0 };
    if !is_bad && !has_errors && has_services {
        // Only tcpcheck can validate the regular expressions of HTTP_GET.
        let id = options.config_id.iter().flat_map(|id| ["--config-id", id]);
        let checked =
            Command::new(sibling::program("tcpcheck")).arg("check").args(id).arg(&options.file).output()?;
        if checked.status.code() == Some(2) {
            (text, status) = (String::from_utf8_lossy(&checked.stdout).into_owned(), EXIT_INVALID_CONFIG);
        }
    }
    log.map_or_else(
        || stderr().write_all(text.as_bytes()),
        |log| Open::write().create(0o644).truncate().allow_streams().open(log)?.write_all(text.as_bytes()),
    )?;
    Ok(status)
}

/// Returns false if the configuration's network namespace does not exist yet. keepalived then accepts anything.
fn is_testable(config: &Config) -> bool {
    config
        .global
        .net_namespace
        .as_ref()
        .is_none_or(|name| Path::new("/run/netns").join(name.as_str()).exists())
}

/// Returns true if keepalived's test fails for the cause of this finding (measured). Deployment tools run the test
/// before they have installed the scripts and included files.
fn is_fatal(finding: &Diag, config: &Config) -> bool {
    match finding.code {
        "nothing-here" => false,
        "include-missing" => finding.stops(Tool::Vrrpd, true),
        // The interfaces of another namespace are not known here.
        "no-interface" => !*config.global.dynamic_interfaces && config.global.net_namespace.is_none(),
        _ if finding.severity == Severity::Error => true,
        "missing-value" if OPTIONAL_VALUES.iter().any(|keyword| finding.message.starts_with(keyword)) => {
            false
        }
        "missing-value" => !TOLERATED_OMISSIONS.iter().any(|text| finding.message.contains(text)),
        // A template has quoted an empty variable.
        "bad-address" | "bad-choice" => finding.at.as_ref().is_some_and(|at| at.text.contains("\"\"")),
        code => FATAL_WARNINGS.contains(&code),
    }
}

/// Returns why the daemons would disable a check, or that the default user of scripts does not exist. As in keepalived, the
/// program of a `MISC_CHECK` may be installed later.
fn fatal_script_error(config: &Config) -> Option<ScriptError> {
    let policy = ScriptPolicy::new(&config.global).with_compatibility(Compatibility::Keepalived);
    let mut accounts = Accounts::default();
    let mut rejection = |command| policy.prepare(command, &mut accounts).err();
    if let Some(error) = config.tracked_scripts().find_map(|script| rejection(&script.command)) {
        return Some(error);
    }
    for check in config.virtual_servers.iter().flat_map(|vs| &vs.real_servers).flat_map(|rs| &rs.checks) {
        let CheckKind::Misc(misc) = &check.kind else { continue };
        match rejection(&misc.command) {
            None | Some(ScriptError::Program(ProgramError::NotFound(_))) => {}
            Some(ScriptError::Program(ProgramError::Missing { error, .. }))
                if error.kind() == io::ErrorKind::NotFound => {}
            error => return error,
        }
    }
    let mut others =
        config.notifiers().chain(&config.global.startup_script).chain(&config.global.shutdown_script);
    let of_default_user = others.find(|command| command.user.is_none())?;
    rejection(of_default_user).filter(|error| !matches!(error, ScriptError::Program(_)))
}

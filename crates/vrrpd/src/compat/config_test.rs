//! `keepalived --config-test`: validates the configuration and exits with keepalived's status.

use std::io::{self, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

use lvs_core::compatibility::Compatibility;
use lvs_core::conf::findings::report::{self, Format};
use lvs_core::conf::model::{self, CheckKind};
use lvs_core::conf::schema::Tool;
use lvs_core::conf::{Config, Diag, Severity};
use lvs_core::runtime::config;
use lvs_core::runtime::scripts::job;
use lvs_core::sys::file::Open;
use lvs_core::sys::output::stderr;

use super::options::Options;
use super::supervised::program;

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

/// Validates the configuration and returns the exit status. Findings go to `log`, or else to standard error.
pub(super) fn run(options: &Options, log: Option<&Path>) -> io::Result<u8> {
    let name = options.file.to_string_lossy();
    let read = config::load_and_validate_as(Compatibility::Keepalived, &name, None);
    let (config, findings) =
        read.as_ref().map_or((None, &[][..]), |(config, all)| (Some(config), all.as_slice()));
    let is_bad =
        config.is_none_or(|config| is_testable(config) && findings.iter().any(|d| is_fatal(d, config)));
    let has_errors = findings.iter().any(|d| d.severity == Severity::Error);
    let has_services = config.is_some_and(|config| is_testable(config) && !config.virtual_servers.is_empty());
    let is_notable = |d: &Diag| {
        FATAL_WARNINGS.contains(&d.code)
            || matches!(d.code, "no-program" | "no-interface" | "include-missing")
    };
    let is_reported = is_bad || has_errors || findings.iter().any(is_notable);
    let mut text =
        if is_reported { report::run(&name, read, Format::Text, true).text } else { String::new() };
    let mut status = if is_bad { EXIT_INVALID_CONFIG } else { 0 };
    if !is_bad && !has_errors && has_services {
        // Only tcpcheck can validate the regular expressions of HTTP_GET.
        let id = options.config_id.iter().flat_map(|id| ["--config-id", id]);
        let checked = Command::new(program("tcpcheck")).arg("check").args(id).arg(&options.file).output()?;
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
        "no-program" => is_fatal_script(finding, config),
        code => finding.severity == Severity::Error || FATAL_WARNINGS.contains(&code),
    }
}

/// Returns true for a tracked script that is missing or behind a private directory, and for a tracked script or `MISC_CHECK`
/// with an unknown user. Notify scripts are not tested.
fn is_fatal_script(finding: &Diag, config: &Config) -> bool {
    let place = finding.at.as_ref().map(|at| at.place);
    if let Some(script) = config.scripts.iter().find(|script| Some(script.command.argv.place) == place) {
        let is_reachable = |program: &String| {
            let is_public =
                |directory: &Path| directory.metadata().is_ok_and(|d| d.permissions().mode() & 0o001 != 0);
            Path::new(program).exists() && Path::new(program).ancestors().skip(1).all(is_public)
        };
        return !script.command.argv.first().is_some_and(is_reachable) || has_unknown_user(&script.command);
    }
    let mut checks = config.virtual_servers.iter().flat_map(|vs| &vs.real_servers).flat_map(|rs| &rs.checks);
    checks.any(|check| {
        let CheckKind::Misc(misc) = &check.kind else { return false };
        Some(misc.command.argv.place) == place && has_unknown_user(&misc.command)
    })
}

fn has_unknown_user(command: &model::Command) -> bool {
    command.user.as_ref().is_some_and(|user| job::owner(Some(user), None).is_err())
}

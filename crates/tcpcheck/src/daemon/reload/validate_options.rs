//! Validates the daemon's options against the files that they name, for `tcpcheck check` and for a reload.

use std::io::ErrorKind;
use std::path::Path;

use lvs_core::conf::schema::Tool;
use lvs_core::conf::{Config, Diag, Parsed};
use lvs_core::runtime::config::{self, table_facts};
use lvs_core::sys::file;
use lvs_core::table_findings::{self, Located};
use lvs_protocol::options_file::{Daemon, DaemonOptions, Problem};

use crate::config::check_options::UNUSED_OPTION;
use crate::daemon::args::WatchArgs;
use crate::drain::drain_file::DrainFile;
use crate::rules::{self, HostServices};

impl DaemonOptions for WatchArgs {
    const DAEMON: Daemon = Daemon::Tcpcheck;
    const SHOWN_IN_PLAN: &[&str] = &["check", "check-host", "check-status", "interval", "timeout", "retries"];

    fn problems(&self) -> Vec<Problem> {
        let args = &self.clone().with_implied();
        let mut problems = Vec::from_iter(
            args.conflict().map(|conflict| Problem::invalid(&conflict.word, conflict.message)),
        );
        match read_services(args) {
            Ok(services) => {
                problems.extend(self.checks.problems(services.as_ref()));
                for unused in services.iter().flat_map(|services| self.unused_settings(services)) {
                    problems.push(Problem::warning(UNUSED_OPTION, &unused.check, &unused));
                }
                problems
                    .extend(services.into_iter().flat_map(|services| ineffective_options(self, services)));
            }
            Err(problem) => {
                problems.push(problem);
                problems.extend(self.checks.problems(None));
            }
        }
        if let Some(path) = self.drain_file.as_deref().filter(|path| !is_forbidden(path)) {
            problems.extend(DrainFile::read(path).err().map(|e| Problem::unavailable("--drain-file", e)));
        }
        problems
    }

    fn validate_table(&self, path: &str) -> Option<(Config, Vec<Diag>)> {
        let texts = [(path.to_owned(), file::read(path).ok()?)].into();
        let parsed = config::load(self.compatibility(), path, Tool::Tcpcheck, None).ok();
        let mut parsed = parsed.filter(|parsed| parsed.is_table)?;
        // The warnings that the options add are among their own problems.
        let mut findings = parsed.findings.clone();
        self.checks.apply(&mut parsed).ok()?;
        findings.retain(|finding| parsed.findings.contains(finding));
        let located = Located::of_config(&parsed.config, findings, texts);
        Some((parsed.config, table_findings::warnings(&located, &table_facts::host(&located))))
    }

    fn can_reload(&self, option: &str, _: &Self) -> bool {
        matches!(
            option,
            "check"
                | "check-host"
                | "check-status"
                | "interval"
                | "timeout"
                | "retries"
                | "fail-open"
                | "reset-after"
                | "share-drains"
                | "no-share-drains"
                | "suspect-after"
        )
    }
}

fn ineffective_options(args: &WatchArgs, mut services: Parsed) -> Vec<Problem> {
    if args.checks.apply(&mut services).is_err() {
        return Vec::new();
    }
    let found = args.ineffective_options(&services.config).into_iter();
    found.map(|(option, message)| Problem::warning("option-without-effect", option, message)).collect()
}

/// Returns the services that a start would check, or `None` if this user cannot find out.
fn read_services(args: &WatchArgs) -> Result<Option<Parsed>, Problem> {
    let Some(settings) = args.rules_settings() else {
        if let Some(problem) = Problem::missing_config(args.config.as_ref(), "--rules") {
            return Err(problem);
        }
        return Ok(config::load(args.compatibility(), &args.config, Tool::Tcpcheck, None).ok());
    };
    if is_forbidden(settings.file.as_ref()) {
        return Ok(None);
    }
    // A restart could continue with the running table, but a boot needs the file.
    rules::read_file(&settings.file).map_err(|e| Problem::unavailable(&settings.file, e))?;
    Ok(rules::preview(&settings, &HostServices::default()).ok().map(|preview| preview.parsed))
}

/// Returns true if this user may not read a file, which says nothing about the daemon.
fn is_forbidden(path: &Path) -> bool {
    file::open(path).is_err_and(|e| e.kind() == ErrorKind::PermissionDenied)
}

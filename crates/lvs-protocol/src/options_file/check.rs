//! The `check` subcommand of both daemons, which validates their configuration and their options.

use std::path::{self, Path};

use clap::parser::ValueSource;
use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches};
use lvs_core::conf::findings::report::{Format, has_unaccepted_warning, report, run_for};
use lvs_core::conf::schema::Tool;
use lvs_core::conf::{Diag, RegexValidator, Severity};
use lvs_core::runtime::cli::{BraceTolerance, CheckArgs, ConfigId, ReportArgs};
use lvs_core::runtime::config::{DEFAULT_PATH, set_config_id};
use lvs_core::sys::file;
use lvs_core::sys::output::{Results, print_error};

use super::ignored_text::ignored_text;
use super::next_start::{
    UnknownOptions, arguments, default_config, next_options, uses_options, vrrpd_options_with_default_config,
};
use super::private_includes::validate_readable_part;
use super::validate::{Accepted, DaemonOptions, Problem};
use crate::candidates::{self, MAX_OPTIONS_BYTES};
use crate::config_source::no_director_hint;
use crate::daemon_units::arguments::COMMON_VARIABLE;
use crate::daemon_units::unit::{self, Daemon, ENVIRONMENT_FILES, PATH};
use crate::daemon_units::variable::{Variable, value, value_in, words_in};

/// The arguments of `check`. They extend [`CheckArgs`], whose fields are private.
#[derive(Clone, Debug)]
pub struct CheckCommand {
    config: CheckArgs,
    id: ConfigId,
    report: ReportArgs,
    /// The file that the user has named.
    file: Option<String>,
    only_options: bool,
    wants_plan: bool,
    /// The directory with the files that the plan is about, unless those are the installed ones.
    candidates: Option<String>,
}

impl Args for CheckCommand {
    fn augment_args(command: Command) -> Command {
        let options = Arg::new("options").long("options").action(ArgAction::SetTrue);
        let plan = Arg::new("plan")
            .long("plan")
            .value_name("DIRECTORY")
            .num_args(0..=1)
            .exclusive(true)
            .hide_short_help(true);
        CheckArgs::augment_args(command)
            .mut_arg("file", |file| {
                file.help("A configuration or an options file [default: those of this host]")
            })
            .mut_arg("config", |config| config.hide_default_value(true))
            .arg(options.help(format!("Validate only the daemon's options, by default those in {PATH}")))
            .arg(plan.help("Compare this host's files, or their copies, with the running daemon; print JSON for lvs-apply"))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for CheckCommand {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let typed = ["file", "config"]
            .into_iter()
            .find(|id| matches.value_source(id) == Some(ValueSource::CommandLine));
        Ok(Self {
            config: CheckArgs::from_arg_matches(matches)?,
            id: ConfigId::from_arg_matches(matches)?,
            report: ReportArgs::from_arg_matches(matches)?,
            file: typed.and_then(|id| matches.get_one::<String>(id)).cloned(),
            only_options: matches.get_flag("options"),
            wants_plan: matches.contains_id("plan"),
            candidates: matches.get_one::<String>("plan").cloned(),
        })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl CheckCommand {
    /// Returns true for `--plan`, which each daemon implements itself.
    pub fn wants_plan(&self) -> bool {
        self.wants_plan
    }

    /// Makes this process read the copies that `--plan` names, if it names any, in place of the installed files.
    pub fn substitute_candidates(&self) {
        if let Some(directory) = &self.candidates {
            // The plan enters the daemon's working directory.
            candidates::read_from(&path::absolute(directory).unwrap_or_else(|_| directory.into()));
        }
    }

    /// Prints the findings for the daemon whose options are `T`, and returns the exit status.
    pub fn run<T: DaemonOptions>(&self, regex: Option<RegexValidator>) -> u8 {
        match &self.file {
            Some(path) if self.only_options || is_options_file(path) => self.check_file::<T>(path),
            None if self.only_options => match read_host(T::DAEMON) {
                Ok((words, variable)) => self.check_options::<T>(&words, &variable),
                Err(_) => 0,
            },
            None if uses_options(T::DAEMON) => {
                self.check_host::<T>(regex).max(self.check_instances(T::DAEMON))
            }
            None => {
                let notes = ignored_text(T::DAEMON);
                if !notes.is_empty() {
                    self.print(PATH, &notes, "");
                }

                let status = self.config.run(T::DAEMON.tool(), regex);
                if let (Format::Text, Some(hint)) =
                    (self.report.format(), no_director_hint(default_config(T::DAEMON)))
                {
                    print_error(T::DAEMON.name(), hint);
                }
                status
            }
            Some(_) => self.config.run(T::DAEMON.tool(), regex),
        }
    }

    /// Validates the options for the next start, and then the configuration.
    fn check_host<T: DaemonOptions>(&self, regex: Option<RegexValidator>) -> u8 {
        let (tool, path) = (T::DAEMON.tool(), default_config(T::DAEMON));
        let (words, variable) = match read_host(T::DAEMON) {
            Ok(options) => options,
            // Such a vrrpd has no configuration file.
            Err(UnknownOptions::StartedByShell { command_line, .. })
                if value_in(&command_line, "--vip").is_some() =>
            {
                return 0;
            }
            Err(_) => return self.config.run(tool, regex),
        };
        let status = self.check_options::<T>(&words, &variable);
        // If the options need the configuration, its absence has just been reported.
        if matches!(Path::new(path).try_exists(), Ok(false)) {
            return status;
        }
        let table =
            Accepted::<T>::parse(&words).ok().and_then(|accepted| accepted.options.validate_table(path));
        let Some((config, findings)) = table else { return status.max(self.config.run(tool, regex)) };
        let is_strict = self.is_strict(&findings);
        let report = run_for(Some(tool), path, Ok((config, findings)), self.report.format(), is_strict);
        Results::print(&report.text);
        status.max(report.status)
    }

    /// Reports the errors of vrrpd's keepalived.conf beside `--rules`. Scripts rely on `tcpcheck check` to cover VRRP too.
    fn check_instances(&self, daemon: Daemon) -> u8 {
        if daemon != Daemon::Tcpcheck || value(daemon, "--rules").is_none() {
            return 0;
        }
        let Some(words) = vrrpd_options_with_default_config() else { return 0 };
        self.id.apply();
        set_config_id(value_in(&words, "--config-id").or(value_in(&words, "-i")).map(str::to_owned));
        let Ok((config, mut findings)) = validate_readable_part(DEFAULT_PATH) else { return 0 };
        if words.iter().any(|word| word == BraceTolerance::FLAG) {
            BraceTolerance::enabled().apply(&config, &mut findings);
        }
        findings.retain(|finding| finding.stops(Tool::Vrrpd, false));
        if findings.is_empty() { 0 } else { self.print(DEFAULT_PATH, &findings, "") }
    }

    /// Validates a file that may be meant for another host, or be installed before the files that it names.
    fn check_file<T: DaemonOptions>(&self, path: &str) -> u8 {
        let text = match file::read_input(path, MAX_OPTIONS_BYTES) {
            Ok(bytes) => String::from_utf8_lossy(&bytes).into_owned(),
            Err(e) => {
                return self.print(
                    path,
                    &[Diag::new(Severity::Error, "unreadable", None, format!("{path}: {e}"))],
                    "",
                );
            }
        };
        let [common, own] =
            [COMMON_VARIABLE, T::DAEMON.variable()].map(|name| Variable::parse(name, path, text.clone()));
        let mut findings = own.ignored_text();
        if !own.is_mentioned() {
            return self.print(path, &findings, &format!("{} is not set", own.name));
        }
        let with_unit = |unit: &str| arguments(T::DAEMON, unit, [&common, &own]);
        let words = with_unit(&unit::read_unit(T::DAEMON)).or_else(|| with_unit("")).unwrap_or_default();
        let problems = problems::<T>(&words, value_in(&words_in(&text, Daemon::Tcpcheck), "--rules"));
        findings.extend(own.findings(&problems, Severity::Warning));
        self.print(path, &findings, own.name)
    }

    /// Validates this host's options. Ignored text comes first, because it may be the cause of an error.
    fn check_options<T: DaemonOptions>(&self, words: &[String], variable: &Variable) -> u8 {
        let problems = problems::<T>(words, value(Daemon::Tcpcheck, "--rules").as_deref());
        let mut findings = ignored_text(T::DAEMON);
        findings.extend(variable.findings(&problems, Severity::Error));
        self.print(&variable.file, &findings, variable.name)
    }

    fn is_strict(&self, findings: &[Diag]) -> bool {
        self.report.accepted_if_strict().is_some_and(|accepted| has_unaccepted_warning(findings, accepted))
    }

    fn print(&self, path: &str, findings: &[Diag], contents: &str) -> u8 {
        let report = report(None, path, findings, contents, self.report.format(), self.is_strict(findings));
        Results::print(&report.text);
        report.status
    }
}

fn problems<T: DaemonOptions>(words: &[String], rules: Option<&str>) -> Vec<Problem> {
    match Accepted::<T>::parse(words) {
        Ok(Accepted { options, .. }) => [options.problems(), options.notes(words, rules)].concat(),
        Err(problem) => vec![problem],
    }
}

/// Returns the [`next_options`], or prints why they are unknown.
fn read_host(daemon: Daemon) -> Result<(Vec<String>, Variable), UnknownOptions> {
    let options = next_options(daemon);
    if let Err(why) = &options {
        print_error(daemon.name(), format_args!("the options are not validated: {why}"));
    }
    options
}

/// Recognizes an options file by its name or its contents. A pipe is left unopened, because it can be read only once.
fn is_options_file(path: &str) -> bool {
    if ENVIRONMENT_FILES.contains(&path) {
        return true;
    }
    Path::new(path).is_file()
        && file::read_input(path, MAX_OPTIONS_BYTES)
            .is_ok_and(|bytes| has_options(&String::from_utf8_lossy(&bytes)))
}

pub(super) fn has_options(text: &str) -> bool {
    let is_mentioned =
        |daemon: Daemon| Variable::parse(daemon.variable(), PATH, text.to_owned()).is_mentioned();
    is_mentioned(Daemon::Vrrpd) || is_mentioned(Daemon::Tcpcheck)
}

//! The `check` subcommand of both daemons, which validates their configuration and their options.

use std::path::Path;

use clap::parser::ValueSource;
use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches};
use lvs_core::compatibility::Compatibility;
use lvs_core::conf::findings::report::{has_unaccepted_warning, report};
use lvs_core::conf::{Diag, RegexValidator, Severity};
use lvs_core::runtime::cli::{CheckArgs, ReportArgs};
use lvs_core::sys::file;
use lvs_core::sys::output::{Results, print_error};
use lvs_core::sys::process::deployment::Deployment;

use super::unit::{self, Daemon, ENVIRONMENT_FILES, PATH};
use super::validate::{Accepted, DaemonOptions};
use super::variable::{Variable, is_mentioned, value};
use crate::config_source::default_file;

const MAX_FILE_BYTES: usize = 1 << 20;
/// The variable that both units pass before the daemon's own.
const COMMON_VARIABLE: &str = "OPTIONS";

/// The arguments of `check`. They extend [`CheckArgs`], whose fields are private.
#[derive(Clone, Debug)]
pub struct CheckCommand {
    config: CheckArgs,
    report: ReportArgs,
    /// The file that the user has named.
    file: Option<String>,
    only_options: bool,
}

impl Args for CheckCommand {
    fn augment_args(command: Command) -> Command {
        let options = Arg::new("options").long("options").action(ArgAction::SetTrue);
        CheckArgs::augment_args(command)
            .mut_arg("file", |file| {
                file.help("A configuration or an options file [default: those of this host]")
            })
            .arg(options.help(format!("Validate only the daemon's options, by default those in {PATH}")))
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
            report: ReportArgs::from_arg_matches(matches)?,
            file: typed.and_then(|id| matches.get_one::<String>(id)).cloned(),
            only_options: matches.get_flag("options"),
        })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl CheckCommand {
    /// Prints the findings for the daemon whose options are `T`, and returns the exit status.
    pub fn run<T: DaemonOptions>(&self, regex: Option<RegexValidator>) -> u8 {
        let check_config = || self.config.run(T::DAEMON.tool(), regex);
        match &self.file {
            Some(path) if self.only_options || is_options_file(path) => self.check_file::<T>(path),
            None if self.only_options => self.check_host::<T>().unwrap_or(0),
            None if is_mentioned(T::DAEMON)
                && Deployment::detect().compatibility() == Compatibility::Native =>
            {
                match self.check_host::<T>() {
                    // If the options need the configuration, its absence has just been reported.
                    Some(status) if is_missing(default_config(T::DAEMON)) => status,
                    status => check_config().max(status.unwrap_or(0)),
                }
            }
            _ => check_config(),
        }
    }

    /// Validates the options for the next start. Returns `None` if they are unknown.
    fn check_host<T: DaemonOptions>(&self) -> Option<u8> {
        let variables = Variable::read(COMMON_VARIABLE)
            .and_then(|common| Ok((common, Variable::read(T::DAEMON.variable())?)));
        let why = match variables {
            Ok((common, own)) => match arguments(T::DAEMON, &unit::read_unit(T::DAEMON), [&common, &own]) {
                Some(words) => return Some(self.validate::<T>(&words, &own, Severity::Error)),
                None => format!("the unit of {} is customized", T::DAEMON.name()),
            },
            Err(e) => e.to_string(),
        };
        print_error(T::DAEMON.name(), format_args!("the options are not validated: {why}"));
        None
    }

    /// Validates a file that may be meant for another host, or be installed before the files that it names.
    fn check_file<T: DaemonOptions>(&self, path: &str) -> u8 {
        let text = match file::read_input(path, MAX_FILE_BYTES) {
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
        if !own.is_mentioned() {
            return self.print(path, &[], &format!("{} is not set", own.name));
        }
        let with_unit = |unit: &str| arguments(T::DAEMON, unit, [&common, &own]);
        let words = with_unit(&unit::read_unit(T::DAEMON)).or_else(|| with_unit("")).unwrap_or_default();
        self.validate::<T>(&words, &own, Severity::Warning)
    }

    fn validate<T: DaemonOptions>(
        &self,
        words: &[String],
        variable: &Variable,
        if_unavailable: Severity,
    ) -> u8 {
        let problems = match Accepted::<T>::parse(words) {
            Ok(accepted) => accepted.options.problems(),
            Err(problem) => vec![problem],
        };
        self.print(&variable.file, &variable.findings(&problems, if_unavailable), variable.name)
    }

    fn print(&self, path: &str, findings: &[Diag], contents: &str) -> u8 {
        let accepted = self.report.accepted_if_strict();
        let is_strict = accepted.is_some_and(|accepted| has_unaccepted_warning(findings, accepted));
        let report = report(None, path, findings, contents, self.report.format(), is_strict);
        Results::print(&report.text);
        report.status
    }
}

/// Returns the options that `unit` passes to the daemon, unless they are unknown. The files override the unit's own variables.
pub(super) fn arguments(daemon: Daemon, unit: &str, variables: [&Variable; 2]) -> Option<Vec<String>> {
    let mut environment = unit::environment(daemon, unit)?;
    let mut words: Vec<String> = daemon.fixed_options().iter().map(ToString::to_string).collect();
    for variable in variables {
        let in_unit = environment.remove(variable.name).unwrap_or_default();
        words.extend(if variable.is_assigned() { variable.words() } else { in_unit });
    }
    Some(words)
}

/// Recognizes an options file by its name or its contents. A pipe is left unopened, because it can be read only once.
fn is_options_file(path: &str) -> bool {
    if ENVIRONMENT_FILES.contains(&path) {
        return true;
    }
    Path::new(path).is_file()
        && file::read_input(path, MAX_FILE_BYTES)
            .is_ok_and(|bytes| has_options(&String::from_utf8_lossy(&bytes)))
}

pub(super) fn has_options(text: &str) -> bool {
    let is_mentioned =
        |daemon: Daemon| Variable::parse(daemon.variable(), PATH, text.to_owned()).is_mentioned();
    is_mentioned(Daemon::Vrrpd) || is_mentioned(Daemon::Tcpcheck)
}

fn is_missing(path: &str) -> bool {
    matches!(Path::new(path).try_exists(), Ok(false))
}

/// Returns the configuration for a `check` without a file. Before the first start, only the options may name it.
pub fn default_config(daemon: Daemon) -> &'static str {
    if is_missing(default_file()) {
        for option in ["--rules", "--config", "-f"] {
            if let Some(path) = value(daemon, option) {
                // clap needs a default value that lives as long as the process.
                return path.leak();
            }
        }
    }
    default_file()
}

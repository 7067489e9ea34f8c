//! Decides what a reload does with options that have changed in the file.

use std::ffi::OsString;

use lvs_core::compatibility::Compatibility;
use lvs_core::conf::{Diag, Severity};
use lvs_core::sys::process::deployment::Deployment;
use serde::{Deserialize, Serialize};

use super::next_start::is_read_by_systemd;
use super::validate::{Accepted, DaemonOptions};
use crate::checksums::Checksum;
use crate::config_source::APPLY_COMMAND;
use crate::daemon_units::arguments::arguments;
use crate::daemon_units::unit::Daemon;
use crate::daemon_units::variable::{Variable, words};
use crate::tcpcheck::WARNING_PREFIX;

/// What a reload applies.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Scope {
    /// Only the configuration file. Scripts rely on such a reload to succeed, whatever the options file contains.
    #[default]
    Config,
    /// The options too, for `vrrpd reload --all`.
    All,
}

/// The options in the file are invalid.
#[derive(Debug, thiserror::Error)]
#[error("{}", .0.iter().map(Diag::to_string).collect::<Vec<_>>().join("\n"))]
pub struct InvalidOptions(pub(super) Vec<Diag>);

/// The options of a daemon that was started from the file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunningOptions {
    /// The options that precede those of the file.
    leading: Vec<String>,
    pub(super) from_file: Vec<String>,
    /// The checksum of the latest options that a reload could not apply without a restart.
    needing_restart: Option<String>,
}

/// The running options beside valid new ones.
pub(super) struct Comparison<T> {
    old: T,
    pub new: T,
    /// The options that differ, and that a reload cannot change.
    pub needing_restart: Vec<String>,
    /// All options that differ.
    pub changed: Vec<ChangedOption>,
    pub findings: Vec<Diag>,
}

/// An option that has another value. That may be a secret.
#[derive(Debug)]
pub struct ChangedOption {
    /// Its long name.
    pub name: String,
    /// The running values. A flag has `true` or `false`.
    pub old: Vec<String>,
    /// The values in the file.
    pub new: Vec<String>,
}

/// The result of reading the options again.
#[derive(Debug)]
pub struct Reloaded<T> {
    /// The options to run with, and the successor of the running options once the reload has succeeded.
    pub new: Option<(T, RunningOptions)>,
    /// The lines that precede the daemon's response to a successful reload.
    pub response: String,
}

impl<T> Default for Reloaded<T> {
    fn default() -> Self {
        Self { new: None, response: String::new() }
    }
}

impl<T> Reloaded<T> {
    /// Keeps the running options. The warning is logged too, because a signal gets no response.
    fn not_applied(warning: &str) -> Self {
        log::warn!("{warning}");
        Self { new: None, response: format!("{WARNING_PREFIX}{warning}\n") }
    }
}

impl RunningOptions {
    /// Returns the options of this process if they end with those in the file. The `keepalived` command never uses the file as
    /// the source, because it restarts a daemon with the options that it has read at its own start.
    pub fn of_this_process(daemon: Daemon, compatibility: Compatibility) -> Option<Self> {
        if compatibility == Compatibility::Keepalived {
            return None;
        }
        let arguments = arguments(daemon).into_iter().skip(daemon.command().len()).map(OsString::into_string);
        Self::new(&arguments.collect::<Result<Vec<_>, _>>().ok()?, words(daemon))
    }

    pub(super) fn new(arguments: &[String], from_file: Vec<String>) -> Option<Self> {
        let leading = arguments.strip_suffix(from_file.as_slice())?.to_vec();
        (!from_file.is_empty()).then_some(Self { leading, from_file, needing_restart: None })
    }

    /// Returns the checksum for the daemon's status; see [`has_changed`].
    pub fn checksum(&self) -> String {
        Checksum::of_lines(&self.from_file).into()
    }

    /// Returns the checksum of the options that a reload has found to need a restart, if there are any.
    pub fn restart_checksum(&self) -> Option<String> {
        self.needing_restart.clone()
    }

    /// Reads the file again. This may block, so call it outside the event loop.
    ///
    /// # Errors
    /// The scope includes the options, and they are invalid.
    pub fn reload<T: DaemonOptions>(&self, scope: Scope) -> Result<Reloaded<T>, InvalidOptions> {
        match Variable::read(T::DAEMON.variable()) {
            Ok(variable) => self.reload_from(&variable, scope),
            Err(e) => Ok(Reloaded::not_applied(&format!("{e}; {} keeps its options", T::DAEMON.name()))),
        }
    }

    pub(super) fn reload_from<T: DaemonOptions>(
        &self,
        variable: &Variable,
        scope: Scope,
    ) -> Result<Reloaded<T>, InvalidOptions> {
        let (daemon, subject) = (T::DAEMON.name(), format!("{} in {}", variable.name, variable.file));
        let next = Self { leading: self.leading.clone(), from_file: variable.words(), needing_restart: None };
        if variable.ignored.is_none() && next.from_file == self.from_file {
            return Ok(Reloaded::default());
        }
        if variable.ignored.is_none() && next.from_file.is_empty() {
            let warning =
                format!("{subject} is empty or missing; {daemon} keeps its options until it restarts");
            return Ok(Reloaded::not_applied(&warning));
        }
        if scope == Scope::Config {
            return Ok(Reloaded::not_applied(&format!(
                "{subject} has changed; to apply it: {APPLY_COMMAND}"
            )));
        }

        let Comparison { old, new, needing_restart, findings, .. } = self.compare::<T>(variable)?;
        if !needing_restart.is_empty() {
            let warning = format!(
                "{subject} is not applied, because the change of {} needs a restart{}",
                needing_restart.join(", "),
                restart_hint(T::DAEMON)
            );
            let kept = Self { needing_restart: Some(next.checksum()), ..self.clone() };
            return Ok(Reloaded { new: Some((old, kept)), ..Reloaded::not_applied(&warning) });
        }
        let mut response = String::new();
        for finding in findings {
            response += &format!("{WARNING_PREFIX}{}\n", finding.headline());
        }
        response += &format!("{subject} applied\n");
        Ok(Reloaded { new: Some((new, next)), response })
    }

    /// Validates the options in `variable`, and compares them with these.
    pub(super) fn compare<T: DaemonOptions>(
        &self,
        variable: &Variable,
    ) -> Result<Comparison<T>, InvalidOptions> {
        let (old, new) =
            (self.parse::<T>(&self.from_file, variable)?, self.parse::<T>(&variable.words(), variable)?);
        let needing_restart = old.needing_restart(&new);
        // A running daemon outlasts a missing interface, but must not advise a restart that would fail.
        let if_unavailable = if needing_restart.is_empty() { Severity::Warning } else { Severity::Error };
        let findings = variable.findings(&new.options.problems(), if_unavailable);
        if findings.iter().any(|finding| finding.severity == Severity::Error) {
            return Err(InvalidOptions(findings));
        }

        let mut changed = Vec::new();
        for name in old.changed(&new) {
            changed.push(ChangedOption { old: old.values_of(&name), new: new.values_of(&name), name });
        }
        Ok(Comparison { changed, old: old.options, new: new.options, needing_restart, findings })
    }

    /// Returns the whole command line, with `from_file` in place of the options from the file.
    pub(super) fn command_line(&self, from_file: &[String]) -> Vec<String> {
        [self.leading.as_slice(), from_file].concat()
    }

    fn parse<T: DaemonOptions>(
        &self,
        from_file: &[String],
        variable: &Variable,
    ) -> Result<Accepted<T>, InvalidOptions> {
        variable.accept(&self.command_line(from_file))
    }
}

impl Variable {
    /// Parses a command line that contains this variable's options.
    pub(super) fn accept<T: DaemonOptions>(&self, words: &[String]) -> Result<Accepted<T>, InvalidOptions> {
        Accepted::parse(words).map_err(|problem| InvalidOptions(self.findings(&[problem], Severity::Error)))
    }
}

fn restart_hint(daemon: Daemon) -> String {
    match Deployment::detect() {
        units @ Deployment::SeparateUnits => format!(": {}", units.restart(daemon.name())),
        _ => String::new(),
    }
}

/// Returns true if the options in the file differ from those of a daemon whose status has this `options_checksum`.
pub fn has_changed(daemon: Daemon, checksum: &str) -> bool {
    let Ok(variable) = Variable::read(daemon.variable()) else { return false };
    String::from(Checksum::of_lines(&variable.words())) != checksum
}

/// Returns false if the file has options with which no daemon runs. `checksums` holds the `options_checksum` of each daemon
/// that follows the file. Any other daemon still has the options of its command line.
pub fn are_applied(daemon: Daemon, checksums: &[String]) -> bool {
    if !checksums.is_empty() {
        return !checksums.iter().any(|checksum| has_changed(daemon, checksum));
    }
    let words = words(daemon);
    let has_words = |line: &Vec<String>| line.windows(words.len()).any(|part| part == words);
    words.is_empty() || daemon.command_lines().iter().any(has_words) || !is_read_by_systemd(daemon)
}

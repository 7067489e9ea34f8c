//! Finds the options that a daemon would have after a reload, or else after its next start, for `check --plan`.

use std::path::Path;
use std::{env, io};

use lvs_core::compatibility::Compatibility;
use lvs_core::conf::{Diag, Severity};
use lvs_core::runtime::cli::BraceTolerance;
use lvs_core::runtime::config::DEFAULT_PATH;
use lvs_core::sys::process::deployment::Deployment;

use super::ignored_text::ignored_text;
use super::invocation::{Invocation, Presence, QueryError};
use super::next_start::{is_read_by_systemd, next_options};
use super::reload::{ChangedOption, InvalidOptions};
use super::validate::DaemonOptions;
use crate::config_source::start_command;
use crate::daemon_units::unit::Daemon;
use crate::daemon_units::variable::{Variable, value_in};
use crate::plan::Obstacle;

/// Why the planned options are unknown.
#[derive(Debug, thiserror::Error)]
pub enum PlanError {
    /// A reload or the next start would refuse them, or systemd would ignore a part of them.
    #[error(transparent)]
    Invalid(#[from] InvalidOptions),
    /// The options file cannot be read, or the daemon's directory cannot be entered.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// A daemon does not respond.
    #[error(transparent)]
    Query(#[from] QueryError),
}

/// The options that the files give a daemon.
#[derive(Debug)]
pub struct PlannedOptions<T> {
    /// The options themselves.
    pub options: T,
    /// True if the daemon does not run with them.
    pub have_changed: bool,
    /// The options that differ apart from [`DaemonOptions::SHOWN_IN_PLAN`], or `None` if the running ones are unknown.
    pub other_changes: Option<Vec<ChangedOption>>,
    /// Why a reload cannot apply them.
    pub obstacle: Option<Obstacle>,
    /// The warnings about them.
    pub warnings: Vec<String>,
}

impl<T: DaemonOptions> PlannedOptions<T> {
    /// Reads and validates the options, and enters the running daemon's directory. Returns `None` if the daemon is stopped,
    /// and has neither options nor the default keepalived.conf.
    ///
    /// # Errors
    /// See [`PlanError`].
    pub fn read(presence: &Presence) -> Result<Option<Self>, PlanError> {
        let variable = Variable::read(T::DAEMON.variable())?;
        reject_ignored_text(T::DAEMON, &variable)?;
        let name = T::DAEMON.name();
        Ok(Some(match presence {
            Presence::Running(invocation) => Self::of_running(invocation, &variable)?,
            Presence::Stopped => match supervised_sibling(T::DAEMON)? {
                // The reload of the `keepalived` command starts this daemon if the file needs it.
                Some(sibling) => Self::validate(&variable, &shared_options(T::DAEMON, &sibling), None)?,
                None if variable.words().is_empty() && !Path::new(DEFAULT_PATH).exists() => {
                    return Ok(None);
                }
                None => {
                    let reason = format!("{name} is not running");
                    Self::of_next_start(&variable, Obstacle { reason, command: start_command(T::DAEMON) })?
                }
            },
        }))
    }

    fn of_running(invocation: &Invocation, variable: &Variable) -> Result<Self, PlanError> {
        if let Some(directory) = &invocation.directory {
            env::set_current_dir(directory)?;
        }

        let words = variable.words();
        let unchanged = |line: &[String]| -> Result<Self, PlanError> {
            let options = variable.accept(line)?.options;
            Ok(Self {
                options,
                have_changed: false,
                other_changes: Some(Vec::new()),
                obstacle: None,
                warnings: Vec::new(),
            })
        };

        let needs_restart = |what: &str| restart(T::DAEMON, format!("the change of {what} needs a restart"));
        match &invocation.options {
            Some(running) if running.from_file == words => unchanged(&running.command_line(&words)),
            Some(running) if !words.is_empty() => {
                let mut compared = running.compare::<T>(variable)?;
                compared.changed.retain(|option| !T::SHOWN_IN_PLAN.contains(&option.name.as_str()));
                let names = compared.needing_restart.join(", ");
                let obstacle = (!names.is_empty()).then(|| needs_restart(&names));
                Ok(Self {
                    options: compared.new,
                    have_changed: true,
                    other_changes: Some(compared.changed),
                    obstacle,
                    warnings: warnings(&compared.findings),
                })
            }
            None if has_options(T::DAEMON, invocation, &words) => unchanged(&invocation.arguments),
            None if is_drop_in() => Self::validate(
                variable,
                &shared_options(T::DAEMON, invocation),
                Some(needs_restart(variable.name)),
            ),
            _ => Self::of_next_start(variable, needs_restart(variable.name)),
        }
    }

    fn of_next_start(variable: &Variable, obstacle: Obstacle) -> Result<Self, PlanError> {
        let mut leading: Vec<_> = T::DAEMON.fixed_options().iter().map(ToString::to_string).collect();
        if is_drop_in() {
            leading.push(BraceTolerance::FLAG.to_owned());
        } else if let Ok((line, _)) = next_options(T::DAEMON) {
            leading = line.strip_suffix(variable.words().as_slice()).unwrap_or(&line).to_vec();
        }
        Self::validate(variable, &leading, Some(obstacle))
    }

    /// Validates the variable's options for a start. Those in `leading` precede them, unless the variable replaces them.
    fn validate(
        variable: &Variable,
        leading: &[String],
        obstacle: Option<Obstacle>,
    ) -> Result<Self, PlanError> {
        let words = variable.words();
        let mut line = leading.to_vec();
        if is_drop_in() {
            line.retain(|word| !word.starts_with('-') || !words.contains(word));
        }
        line.extend(words);
        let options: T = variable.accept(&line)?.options;
        let findings = variable.findings(&options.problems(), Severity::Error);
        if findings.iter().any(|finding| finding.severity == Severity::Error) {
            return Err(InvalidOptions(findings).into());
        }
        Ok(Self { options, have_changed: true, other_changes: None, obstacle, warnings: warnings(&findings) })
    }
}

fn reject_ignored_text(daemon: Daemon, variable: &Variable) -> Result<(), InvalidOptions> {
    let mut findings = ignored_text(daemon);
    if variable.ignored.is_some() && is_read_by_systemd(daemon) {
        findings.extend(variable.findings(&[], Severity::Error));
    }
    findings.retain(|finding| finding.code != "unreadable");
    for finding in &mut findings {
        finding.severity = Severity::Error;
    }
    if findings.is_empty() { Ok(()) } else { Err(InvalidOptions(findings)) }
}

fn is_drop_in() -> bool {
    Deployment::detect().compatibility() == Compatibility::Keepalived
}

/// Returns false if a daemon that does not follow the options file lacks the `words` in it.
fn has_options(daemon: Daemon, invocation: &Invocation, words: &[String]) -> bool {
    let is_read_by_a_shell = !is_drop_in() && !is_read_by_systemd(daemon);
    words.is_empty()
        || is_read_by_a_shell
        || invocation.arguments.windows(words.len()).any(|part| part == words)
}

/// Returns the other daemon, if the `keepalived` command runs it.
fn supervised_sibling(daemon: Daemon) -> Result<Option<Invocation>, QueryError> {
    if !is_drop_in() {
        return Ok(None);
    }
    let other = if daemon == Daemon::Vrrpd { Daemon::Tcpcheck } else { Daemon::Vrrpd };
    Ok(Presence::query(other)?.invocation().cloned())
}

/// Returns the options that tell `daemon` how to read the configuration of the `keepalived` command that runs `child`.
fn shared_options(daemon: Daemon, child: &Invocation) -> Vec<String> {
    let mut words = vec![BraceTolerance::FLAG.to_owned()];
    for option in ["--config", "--config-id"] {
        words.extend(value_in(&child.arguments, option).map(|value| format!("{option}={value}")));
    }
    if daemon == Daemon::Tcpcheck {
        words.push("--ipvs".to_owned());
    }
    words
}

fn restart(daemon: Daemon, reason: String) -> Obstacle {
    let command = match Deployment::detect() {
        Deployment::KeepalivedCommand { .. } => "restart keepalived".to_owned(),
        Deployment::SeparateCommands => format!("restart {} with the new options", daemon.name()),
        deployment => deployment.restart(daemon.name()),
    };
    Obstacle { reason, command }
}

fn warnings(findings: &[Diag]) -> Vec<String> {
    findings.iter().map(Diag::headline).collect()
}

//! Finds the options and the configuration with which a daemon will next start on this host.

use lvs_core::compatibility::Compatibility;
use lvs_core::runtime::config::DEFAULT_PATH;
use lvs_core::sys::process::deployment::Deployment;

use crate::config_source::default_file;
use crate::daemon_units::arguments::COMMON_VARIABLE;
use crate::daemon_units::unit::{self, Daemon};
use crate::daemon_units::variable::{self, Variable, value_in};

/// Returns true if the daemon has options on this host, and is run neither by the `keepalived` command nor by a script.
pub(super) fn uses_options(daemon: Daemon) -> bool {
    Variable::read(daemon.variable()).is_ok_and(|own| own.is_mentioned() && !is_for_a_shell(&own))
        && Deployment::detect().compatibility() == Compatibility::Native
}

/// Returns false if the `keepalived` command or a shell evidently reads the daemon's options.
pub(super) fn is_read_by_systemd(daemon: Daemon) -> bool {
    Deployment::detect().compatibility() == Compatibility::Native
        && !matches!(
            next_options(daemon),
            Err(UnknownOptions::ShellSyntax | UnknownOptions::StartedByShell { .. })
        )
}

/// Returns true if the variable is evidently read by the site's own init script.
fn is_for_a_shell(variable: &Variable) -> bool {
    variable.has_shell_syntax() && Deployment::detect() == Deployment::SeparateCommands
}

/// Returns the command line of a daemon that runs outside its unit, if a shell seems to have expanded the variable for it.
fn started_by_a_shell(daemon: Daemon, variable: &Variable) -> Option<Vec<String>> {
    if !variable.has_shell_syntax() {
        return None;
    }
    let words = variable.words();
    let is_literal = |line: &[String]| variable.ignored.is_none() && line.ends_with(&words);
    daemon.command_lines_outside_unit().into_iter().find(|line| !is_literal(line))
}

/// Returns true if the daemon runs outside its unit, and the variable only adds to arguments that configure it.
fn has_own_command_line(daemon: Daemon, variable: &Variable) -> bool {
    if !variable.is_assigned() {
        return false;
    }
    for line in daemon.command_lines_outside_unit() {
        let Some(leading) = line.strip_suffix(variable.words().as_slice()) else { continue };
        if named_config(leading).is_some() || value_in(leading, "--vip").is_some() {
            return true;
        }
    }
    false
}

/// Why the options for the next start are unknown.
#[derive(Debug, thiserror::Error)]
pub(super) enum UnknownOptions {
    #[error(transparent)]
    Unreadable(#[from] std::io::Error),
    #[error("the unit of {0} is customized")]
    CustomUnit(&'static str),
    #[error("they have shell syntax, and this host does not run systemd")]
    ShellSyntax,
    #[error("they have shell syntax, and {name} runs outside its unit")]
    StartedByShell { name: &'static str, command_line: Vec<String> },
    #[error("{0} runs outside its unit, with a command line of its own")]
    OwnCommandLine(&'static str),
}

/// Returns the options for the next start, with the daemon's variable.
pub(super) fn next_options(daemon: Daemon) -> Result<(Vec<String>, Variable), UnknownOptions> {
    let (common, own) = (Variable::read(COMMON_VARIABLE)?, Variable::read(daemon.variable())?);
    if is_for_a_shell(&own) {
        return Err(UnknownOptions::ShellSyntax);
    }
    if let Some(command_line) = started_by_a_shell(daemon, &own) {
        return Err(UnknownOptions::StartedByShell { name: daemon.name(), command_line });
    }
    if has_own_command_line(daemon, &own) {
        return Err(UnknownOptions::OwnCommandLine(daemon.name()));
    }
    match arguments(daemon, &unit::read_unit(daemon), [&common, &own]) {
        Some(words) => Ok((words, own)),
        None => Err(UnknownOptions::CustomUnit(daemon.name())),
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

/// Returns the configuration for a `check` without a file: the one that the daemon's options name, or else the usual default.
pub fn default_config(daemon: Daemon) -> &'static str {
    if !uses_options(daemon) {
        return default_file();
    }
    let words = match next_options(daemon) {
        Ok((words, _)) => words,
        Err(UnknownOptions::StartedByShell { command_line, .. }) => command_line,
        Err(_) => variable::words(daemon),
    };
    match named_config(&words) {
        // clap needs a default value that lives as long as the process.
        Some(path) => path.to_owned().leak(),
        None => default_file(),
    }
}

/// Returns vrrpd's options if its instances come from the default keepalived.conf, or will at its next start.
pub(super) fn vrrpd_options_with_default_config() -> Option<Vec<String>> {
    let vrrpd = Daemon::Vrrpd;
    let words = match next_options(vrrpd) {
        Ok((words, own)) if own.is_assigned() && vrrpd.command_lines_outside_unit().is_empty() => words,
        _ => vrrpd.command_lines().pop()?,
    };
    let path = named_config(&words).or(value_in(&words, "--default-config"));
    (path == Some(DEFAULT_PATH) && value_in(&words, "--interface").is_none()).then_some(words)
}

fn named_config(words: &[String]) -> Option<&str> {
    for option in ["--rules", "--config", "-f"] {
        if let Some(path) = value_in(words, option) {
            return Some(path);
        }
    }
    words.iter().find_map(|word| word.strip_prefix("-f"))
}

//! Validates options with the parser and the rules of their daemon.

use std::fmt::Display;
use std::path::Path;

use clap::error::ContextKind;
use clap::{ArgMatches, Args, Command};
use lvs_core::conf::{Config, Diag};

use crate::daemon_units::unit::Daemon;

/// The parsed options of a daemon.
pub trait DaemonOptions: Args {
    /// The daemon that takes these options.
    const DAEMON: Daemon;
    /// The long names of the options whose whole effect a plan shows. Any other option counts among its "other settings".
    const SHOWN_IN_PLAN: &[&str] = &[];

    /// Returns the problems that the parser cannot find. This may read files, but changes nothing.
    fn problems(&self) -> Vec<Problem>;

    /// Returns the notes that only `check` prints. `words` are these options as written, and `rules` is tcpcheck's `--rules`.
    fn notes(&self, _words: &[String], _rules: Option<&str>) -> Vec<Problem> {
        Vec::new()
    }

    /// Validates a file of rules together with the health checks that these options add. Returns `None` for any other file,
    /// and if the options do not affect it.
    fn validate_table(&self, _path: &str) -> Option<(Config, Vec<Diag>)> {
        None
    }

    /// Returns true if a reload can change the option with the long name `option` to its value in `new`.
    fn can_reload(&self, option: &str, new: &Self) -> bool;
}

/// A mistake in a daemon's options.
#[derive(Clone, Debug)]
pub struct Problem {
    pub(super) kind: Kind,
    /// The option or value to point at.
    pub(super) word: String,
    pub(super) message: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Invalid,
    Unavailable,
    Warning(&'static str),
    Note(&'static str),
}

impl Problem {
    /// Creates a problem that keeps the daemon from starting on any host. `word` is the option or value that causes it.
    pub fn invalid(word: &str, message: impl Display) -> Self {
        Self { kind: Kind::Invalid, word: word.to_owned(), message: format!("{message:#}") }
    }

    /// Creates a problem that keeps the daemon from starting until this host has a certain file or interface.
    pub fn unavailable(word: &str, message: impl Display) -> Self {
        Self { kind: Kind::Unavailable, ..Self::invalid(word, message) }
    }

    /// Creates a problem with which the daemon still starts. `code` identifies it for scripts.
    pub fn warning(code: &'static str, word: &str, message: impl Display) -> Self {
        Self { kind: Kind::Warning(code), ..Self::invalid(word, message) }
    }

    /// Creates a probable mistake that a working site may have, and that `--strict` therefore does not count.
    pub fn note(code: &'static str, word: &str, message: impl Display) -> Self {
        Self { kind: Kind::Note(code), ..Self::invalid(word, message) }
    }

    /// Returns a problem if the configuration file does not exist. With the option `alternative`, none would be needed.
    pub fn missing_config(path: &Path, alternative: &str) -> Option<Self> {
        let name = path.to_string_lossy();
        let message = format!("{name} does not exist; create it, or use {alternative}");
        matches!(path.try_exists(), Ok(false)).then(|| Self::unavailable(&name, message))
    }

    pub(super) fn prevents_start(&self) -> bool {
        matches!(self.kind, Kind::Invalid | Kind::Unavailable)
    }
}

/// Options that the daemon's parser has accepted.
pub(super) struct Accepted<T> {
    pub options: T,
    matches: ArgMatches,
}

impl<T: DaemonOptions> Accepted<T> {
    pub(super) fn parse(words: &[String]) -> Result<Self, Problem> {
        let describe = |e| usage_problem(&e, T::DAEMON);
        let matches = Self::parser().try_get_matches_from(words).map_err(describe)?;
        Ok(Self { options: T::from_arg_matches(&matches).map_err(describe)?, matches })
    }

    fn parser() -> Command {
        T::augment_args(Command::new(T::DAEMON.name())).no_binary_name(true).disable_help_flag(true)
    }

    /// Returns the options that differ in `new`, and that a reload cannot change.
    pub(super) fn needing_restart(&self, new: &Self) -> Vec<String> {
        let mut names = self.changed(new);
        names.retain(|name| !self.options.can_reload(name, &new.options));
        names.iter().map(|name| format!("--{name}")).collect()
    }

    /// Returns the values of the option with the long name `name`, as they were written.
    pub(super) fn values_of(&self, name: &str) -> Vec<String> {
        let parser = Self::parser();
        let option = parser.get_arguments().find(|option| option.get_long() == Some(name));
        let values = option.and_then(|option| self.matches.get_raw(option.get_id().as_str()));
        values.into_iter().flatten().map(|value| value.to_string_lossy().into_owned()).collect()
    }

    /// Returns the long names of the options that differ in `new`.
    pub(super) fn changed(&self, new: &Self) -> Vec<String> {
        let mut names = Vec::new();
        for option in Self::parser().get_arguments() {
            let id = option.get_id().as_str();
            let [before, after] = [self, new].map(|side| side.matches.get_raw(id).map(Vec::from_iter));
            if before != after {
                names.push(option.get_long().unwrap_or(id).to_owned());
            }
        }
        names
    }
}

/// Reduces the parser's error to one line.
fn usage_problem(error: &clap::Error, daemon: Daemon) -> Problem {
    let text = error.to_string();
    let paragraph = text.trim_start_matches("error: ").split("\n\n").next().unwrap_or_default();
    let cause = paragraph.split_whitespace().collect::<Vec<_>>().join(" ");
    let advice = match error.get(ContextKind::SuggestedArg) {
        Some(option) => format!("did you mean '{option}'?"),
        None => format!("see '{} --help'", daemon.command().join(" ")),
    };
    let culprit = error.get(ContextKind::InvalidValue).or(error.get(ContextKind::InvalidArg));
    let culprit = culprit.map(ToString::to_string).unwrap_or_default();
    // An option is followed by the placeholder for its value.
    Problem::invalid(culprit.split(' ').next().unwrap_or_default(), format!("{cause}; {advice}"))
}

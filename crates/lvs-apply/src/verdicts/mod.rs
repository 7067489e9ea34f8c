//! Decides whether a change would break something. No I/O.
//!
//! A test fails only if the change brings its problem about. A problem that the running configuration has too is a note, and so
//! is a test that cannot run: if correct changes were refused, admins would force every change.

pub(crate) mod coverage;
pub(crate) mod diagnosis;
pub(crate) mod firewall;
pub(crate) mod health;
pub(crate) mod marks;
pub(crate) mod membership;
pub(crate) mod paths;
mod prior_failures;
pub(crate) mod scripts;
mod server_states;
pub(crate) mod service_vips;
pub(crate) mod unsaved_edits;
pub(crate) mod unused_checks;
pub(crate) mod vip_unused;

use std::fmt::Display;

use serde::Serialize;

use crate::mode::Mode;

/// The result of one test.
#[derive(Debug, Serialize)]
pub(crate) struct Verdict {
    result: Outcome,
    code: Code,
    pub message: String,
    pub help: Option<String>,
    #[serde(skip)]
    pub level: Level,
}

/// How serious a result is. Together with the [`Mode`], it decides the [`Outcome`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Level {
    /// It was seen working.
    Ok,
    Note,
    /// It is right only if it was meant, so it needs `--yes`.
    Unconfirmed,
    Failure,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
enum Outcome {
    Ok,
    Note,
    Failed,
}

/// The subject of a test, for scripts.
#[derive(Clone, Copy, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
enum Code {
    /// Does a server of the service pass its checks?
    Checks,
    /// Would this server go up or down?
    ServerState,
    /// Does the service have its VIP?
    ServiceVip,
    /// Would a client be served on a new path?
    VipOnServers,
    /// Does another host have the new VIP?
    VipUnused,
    /// Does a firewall rule set the mark?
    Mark,
    /// Does the firewall admit the clients of a new service?
    Firewall,
    /// Could vrrpd run a new script?
    Script,
    /// Is the removal meant, and what does it break?
    Removal,
    /// Would the directors still agree on who holds a VIP?
    Election,
    /// This change has no test.
    NotTested,
    /// What does lvs-doctor find?
    Diagnosis,
}

impl Level {
    fn outcome(self, mode: Mode) -> Outcome {
        match self {
            Self::Ok => Outcome::Ok,
            Self::Note => Outcome::Note,
            Self::Unconfirmed if mode.yes => Outcome::Note,
            Self::Unconfirmed | Self::Failure => Outcome::Failed,
        }
    }
}

impl Verdict {
    /// Returns the verdict with the result that it has in `mode`. Until then, it has that of a run without options.
    pub(crate) fn under(self, mode: Mode) -> Self {
        Self { result: self.level.outcome(mode), ..self }
    }

    pub(crate) fn has_failed(&self) -> bool {
        self.result == Outcome::Failed
    }

    pub(crate) fn label(&self) -> &'static str {
        match self.result {
            Outcome::Ok => "ok",
            Outcome::Note => "note",
            Outcome::Failed if self.level == Level::Unconfirmed => "CONFIRM",
            Outcome::Failed => "FAILED",
        }
    }

    fn with_help(self, help: impl Into<String>) -> Self {
        Self { help: Some(help.into()), ..self }
    }
}

impl Code {
    fn at(self, level: Level, message: String) -> Verdict {
        Verdict { result: level.outcome(Mode::default()), code: self, message, help: None, level }
    }

    fn ok(self, message: String) -> Verdict {
        self.at(Level::Ok, message)
    }

    fn note(self, message: String) -> Verdict {
        self.at(Level::Note, message)
    }

    fn unconfirmed(self, message: String) -> Verdict {
        self.at(Level::Unconfirmed, message)
    }

    fn failed(self, message: String, help: impl Into<String>) -> Verdict {
        self.at(Level::Failure, message).with_help(help)
    }
}

/// Joins items as in `a, b and c`.
pub(crate) fn enumerate(items: impl IntoIterator<Item = impl Display>) -> String {
    let items: Vec<_> = items.into_iter().map(|item| item.to_string()).collect();
    match items.split_last() {
        Some((last, others)) if !others.is_empty() => format!("{} and {last}", others.join(", ")),
        _ => items.concat(),
    }
}

//! The record of a run: actions, daemon logs and violations.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use lvs_core::sys::clock;
use lvs_core::time::Time;

use crate::storm::check::Violation;

/// A handle to the log lines and violations of a run. Clones share them.
#[derive(Clone, Default)]
pub(super) struct Journal {
    entries: Arc<Mutex<Entries>>,
    /// The prefix of the lines that are added through this handle.
    label: String,
}

#[derive(Default)]
struct Entries {
    lines: Vec<(Time, String)>,
    violations: Vec<Violation>,
}

impl Journal {
    pub(super) fn labeled(&self, label: &str) -> Self {
        Self { entries: Arc::clone(&self.entries), label: format!("{label} ") }
    }

    pub(super) fn note(&self, text: String) {
        self.note_at(clock::now(), text);
    }

    pub(super) fn note_at(&self, at: Time, mut text: String) {
        text.insert_str(0, &self.label);
        self.entries().lines.push((at, text));
    }

    pub(super) fn report(&self, violations: impl IntoIterator<Item = Violation>) {
        for violation in violations {
            self.note(format!("VIOLATION {violation}"));
            self.entries().violations.push(violation);
        }
    }

    pub(super) fn take_violations(&self) -> Vec<Violation> {
        std::mem::take(&mut self.entries().violations)
    }

    /// Removes all lines and returns them in chronological order, with seconds since the first.
    pub(super) fn take_log(&self) -> String {
        let mut lines = std::mem::take(&mut self.entries().lines);
        lines.sort_by_key(|(at, _)| *at);
        let start = lines.first().map_or(Time::ZERO, |(at, _)| *at);
        lines.iter().map(|(at, text)| format!("{:8.3} {text}\n", at.since(start).as_secs_f64())).collect()
    }

    fn entries(&self) -> MutexGuard<'_, Entries> {
        self.entries.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

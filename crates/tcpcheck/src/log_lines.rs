//! Messages that are collected first and logged afterwards, and the limit on long lists of changes.

use log::Level;
use lvs_core::sys::output::print_error;
use lvs_core::text::pluralize;

/// Messages with their log levels. They go to the terminal if logging has not started yet.
pub(crate) type LogLines = Vec<(Level, String)>;

/// Writes the messages to the log.
pub(crate) fn log_all(notes: &LogLines) {
    notes.iter().for_each(|(level, text)| log::log!(*level, "{text}"));
}

/// Prints log messages to standard error, for use before logging starts.
pub(crate) fn print_all(notes: &[(Level, String)]) {
    for (level, text) in notes {
        let word = if *level == Level::Warn { "warning" } else { "error" };
        print_error("tcpcheck", format_args!("{word}: {text}"));
    }
}

/// The maximum number of changes logged at once, for example for one reload.
const MAX_LOGGED_CHANGES: usize = 20;

/// Limits a list of log lines, and appends a line with the number that were omitted.
pub(crate) fn shortened(lines: Vec<String>) -> impl Iterator<Item = String> {
    let more = lines.len().checked_sub(MAX_LOGGED_CHANGES).filter(|n| *n > 0);
    lines
        .into_iter()
        .take(MAX_LOGGED_CHANGES)
        .chain(more.map(|n| format!("and {}", pluralize(n, "further change"))))
}

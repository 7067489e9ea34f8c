//! Finds text in an options file that systemd accepts, but does not pass to the daemon as it was meant.

use lvs_core::conf::{Diag, Severity};
use lvs_core::text::describe_lookalike;

use super::next_start::is_read_by_systemd;
use crate::daemon_units::syntax::{Statement, StatementKind, Word, statements};
use crate::daemon_units::unit::{Daemon, ENVIRONMENT_FILES, PATH};
use crate::daemon_units::variable::Variable;

const CODE: &str = "ignored-text";
/// Every line of a file of rules looks like a misplaced option.
const MAX_NOTES: usize = 20;

/// Returns the notes about this host's options files, as far as they concern the daemon.
pub fn ignored_text(daemon: Daemon) -> Vec<Diag> {
    let mut notes = Vec::new();
    for path in ENVIRONMENT_FILES.into_iter().rev() {
        match Variable::read_from(daemon.variable(), path) {
            Ok(variable) => {
                // The other files may serve only keepalived.
                if path == PATH || variable.text.contains(variable.name) {
                    notes.extend(variable.ignored_text());
                }
                if variable.is_mentioned() {
                    break;
                }
            }
            Err(e) => {
                notes.push(Diag::new(
                    Severity::Note,
                    "unreadable",
                    None,
                    format!("cannot read the options in {e}"),
                ));
            }
        }
    }
    if notes.is_empty() || is_read_by_systemd(daemon) { notes } else { Vec::new() }
}

impl Variable {
    /// Returns a note for each piece of the file that does not take effect.
    pub(super) fn ignored_text(&self) -> Vec<Diag> {
        let mut notes = Vec::new();
        let mut previous: Option<Statement<'_>> = None;
        for statement in statements(&self.text) {
            match &statement.kind {
                StatementKind::Assignment(assignment) if assignment.name.text == self.name => {
                    notes.extend(previous.and_then(|previous| self.hiding_comment(&previous, &statement)));
                    notes.extend(self.broken_continuation(&statement));
                    notes.extend(self.joined_word(&assignment.value));
                }
                _ => {
                    notes.extend(self.ignored_line(&statement).or_else(|| self.pasted_character(&statement)));
                }
            }
            previous = Some(statement);
            if notes.len() >= MAX_NOTES {
                break;
            }
        }
        notes.extend(self.invalid_encoding());
        notes
    }

    fn ignored_line(&self, line: &Statement<'_>) -> Option<Diag> {
        let message = if line.text.trim_start_matches(['"', '\'', ' ']).starts_with('-') {
            "systemd ignores this line; move its options inside the quotes of their variable"
        } else if line.text.strip_prefix(self.name)?.trim_start().starts_with("+=") {
            "systemd ignores a line with '+='; move its options inside the quotes of one assignment with '='"
        } else {
            return None;
        };
        Some(self.note(line.offset, message))
    }

    /// Finds a character, such as a no-break space, without which the line would begin with the variable or an option.
    fn pasted_character(&self, line: &Statement<'_>) -> Option<Diag> {
        let has_error = self.ignored.as_ref().is_some_and(|word| word.offset == line.offset);
        let name = line.text.split('=').next()?;
        let plain = name.replace(|c| describe_lookalike(c).is_some(), "");
        let advice = match plain.trim() {
            plain if plain == self.name && !has_error => "remove that character",
            plain if plain.starts_with('-') => "retype its options inside the quotes of their variable",
            _ => return None,
        };
        for (index, c) in name.char_indices() {
            let Some(what) = describe_lookalike(c) else { continue };
            let message =
                format!("systemd ignores this line, which has {what} (U+{:04X}); {advice}", u32::from(c));
            return Some(self.note(line.offset + index, &message));
        }
        None
    }

    fn hiding_comment(&self, previous: &Statement<'_>, assignment: &Statement<'_>) -> Option<Diag> {
        let end = previous.offset + previous.text.len();
        let is_adjacent = self.text[end..assignment.offset].trim_end_matches([' ', '\t']) == "\n";
        if !(matches!(previous.kind, StatementKind::Comment)
            && is_adjacent
            && ends_with_escape(previous.text))
        {
            return None;
        }
        let message = format!(
            "before version 254, systemd continues this comment, and ignores {} on the next line; remove the backslash",
            self.name
        );
        Some(self.note(end - 1, &message))
    }

    fn broken_continuation(&self, assignment: &Statement<'_>) -> Option<Diag> {
        let mut offset = assignment.offset;
        for line in assignment.text.split('\n') {
            let visible = line.trim_end_matches([' ', '\t', '\r']);
            if visible != line && ends_with_escape(visible) {
                let what = if line.ends_with("\\\r") { "a carriage return (CRLF)" } else { "a space" };
                let message = format!(
                    "this backslash does not continue the line, because {what} follows it; remove that"
                );
                return Some(self.note(offset + visible.len() - 1, &message));
            }
            offset += line.len() + 1;
        }
        None
    }

    /// Finds two characters of a value between which systemd has dropped the only space.
    fn joined_word(&self, value: &[(usize, char)]) -> Option<Diag> {
        for (&(start, before), &(end, after)) in value.iter().zip(value.iter().skip(1)) {
            if before.is_whitespace() || after.is_whitespace() || !self.text[start..end].contains([' ', '\t'])
            {
                continue;
            }
            let place = if after == '#' { "above the variable" } else { "inside the quotes" };
            let message =
                format!("systemd joins this text to the word before the closing quote; move it {place}");
            return Some(self.note(end, &message));
        }
        None
    }

    /// Finds a byte that was replaced when the file was decoded. systemd tolerates those only outside assignments.
    fn invalid_encoding(&self) -> Option<Diag> {
        for statement in statements(&self.text) {
            if matches!(statement.kind, StatementKind::Comment) {
                continue;
            }
            if let Some(index) = statement.text.find(char::REPLACEMENT_CHARACTER) {
                let message = "this is not UTF-8, so systemd may ignore the whole file; save it as UTF-8";
                return Some(self.note(statement.offset + index, message));
            }
        }
        None
    }

    /// Returns a note that points at the word at `offset`.
    fn note(&self, offset: usize, message: &str) -> Diag {
        let text =
            self.text[offset..].split([' ', '\t', '\r', '\n', '=']).next().unwrap_or_default().to_owned();
        Diag::new(Severity::Note, CODE, Some(self.excerpt(&Word { text, offset })), message.to_owned())
    }
}

/// Returns true if the text ends with a backslash that is not itself escaped.
fn ends_with_escape(text: &str) -> bool {
    (text.len() - text.trim_end_matches('\\').len()) % 2 == 1
}

//! Turns problems into findings with a source line, and recognizes shell syntax and pasted text as their cause.

use lvs_core::conf::{Diag, Excerpt, Severity};
use lvs_core::text::describe_lookalike;

use super::locations::{Arguments, Lines};
use super::validate::{Kind, Problem};
use crate::daemon_units::syntax::Word;
use crate::daemon_units::variable::Variable;

/// The kernel's `MAX_ARG_STRLEN`, less the equals sign and the final zero byte.
const MAX_VARIABLE_BYTES: usize = 128 * 1024 - 2;
const INVALID: &str = "invalid-options";

impl Variable {
    /// Returns the findings for the problems of this variable's options. A missing file or interface gets the severity
    /// `if_unavailable`.
    pub(super) fn findings(&self, problems: &[Problem], if_unavailable: Severity) -> Vec<Diag> {
        if let Some(word) = &self.ignored {
            return vec![self.finding(Severity::Error, INVALID, Some(word), &self.why_ignored(word))];
        }
        let bytes = self.name.len() + self.value.iter().map(|(_, c)| c.len_utf8()).sum::<usize>();
        if bytes > MAX_VARIABLE_BYTES {
            let message = "Linux starts no program with a variable of over 128 KiB; give most services the \
                general settings, or move some options to OPTIONS with 'systemctl edit'";
            return vec![self.finding(Severity::Error, INVALID, None, message)];
        }
        if problems.iter().any(Problem::prevents_start) {
            if let Some((word, message)) = self.syntax_mistake() {
                return vec![self.finding(Severity::Error, INVALID, Some(&word), &message)];
            }
        }
        let mut findings = Vec::new();
        let (arguments, mut lines) = (Arguments::of(self), Lines::of(self));
        for problem in problems {
            let (severity, code) = match problem.kind {
                Kind::Invalid => (Severity::Error, INVALID),
                Kind::Unavailable => (if_unavailable, INVALID),
                Kind::Warning(code) => (Severity::Warning, code),
                Kind::Note(code) => (Severity::Note, code),
            };
            let at =
                arguments.find(&problem.word).or(self.assigned_at.last()).map(|word| lines.excerpt(word));
            let mut finding = Diag::new(severity, code, at, format!("{}: {}", self.name, problem.message));
            if problem.prevents_start() && self.assigned_at.len() > 1 {
                finding.help = Some(format!("only the last {} in the file counts; merge them", self.name));
            }
            findings.push(finding);
        }
        findings
    }

    fn why_ignored(&self, word: &Word) -> String {
        if word.text.starts_with("export") {
            "systemd ignores a line that starts with 'export'; remove that word".to_owned()
        } else if word.text.starts_with('\u{feff}') {
            "systemd ignores a line that starts with a byte order mark; save the file as UTF-8 without BOM"
                .to_owned()
        } else if word.text.contains('=') {
            "this line is part of the previous value; add the closing quote there".to_owned()
        } else {
            format!("the unit does not use the variable {:?}; write {}", word.text, self.name)
        }
    }

    /// Returns the first thing in the value that systemd passes on to the daemon, although that is hardly intended.
    fn syntax_mistake(&self) -> Option<(Word, String)> {
        for &(offset, c) in &self.value {
            let before = &self.text[..offset];
            let starts_word =
                before.ends_with([' ', '\t', '\n', '"', '\'']) && !before.trim_end().ends_with("--password");
            let message = match c {
                '#' if starts_word => {
                    "systemd reads this comment as options; move it above the variable".to_owned()
                }
                '$' if starts_word => "systemd does not expand variables here; write the value".to_owned(),
                '=' if before.ends_with("_OPTIONS") => {
                    return Some((
                        self.assigned_at.last()?.clone(),
                        "the closing quote is missing".to_owned(),
                    ));
                }
                '\u{2010}'..='\u{2015}' | '\u{2212}' => {
                    format!(
                        "'{c}' is a typographic dash; type hyphens instead, two at the start of an option"
                    )
                }
                '\u{2018}'..='\u{201f}' => format!("{c} is a typographic quote; type \" instead"),
                _ => match describe_lookalike(c) {
                    Some(what) if c.is_whitespace() => {
                        format!("this is {what}; type an ordinary one instead")
                    }
                    _ => continue,
                },
            };
            return Some((Word { text: c.to_string(), offset }, message));
        }
        None
    }

    fn finding(&self, severity: Severity, code: &'static str, at: Option<&Word>, message: &str) -> Diag {
        Diag::new(severity, code, at.map(|word| self.excerpt(word)), format!("{}: {message}", self.name))
    }

    pub(super) fn excerpt(&self, word: &Word) -> Excerpt {
        Lines::of(self).excerpt(word)
    }
}

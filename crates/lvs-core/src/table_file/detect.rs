//! Detects the format of a file that describes an IPVS table.

use super::rule_lines::{NAME, OWN_NAME, words};
use crate::text::lookalike;

/// The format of an input file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InputFormat {
    /// keepalived.conf.
    Keepalived,
    /// The JSON of `list --json`.
    Json,
    /// Rules in ipvsadm syntax, one per line, as `-S` prints them.
    Rules,
}

/// Detects the format from the first line that is neither blank nor a comment.
pub fn detect_format(text: &str) -> InputFormat {
    let mut lines = text.lines().map(str::trim_start);
    match lines.find(|l| !l.is_empty() && !l.starts_with(['#', '!'])) {
        // A shell prompt, such as `[root@a]#`, was pasted along with the rules.
        Some(line) if line.starts_with('[') && adds_service(text) => InputFormat::Rules,
        Some(line) if line.starts_with(['{', '[']) => InputFormat::Json,
        Some(line) if ["-", NAME, OWN_NAME].iter().any(|start| line.starts_with(start)) => InputFormat::Rules,
        Some(line) if is_pasted_rule(line) => InputFormat::Rules,
        // An empty file means an empty table in every format.
        None => InputFormat::Rules,
        Some(_) => InputFormat::Keepalived,
    }
}

/// Returns true if a line would begin with `-A` or a command's name, but for a character such as a typographic dash.
fn is_pasted_rule(line: &str) -> bool {
    let first_word = line.split(|c: char| !c.is_ascii_alphanumeric()).find(|word| !word.is_empty());
    line.starts_with(|c| lookalike::describe(c).is_some())
        && matches!(first_word, Some("A" | NAME | OWN_NAME))
}

/// Returns true if any line begins like a rule that adds a service.
pub(super) fn adds_service(text: &str) -> bool {
    text.lines().any(|line| words(line).find(|word| *word != OWN_NAME) == Some("-A"))
}

//! Explains why a file is in no known format.

use lvs_core::conf::Diag;

pub(super) const CODE_INCLUDE_MISSING: &str = "include-missing";

const CODE_TOO_LARGE: &str = "too-large";

/// The code of a finding that would only repeat the message of [`unrecognized_format`].
const CODE_NOTHING_HERE: &str = "nothing-here";

/// The maximum number of characters that an error message quotes from a file's first line.
const MAX_QUOTED_CHARS: usize = 40;

/// Returns the error message for a file in no known format. It lists the supported formats and adds a hint.
pub(crate) fn unrecognized_format(name: &str, text: &str, findings: &[Diag]) -> String {
    let cause = |d: &Diag| match d.code {
        CODE_INCLUDE_MISSING | CODE_TOO_LARGE => Some(d.message.clone()),
        _ => d.help.clone(),
    };
    let mut causes = findings.iter().filter(|d| d.code != CODE_NOTHING_HERE);
    let cause = causes.find_map(|d| match d.line() {
        0 => cause(d),
        line => Some(format!("line {line}: {}", cause(d)?)),
    });
    let hint = looks_like(text).map(str::to_owned).or(cause).unwrap_or_else(|| beginning(text));
    format!(
        "{name}: unrecognized format; expected keepalived.conf, the JSON of 'ipvsctl list --json', or \
         rule lines as 'ipvsctl -Sn' prints them ({hint})"
    )
}

/// Recognizes common mistakes, such as a saved listing, and returns what to use instead.
fn looks_like(text: &str) -> Option<&'static str> {
    let starts = |words: &[&str]| text.lines().any(|l| words.iter().any(|w| l.trim_start().starts_with(w)));
    if starts(&["IP Virtual Server version ", "Prot LocalAddress:Port"]) {
        return Some(
            "this is a listing, which omits some settings: use 'ipvsadm-save -n' or 'ipvsctl list --json'",
        );
    }
    let commands = |l: &str| {
        let mut words = l.split_whitespace();
        let path = words.next().is_some_and(|w| w.ends_with("ipvsadm") || w.ends_with("ipvsctl"));
        path && words.next().is_some_and(|w| w.starts_with('-'))
    };
    text.lines().any(commands).then_some("these are commands: a rule line begins with its option, as -A")
}

fn beginning(text: &str) -> String {
    let line = text.lines().find(|l| !l.trim().is_empty()).unwrap_or_default();
    let shown: String =
        line.chars().take(MAX_QUOTED_CHARS).map(|c| if c.is_control() { '\u{fffd}' } else { c }).collect();
    format!("this begins with '{shown}'")
}

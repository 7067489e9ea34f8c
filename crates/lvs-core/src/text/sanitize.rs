//! Escapes and truncates untrusted text before it reaches terminals and logs.

use std::borrow::Cow;
use std::fmt::Write;

/// The maximum number of characters shown per word. File names are rarely longer.
const MAX_WORD_CHARS: usize = 200;
/// The length in bytes after which a message is truncated.
const MAX_MESSAGE_BYTES: usize = 2000;

/// Escapes terminal control and bidirectional override characters in the form `\u001b`, which is also valid in JSON.
/// Newlines and tabs are kept.
pub fn printable(text: &str) -> Cow<'_, str> {
    if !text.contains(|c| c != '\n' && is_unsafe(c)) {
        return Cow::Borrowed(text);
    }
    let mut out = String::with_capacity(text.len() + 16);
    text.chars().for_each(|c| if c == '\n' { out.push(c) } else { escaped(&mut out, c) });
    Cow::Owned(out)
}

/// A faster [`String::from_utf8_lossy`] for input that is nearly always valid UTF-8.
pub fn lossy(bytes: &[u8]) -> Cow<'_, str> {
    std::str::from_utf8(bytes).map_or_else(|_| String::from_utf8_lossy(bytes), Cow::Borrowed)
}

/// Sanitizes text as a single line: escapes control characters and newlines, and truncates long words and messages.
pub fn plain(text: String) -> String {
    let short = text.split(' ').all(|word| word.len() <= MAX_WORD_CHARS) && text.len() <= MAX_MESSAGE_BYTES;
    if short && !text.contains(is_unsafe) {
        return text;
    }
    let mut out = String::new();
    for (i, word) in text.split(' ').enumerate() {
        out.push_str(if i > 0 { " " } else { "" });
        let mut rest = word.chars();
        rest.by_ref().take(MAX_WORD_CHARS).for_each(|c| escaped(&mut out, c));
        out.push_str(if rest.as_str().is_empty() { "" } else { "…" });
        if out.len() > MAX_MESSAGE_BYTES {
            out.push_str(" …");
            break;
        }
    }
    out
}

/// Returns true for control characters and for Unicode line separators and direction overrides. Tabs are allowed,
/// because source excerpts need them to align their markers.
fn is_unsafe(c: char) -> bool {
    c.is_control() && c != '\t' || matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

fn escaped(out: &mut String, c: char) {
    match c {
        '\n' => out.push_str("\\n"),
        '\r' => out.push_str("\\r"),
        // Writing to a string cannot fail.
        c if is_unsafe(c) => drop(write!(out, "\\u{:04x}", u32::from(c))),
        c => out.push(c),
    }
}

/// Applies [`plain`] to each line of `text`.
pub(crate) fn plain_lines(text: &str) -> String {
    text.split('\n').map(|line| plain(line.to_owned())).collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn printable_text_is_unchanged() {
        for text in ["", "'10.0.0.1' is not a host", "größer  als\t…"] {
            assert_eq!(plain(text.to_owned()), text);
        }
        assert_eq!(plain_lines("a\nb\n"), "a\nb\n");
    }

    #[test]
    fn control_characters_are_escaped() {
        assert_eq!(
            plain("'\x1b[31m\x07\r\n\0\u{9b}' is bad".to_owned()),
            "'\\u001b[31m\\u0007\\r\\n\\u0000\\u009b' is bad"
        );
        assert_eq!(plain_lines("a\x07\nb"), "a\\u0007\nb");
    }

    #[test]
    fn long_words_and_messages_are_cut() {
        let message = plain(format!("'{}' is bad", "ü".repeat(10_000_000)));
        assert_eq!(message, format!("'{}… is bad", "ü".repeat(MAX_WORD_CHARS - 1)));
        let message = plain(format!("'{}' is bad", "word ".repeat(1_000_000)));
        assert!(message.len() < MAX_MESSAGE_BYTES + 300 && message.ends_with(" …"), "{message}");
    }
}

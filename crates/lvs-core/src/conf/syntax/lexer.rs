//! Splits a line into words.
//!
//! Words are separated by white space. The rules were measured with keepalived 2.2.7 on plain keywords. A word that
//! starts with `"` extends to the next `"`, and a `"` inside a word starts a new word. Outside quotes, `{` and `}` are
//! always separate words, so `a{b` is three. `'` is an ordinary character and does not protect from a comment. Commands
//! and regular expressions are split again by [`super::quoted`]; for their sake, `\"` does not end a quote here.

use crate::conf::Place;
use crate::text::lookalike::space_or_quote;

/// A word, as a range in a text buffer and a source location.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Word {
    /// Byte offset in the buffer, quotes included.
    pub(crate) start: u32,
    /// The word's length in bytes, including quotes.
    pub(crate) len: u32,
    /// The number of the buffer that holds the text.
    pub(crate) buf: u16,
    /// Whether the word is in double quotes.
    pub(crate) quoted: bool,
    pub(crate) place: Place,
}

/// Maps part of a line to its source. A plain line has one span, and an expanded line has one per part.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Span {
    /// The byte offset in the line at which the span starts.
    pub(crate) at: u32,
    /// The location of the span's first character or, if `fixed`, of the `$NAME` that it replaces.
    pub(crate) place: Place,
    /// Whether the whole span maps to one location.
    pub(crate) fixed: bool,
}

/// A line to split, with the origin of its text.
pub(crate) struct Line<'a> {
    /// The number of the buffer that holds the line.
    pub(crate) buf: u16,
    /// The line's byte offset in the buffer.
    pub(crate) start: u32,
    pub(crate) text: &'a str,
    /// The origins of the text. There is at least one span, and the first starts at 0.
    pub(crate) spans: &'a [Span],
}

/// Returns the byte length of a line without its comment, which starts at `#` or `!` outside double quotes.
pub(crate) fn without_comment(line: &str) -> usize {
    if !line.as_bytes().contains(&b'#') && !line.as_bytes().contains(&b'!') {
        return line.len();
    }
    let mut quoted = false;
    let mut escaped = false;
    for (i, b) in line.bytes().enumerate() {
        match b {
            b'#' | b'!' if !quoted => return i,
            _ if escaped => escaped = false,
            b'\\' => escaped = true,
            b'"' => quoted = !quoted,
            _ => {}
        }
    }
    line.len()
}

/// Finds the first unquoted character that only resembles a space or quote, as pasted from a web page or word
/// processor. Returns its byte offset and description.
pub(crate) fn lookalike(line: &str) -> Option<(usize, &'static str)> {
    if line.is_ascii() {
        return None;
    }
    let mut quoted = false;
    line.char_indices().find_map(|(at, c)| {
        quoted ^= c == '"';
        if quoted { None } else { Some((at, space_or_quote(c)?)) }
    })
}

/// Returns true for white space as defined by C's `isspace()`, which keepalived uses. U+00A0 is not included.
pub(crate) fn is_blank(b: u8) -> bool {
    matches!(b, b' ' | b'\t' | b'\r' | b'\n' | 0x0b | 0x0c)
}

/// Calls `each` with every word of a line and whether its quote is closed.
pub(crate) fn words(line: &Line<'_>, mut each: impl FnMut(Word, bool)) {
    let bytes = line.text.as_bytes();
    let mut places = Places::new(line);
    let mut unclosed_until = 0;
    let mut i = 0;
    while i < bytes.len() {
        if is_blank(bytes[i]) {
            i += 1;
            continue;
        }
        let quoted = bytes[i] == b'"';
        let (end, closed) = word_end(bytes, i, &mut unclosed_until);
        let place = places.of(i, end);
        each(
            Word { start: line.start + i as u32, len: (end - i) as u32, buf: line.buf, quoted, place },
            closed,
        );
        i = end;
    }
}

/// Returns the end of the word that starts at `from`, and whether its quote is closed.
fn word_end(bytes: &[u8], from: usize, unclosed_until: &mut usize) -> (usize, bool) {
    match bytes[from] {
        b'{' | b'}' => return (from + 1, true),
        b'"' => {}
        _ => return (plain_end(bytes, from, unclosed_until), true),
    }
    let mut i = from + 1;
    while i < bytes.len() {
        match bytes[i] {
            b'\\' => i += 2,
            b'"' => return (i + 1, true),
            _ => i += 1,
        }
    }
    // On a plain line, a backslash before the last quote is an ordinary character.
    let plain = bytes[from + 1..].iter().rposition(|b| *b == b'"');
    plain.map_or((bytes.len(), false), |n| (from + n + 2, true))
}

/// Returns the end of an unquoted word. An undefined `${NAME}` stays part of the word, because its braces would break
/// the enclosing block. No `${` before `unclosed_until` is closed; remembering that keeps the scan linear.
fn plain_end(bytes: &[u8], from: usize, unclosed_until: &mut usize) -> usize {
    let mut i = from;
    while i < bytes.len() {
        match bytes[i] {
            b'"' | b'{' | b'}' => return i,
            b if is_blank(b) => return i,
            b'$' if i >= *unclosed_until && bytes.get(i + 1) == Some(&b'{') => {
                let close = bytes[i..].iter().position(|b| *b == b'}' || is_blank(*b));
                *unclosed_until = close.map_or(bytes.len(), |n| i + n);
                i = close.filter(|n| bytes[i + n] == b'}').map_or(i + 1, |n| i + n + 1);
            }
            _ => i += 1,
        }
    }
    i
}

/// Converts ascending byte offsets into source locations.
struct Places<'a> {
    line: &'a Line<'a>,
    span: usize,
    /// The byte offset up to which characters have been counted. `col` is its column.
    at: usize,
    col: u32,
    /// Whether every byte is one character.
    is_ascii: bool,
}

impl<'a> Places<'a> {
    fn new(line: &'a Line<'a>) -> Self {
        Self { line, span: 0, at: 0, col: line.spans[0].place.col, is_ascii: line.text.is_ascii() }
    }

    fn of(&mut self, from: usize, to: usize) -> Place {
        let spans = self.line.spans;
        while spans.get(self.span + 1).is_some_and(|s| s.at as usize <= from) {
            self.span += 1;
            self.at = spans[self.span].at as usize;
            self.col = spans[self.span].place.col;
        }
        let span = spans[self.span];
        if span.fixed {
            return span.place;
        }
        self.col += self.chars(self.at, from);
        self.at = from;
        let end = spans.get(self.span + 1).map_or(to, |s| to.min(s.at as usize));
        let len = self.chars(from, end);
        Place { col: self.col, len: u16::try_from(len).unwrap_or(u16::MAX), ..span.place }
    }

    fn chars(&self, from: usize, to: usize) -> u32 {
        if self.is_ascii { (to - from) as u32 } else { chars(&self.line.text.as_bytes()[from..to]) }
    }
}

/// Counts the characters in UTF-8 bytes by skipping continuation bytes.
pub(crate) fn chars(bytes: &[u8]) -> u32 {
    bytes.iter().filter(|b| (**b & 0xc0) != 0x80).count() as u32
}

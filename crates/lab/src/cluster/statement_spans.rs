//! Finds the statements and blocks of a configuration text with their byte offsets, so that the text can be edited in place.

use std::ops::Range;

/// A keyword with its arguments and, optionally, its block.
pub(super) struct Statement<'t> {
    pub(super) words: Vec<&'t str>,
    /// From the keyword to the last argument or the closing brace.
    pub(super) span: Range<usize>,
    pub(super) body: Option<Body<'t>>,
}

/// What is between the braces of a block.
pub(super) struct Body<'t> {
    pub(super) statements: Vec<Statement<'t>>,
    /// The offset of the closing brace.
    pub(super) end: usize,
}

impl<'t> Statement<'t> {
    /// Returns the keyword, in its current spelling if it has an older one.
    pub(super) fn keyword(&self) -> &'t str {
        match self.words[0] {
            "vrrp_track_file" => "track_file",
            keyword => keyword,
        }
    }
}

/// Returns the top-level statements.
pub(super) fn statements(text: &str) -> Vec<Statement<'_>> {
    body(text, &mut tokens(text).into_iter()).statements
}

fn body<'t>(text: &'t str, tokens: &mut impl Iterator<Item = Range<usize>>) -> Body<'t> {
    let mut statements: Vec<Statement<'t>> = Vec::new();
    let mut is_continued = false;
    while let Some(span) = tokens.next() {
        let word = &text[span.clone()];
        match (word, statements.last_mut()) {
            ("}", _) => return Body { statements, end: span.start },
            ("\n", _) | ("{", None) => {}
            ("{", Some(last)) => {
                let inner = body(text, tokens);
                last.span.end = text.len().min(inner.end + 1);
                last.body = Some(inner);
            }
            (_, Some(last)) if is_continued => {
                last.words.push(word);
                last.span.end = span.end;
            }
            _ => statements.push(Statement { words: vec![word], span, body: None }),
        }
        is_continued = !["\n", "{"].contains(&word);
    }
    Body { statements, end: text.len() }
}

/// Returns the spans of words, braces and line ends, without comments.
fn tokens(text: &str) -> Vec<Range<usize>> {
    let mut spans = Vec::new();
    let mut start = 0;
    while let Some(first) = text[start..].chars().next() {
        let rest = &text[start..];
        let line = rest.find('\n').unwrap_or(rest.len());
        let length = match first {
            '#' | '!' => line,
            '"' => rest[1..line].find('"').map_or(line, |end| end + 2),
            _ if first.is_whitespace() => first.len_utf8(),
            _ => rest.find(char::is_whitespace).unwrap_or(rest.len()),
        };
        if first == '\n' || !(first.is_whitespace() || "#!".contains(first)) {
            spans.push(start..start + length);
        }
        start += length;
    }
    spans
}

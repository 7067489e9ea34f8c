//! The syntax of systemd's `EnvironmentFile=`, and the splitting of `$VARIABLE` into arguments.
//!
//! Neither can fail, because systemd accepts any text. As in systemd 254 and later, a backslash does not continue a comment.

use std::iter::Peekable;
use std::str::CharIndices;

type Input<'a> = Peekable<CharIndices<'a>>;

/// Characters, each with its byte offset in the file.
pub(crate) type Located = Vec<(usize, char)>;

/// A line, or an assignment that may span several.
pub(crate) struct Statement<'a> {
    /// The text as it is written, without its indentation and its line end.
    pub text: &'a str,
    pub offset: usize,
    pub kind: StatementKind,
}

pub(crate) enum StatementKind {
    Assignment(Assignment),
    Comment,
    /// A line without an equals sign.
    Other,
}

/// A `NAME=value` statement.
pub(crate) struct Assignment {
    /// Everything before the equals sign, such as `export NAME`.
    pub name: Word,
    /// The value without its quotes and escapes.
    pub value: Located,
}

/// A piece of text, and the byte offset at which it starts in the file.
#[derive(Clone, Debug)]
pub(crate) struct Word {
    pub text: String,
    pub offset: usize,
}

fn is_newline(c: char) -> bool {
    matches!(c, '\n' | '\r')
}

fn is_space(c: char) -> bool {
    matches!(c, ' ' | '\t') || is_newline(c)
}

/// Returns the statements of a file in their order.
pub(crate) fn statements(text: &str) -> Vec<Statement<'_>> {
    let mut input = text.char_indices().peekable();
    let mut found = Vec::new();
    while let Some((offset, first)) = input.find(|(_, c)| !is_space(*c)) {
        let is_comment = matches!(first, '#' | ';');
        let mut kind = if is_comment { StatementKind::Comment } else { StatementKind::Other };
        while let Some((end, c)) = input.next_if(|(_, c)| !is_newline(*c)) {
            if c == '=' && !is_comment {
                let name = Word { text: text[offset..end].trim_end_matches(is_space).to_owned(), offset };
                kind = StatementKind::Assignment(Assignment { name, value: read_value(&mut input) });
            }
        }
        let end = input.peek().map_or(text.len(), |(end, _)| *end);
        found.push(Statement { text: &text[offset..end], offset, kind });
    }
    found
}

/// Reads any number of quoted parts, and then the rest of the line. The white space after a quoted part is dropped.
fn read_value(input: &mut Input<'_>) -> Located {
    let mut value = Vec::new();
    while let Some((_, c)) = input.next_if(|(_, c)| matches!(c, ' ' | '\t' | '\'' | '"')) {
        match c {
            '\'' => value.extend(input.by_ref().take_while(|(_, c)| *c != '\'')),
            '"' => read_double_quoted(input, &mut value),
            _ => {}
        }
    }
    let mut trimmed_len = value.len();
    while let Some((offset, c)) = input.next_if(|(_, c)| !is_newline(*c)) {
        match c {
            '\\' => value.extend(input.next().filter(|(_, escaped)| !is_newline(*escaped))),
            _ => value.push((offset, c)),
        }
        if !is_space(c) {
            trimmed_len = value.len();
        }
    }
    value.truncate(trimmed_len);
    value
}

fn read_double_quoted(input: &mut Input<'_>, value: &mut Located) {
    while let Some((offset, c)) = input.next() {
        match c {
            '"' => return,
            '\\' => match input.next() {
                None | Some((_, '\n')) => {}
                Some(escaped @ (_, '"' | '\\' | '`' | '$')) => value.push(escaped),
                Some(other) => value.extend([(offset, c), other]),
            },
            _ => value.push((offset, c)),
        }
    }
}

/// Splits a value at white space, and removes a second level of quotes and escapes.
pub(crate) fn split(mut value: impl Iterator<Item = (usize, char)>) -> Vec<Word> {
    let mut words = Vec::new();
    let (mut current, mut quote) = (None, None);
    while let Some((offset, c)) = value.next() {
        if is_space(c) && quote.is_none() {
            words.extend(current.take());
            continue;
        }
        let word = current.get_or_insert(Word { text: String::new(), offset });
        match c {
            '\\' => word.text.extend(value.next().map(|(_, escaped)| escaped)),
            '\'' | '"' if quote.is_none() => quote = Some(c),
            _ if quote == Some(c) => quote = None,
            _ => word.text.push(c),
        }
    }
    words.extend(current);
    words
}

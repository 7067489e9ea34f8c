//! Definitions (`$NAME=value`), which are expanded recursively where `$NAME` or `${NAME}` is used.

use std::collections::HashMap;

use super::lexer::{Span, chars, is_blank};
use crate::conf::Place;
use crate::conf::limits::{
    MAX_DEFINITION_DEPTH, MAX_LINE_BYTES, MAX_SUBSTITUTIONS_PER_LINE, MAX_TOTAL_BYTES,
};

#[derive(Clone, Debug)]
pub(crate) struct Definition {
    /// The value, which may span several lines.
    pub(crate) value: String,
    /// The location of the definition's name.
    pub(crate) place: Place,
}

/// The `$NAME=value` definitions read so far, and the state for expanding them.
#[derive(Debug, Default)]
pub(crate) struct Definitions {
    named: HashMap<String, Definition>,
    /// The random number generator for `${_RANDOM}`.
    random: fastrand::Rng,
    /// The value of `${_INSTANCE}`.
    id: String,
    /// The environment variables for `${_ENV NAME}`.
    variables: HashMap<String, String>,
    /// The number of substitutions in the current line.
    in_line: usize,
    /// The number of substitutions in all lines.
    pub(crate) replaced: usize,
    /// Bytes of definitions that were substituted in all lines.
    pub(crate) substituted_bytes: usize,
}

/// A line after its definitions were expanded.
#[derive(Debug, Default)]
pub(crate) struct Expanded {
    pub(crate) text: String,
    /// The origin of each part of the text.
    pub(crate) spans: Vec<Span>,
    /// Each undefined name, with its location and whether it has braces.
    pub(crate) unknown: Vec<(String, Place, bool)>,
    /// The location of each substitution and of its definition.
    pub(crate) origins: Vec<(Place, Place)>,
}

/// The reason why a line cannot be expanded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ExpandError {
    /// A `$NAME` definition refers to itself. Holds the chain of names.
    Cycle(String),
    /// The expansion exceeds the size or substitution limit.
    Size,
    /// Definitions are nested too deeply.
    Deep,
}

/// A definition whose lines replace `$NAME` before the line is parsed.
pub(crate) struct Spliced {
    pub(crate) name: String,
    /// The resulting lines, not yet expanded further.
    pub(crate) text: String,
    /// The location of the `$NAME` reference.
    pub(crate) used: Place,
    /// The location of the definition.
    pub(crate) defined: Place,
}

/// A `$NAME` or `${NAME}` reference in a text.
struct Use<'t> {
    /// The byte offset of the reference's `$`. `to` is the offset after its end.
    from: usize,
    to: usize,
    name: &'t str,
}

impl Use<'_> {
    /// Returns the location of this reference, given that byte `from` of the line is at `start`.
    fn place(&self, line: &str, from: usize, start: Place) -> Place {
        let col = start.col + chars(&line.as_bytes()[from..self.from]);
        let len = chars(&line.as_bytes()[self.from..self.to]);
        Place { col, len: u16::try_from(len).unwrap_or(u16::MAX), ..start }
    }
}

impl Definitions {
    pub(crate) fn new(id: &str, seed: u64, variables: HashMap<String, String>) -> Self {
        Self { random: fastrand::Rng::with_seed(seed), id: id.to_owned(), variables, ..Self::default() }
    }

    /// Adds a definition, replacing any with the same name.
    pub(crate) fn set(&mut self, name: &str, value: String, place: Place) {
        self.named.insert(name.to_owned(), Definition { value, place });
    }

    /// Appends a line to a multi-line definition.
    pub(crate) fn add_line(&mut self, name: &str, line: &str) {
        self.named.entry(name.to_owned()).and_modify(|d| d.value.extend(["\n", line]));
    }

    /// Removes a definition.
    pub(crate) fn unset(&mut self, name: &str) {
        self.named.remove(name);
    }

    /// Returns the name and the value's offset if the line starts with `$NAME=`, after optional white space.
    pub(crate) fn parse(line: &str) -> Option<(&str, usize)> {
        let body = line.trim_start_matches(|c: char| c.is_ascii() && is_blank(c as u8));
        let rest = body.strip_prefix('$')?;
        let name = name_of(rest);
        let value = rest[name.len()..].strip_prefix('=')?;
        (!name.is_empty()).then_some((name, line.len() - value.len()))
    }

    /// Substitutes the first `$NAME` whose value must be inserted before the line is parsed: a multi-line value, or a
    /// leading one for which `controls_line` is true. `start` is the location of the line.
    pub(crate) fn splice(&self, line: &str, start: Place) -> Option<Spliced> {
        let indent = line.len() - line.trim_start().len();
        for used in uses(line) {
            let first = used.from == indent;
            let own_line =
                |d: &&Definition| d.value.contains('\n') || first && self.controls_line(&d.value, 0);
            if let Some(d) = self.named.get(used.name).filter(own_line) {
                let place = used.place(line, 0, start);
                let text = [&line[..used.from], &d.value, &line[used.to..]].concat();
                return Some(Spliced { name: used.name.to_owned(), text, used: place, defined: d.place });
            }
        }
        None
    }

    /// Returns true if a value at the start of a line changes how the rest is parsed. It does if it is empty or starts
    /// with `@`, `~` or `$NAME=`, or with a reference to such a value or to a multi-line one.
    fn controls_line(&self, value: &str, depth: usize) -> bool {
        let value = value.trim_start();
        let first = uses(value).next().filter(|used| used.from == 0 && depth < MAX_DEFINITION_DEPTH);
        let inner = first.and_then(|used| self.named.get(used.name));
        value.is_empty()
            || value.starts_with(['@', '~'])
            || Self::parse(value).is_some()
            || inner.is_some_and(|d| d.value.contains('\n') || self.controls_line(&d.value, depth + 1))
    }

    /// Expands the definitions in a text without tracking locations.
    pub(crate) fn plain(&mut self, text: &str, dir: &str) -> Result<String, ExpandError> {
        let expanded = self.expand(text, Place::NONE, dir)?;
        Ok(expanded.map_or_else(|| text.to_owned(), |m| m.text))
    }

    /// Expands the definitions in a line that starts at `start`, with `dir` as `${_PWD}`. Returns `None` if it uses
    /// none.
    pub(crate) fn expand(
        &mut self,
        line: &str,
        start: Place,
        dir: &str,
    ) -> Result<Option<Expanded>, ExpandError> {
        let mut out = Expanded::default();
        self.in_line = 0;
        let mut done = 0;
        let mut col = start.col;
        for used in uses(line) {
            let before = &line[done..used.from];
            let place = used.place(line, done, Place { col, ..start });
            let mut value = String::new();
            let known = self.value(used.name, dir, &mut Vec::new(), &mut value)?;
            push(&mut out, before, Place { col, ..start }, false);
            if known {
                push(&mut out, &value, place, true);
                out.origins.extend(self.named.get(used.name).map(|d| (place, d.place)));
            } else {
                out.unknown.push((used.name.to_owned(), place, line[used.from..].starts_with("${")));
                push(&mut out, &line[used.from..used.to], place, false);
            }
            if out.text.len() > MAX_LINE_BYTES + line.len() {
                return Err(ExpandError::Size);
            }
            col = place.col + chars(&line.as_bytes()[used.from..used.to]);
            done = used.to;
        }
        if done == 0 {
            return Ok(None);
        }
        push(&mut out, &line[done..], Place { col, ..start }, false);
        Ok(Some(out))
    }

    /// Appends the expanded value of a name to `out`. Returns false if the name is undefined.
    fn value(
        &mut self,
        name: &str,
        dir: &str,
        path: &mut Vec<String>,
        out: &mut String,
    ) -> Result<bool, ExpandError> {
        if self.built_in(name, dir, out) {
            return Ok(true);
        }
        let Some(definition) = self.named.get(name) else { return Ok(false) };

        if path.iter().any(|p| p == name) {
            return Err(ExpandError::Cycle(format!(
                "${}",
                [&path[..], &[name.to_owned()]].concat().join(" -> $")
            )));
        }
        if path.len() >= MAX_DEFINITION_DEPTH {
            return Err(ExpandError::Deep);
        }

        self.in_line += 1;
        self.replaced += 1;
        self.substituted_bytes += definition.value.len();
        if self.in_line > MAX_SUBSTITUTIONS_PER_LINE || self.substituted_bytes > MAX_TOTAL_BYTES {
            return Err(ExpandError::Size);
        }

        let text = definition.value.clone();
        path.push(name.to_owned());
        let mut done = 0;
        for used in uses(&text) {
            out.push_str(&text[done..used.from]);
            if !self.value(used.name, dir, path, out)? {
                out.push_str(&text[used.from..used.to]);
            }
            done = used.to;
            if out.len() > MAX_LINE_BYTES {
                return Err(ExpandError::Size);
            }
        }

        out.push_str(&text[done..]);
        path.pop();
        Ok(true)
    }

    fn built_in(&mut self, name: &str, dir: &str, out: &mut String) -> bool {
        let mut words = name.split_ascii_whitespace();
        match words.next() {
            Some("_HASH") => out.push('#'),
            Some("_BANG") => out.push('!'),
            Some("_PWD") => out.push_str(dir),
            Some("_INSTANCE") => out.push_str(&self.id),
            Some("_RANDOM") => {
                let number = |w: Option<&str>, otherwise| w.and_then(|w| w.parse().ok()).unwrap_or(otherwise);
                let (low, high) = (number(words.next(), 0u32), number(words.next(), 32767));
                out.push_str(&self.random.u32(low..=high.max(low)).to_string());
            }
            Some("_ENV") => match words.next().and_then(|name| self.variables.get(name)) {
                Some(value) => out.push_str(value),
                None => return false,
            },
            _ => return false,
        }
        true
    }
}

fn push(out: &mut Expanded, text: &str, place: Place, fixed: bool) {
    if !text.is_empty() || out.spans.is_empty() {
        out.spans.push(Span { at: out.text.len() as u32, place, fixed });
        out.text.push_str(text);
    }
}

/// Iterates over each `$NAME` (before a blank, a comma, a `)` or the end) and each `${NAME}`, in linear time.
fn uses(text: &str) -> impl Iterator<Item = Use<'_>> {
    let (mut at, mut may_close) = (0, true);
    std::iter::from_fn(move || {
        loop {
            let from = at + text[at..].find('$')?;
            let rest = &text[from + 1..];
            at = from + 1;
            if let Some(inner) = rest.strip_prefix('{') {
                match may_close.then(|| inner.find('}')).flatten() {
                    Some(end) => {
                        at = from + end + 3;
                        return Some(Use { from, to: at, name: &inner[..end] });
                    }
                    None => may_close = false,
                }
                continue;
            }
            let name = name_of(rest);
            // Measured: `$B,` and `$B)` are uses; `$B/`, `$B.`, `$B"` and the like stay as they are.
            let ends =
                rest.as_bytes().get(name.len()).is_none_or(|b| is_blank(*b) || matches!(b, b',' | b')'));
            if !name.is_empty() && ends {
                at += name.len();
                return Some(Use { from, to: at, name });
            }
        }
    })
}

/// Returns the longest valid name at the start of `text`.
fn name_of(text: &str) -> &str {
    let ok = |i: usize, b: u8| b == b'_' || b.is_ascii_alphabetic() || (i > 0 && b.is_ascii_digit());
    let len = text.bytes().enumerate().take_while(|(i, b)| ok(*i, *b)).count();
    &text[..len]
}

//! Reads source files line by line, applies `@id` conditions, and feeds the tree builder.

use std::borrow::Cow;
use std::rc::Rc;

use super::lexer::{Line, Span};
use super::source_text::EXPANDED;
use super::tree::{Builder, SyntaxError};
use super::variables::Definitions;
use super::{Loader, Sources, Tree, is_blank, lexer};
use crate::conf::findings::Findings;
use crate::conf::limits::{MAX_FILES, MAX_LINE_BYTES, MAX_SYNTAX_ERRORS, MAX_TOTAL_BYTES, MAX_WORDS};
use crate::conf::{Env, MAX_FILE_BYTES, Place};

/// Parses a text and all files that it includes.
pub(in crate::conf) fn read<'t>(
    name: &str,
    text: &'t [u8],
    loader: &mut dyn Loader,
    env: &Env,
    findings: &mut Findings,
) -> (Sources<'t>, Tree) {
    let mut reader = Reader {
        sources: Sources::default(),
        builder: Builder::default(),
        definitions: Definitions::new(&env.id, env.seed, loader.variables()),
        id: &env.id,
        loader,
        findings,
        path: Vec::new(),
        directory: Rc::default(),
        active: Vec::new(),
        nested: 0,
        bytes: 0,
        generated_lines: 0,
        expanded_bytes: 0,
        rounds: 1,
        stopped: false,
    };
    reader.file(name, text.into(), Place::NONE);
    let Reader { sources, builder, .. } = reader;
    let (tree, errors) = builder.end();
    for error in errors {
        report_syntax_error(error, findings);
    }
    (sources, tree)
}

pub(super) struct Reader<'a, 't> {
    pub(super) sources: Sources<'t>,
    pub(super) builder: Builder,
    pub(super) definitions: Definitions,
    pub(super) id: &'a str,
    pub(super) loader: &'a mut dyn Loader,
    pub(super) findings: &'a mut Findings,
    /// The files that are being read, outermost first.
    pub(super) path: Vec<String>,
    /// The directory of the current file, for `${_PWD}`.
    pub(super) directory: Rc<str>,
    /// The multi-line definitions whose lines are being read, outermost first.
    pub(super) active: Vec<String>,
    /// The current nesting depth of `~SEQ` and `~LST` repetitions and multi-line definitions.
    pub(super) nested: usize,
    /// The total size of all files and expanded lines so far.
    pub(super) bytes: usize,
    /// The number of lines that involved a definition or repetition.
    pub(super) generated_lines: usize,
    /// The total length, before substitution, of the lines that `generated_lines` counts.
    pub(super) expanded_bytes: usize,
    /// How often the line that is being read is repeated.
    pub(super) rounds: usize,
    /// A limit was exceeded and reported; the rest is not read.
    pub(super) stopped: bool,
}

impl<'t> Reader<'_, 't> {
    pub(super) fn file(&mut self, name: &str, bytes: Cow<'t, [u8]>, included: Place) {
        self.bytes += bytes.len();
        if bytes.len() > MAX_FILE_BYTES {
            return self.stop(included, &format!("{} MiB in one file", MAX_FILE_BYTES >> 20));
        }
        if self.bytes > MAX_TOTAL_BYTES || self.sources.count() >= MAX_FILES {
            return self
                .stop(included, &format!("{} MiB or {MAX_FILES} files in all", MAX_TOTAL_BYTES >> 20));
        }
        let file = self.sources.add(name, bytes, included);
        self.path.push(name.to_owned());
        let outer = std::mem::replace(&mut self.directory, self.loader.folder(name).into());
        let text = self.sources.text_of(file);
        let mut open_definition = None;
        let mut start = 0;
        for (n, line) in text.split_inclusive('\n').enumerate() {
            let place = Place { line: n as u32 + 1, col: 1, file, len: 0 };
            let body = line.strip_suffix('\n').unwrap_or(line);
            self.line(body, start, place, &mut open_definition);
            start += line.len();
            if self.stopped {
                break;
            }
        }
        self.directory = outer;
        self.path.pop();
    }

    /// Reports that `limit` is exceeded, and stops reading.
    pub(super) fn stop(&mut self, place: Place, limit: &str) {
        if !self.stopped {
            self.stopped = true;
            let message = format!("the configuration exceeds the limit of {limit}: the rest is not read");
            let help =
                "check for files that are included repeatedly, and for nested repetitions or definitions";
            self.findings.error("too-large", Place { len: place.len.max(1), ..place }, message).help(help);
        }
    }

    /// Processes one source line.
    fn line(&mut self, line: &str, start: usize, place: Place, open_definition: &mut Option<String>) {
        if line.len() > MAX_LINE_BYTES {
            return self.stop(place, &format!("{} MiB in one line", MAX_LINE_BYTES >> 20));
        }
        if open_definition.is_none()
            && line.bytes().all(|b| b.is_ascii() && !matches!(b, b'#' | b'!' | b'$' | b'@' | b'~'))
        {
            return self.tokenize_source(line, start, place);
        }

        let body = &line[..lexer::without_comment(line)];
        self.warn_truncated_password(line, body, place);
        if let Some((at, name)) = lexer::lookalike(body) {
            let place = Place { len: 1, ..place.after(&body[..at]) };
            let message = format!(
                "this is {name}, not the ASCII character that it resembles: it is read as part of the word"
            );
            self.findings.warning("odd-character", place, message).help("retype the character");
        }

        if let Some(name) = open_definition {
            // A line with only a comment neither continues a definition nor ends it.
            if !body.trim().is_empty() || body.len() == line.len() {
                let (text, more) = continued(body);
                self.definitions.add_line(name, text);
                open_definition.take_if(|_| !more);
            }
            return;
        }

        if !body.bytes().any(|b| matches!(b, b'$' | b'@' | b'~')) {
            return self.tokenize_source(body, start, place);
        }
        let Some((body, skipped)) = self.for_this_host(body) else { return };
        let place = place.after(skipped);

        if let Some((name, value)) = Definitions::parse(body) {
            let blanks = body.len() - body.trim_start().len();
            let len = u16::try_from(name.len() + 1).unwrap_or(u16::MAX);
            let (text, more) = continued(&body[value..]);
            let place = Place { col: place.col + blanks as u32, len, ..place };
            self.definitions.set(name, text.trim().to_owned(), place);
            *open_definition = more.then(|| name.to_owned());
            return;
        }

        if body.contains('$') || body.trim_start().starts_with('~') {
            return self.expand(body, place, false);
        }
        self.tokenize_source(body, start + skipped.len(), place);
    }

    /// Stops reading after too many words or syntax errors.
    fn check_limits(&mut self, place: Place) {
        if self.builder.has_too_many_words() {
            self.stop(place, &format!("{MAX_WORDS} words"));
        } else if self.builder.error_count() > MAX_SYNTAX_ERRORS {
            self.stop(place, &format!("{MAX_SYNTAX_ERRORS} unmatched braces or quotes"));
        }
    }

    /// Warns if an unquoted `#` or `!` truncates a password. That works until someone adds quotes on only one router.
    fn warn_truncated_password(&mut self, line: &str, body: &str, place: Place) {
        let is_attached = body.len() < line.len() && body.bytes().last().is_some_and(|b| !is_blank(b));
        if is_attached && body.trim_start().starts_with("auth_pass") {
            let sign = &line[body.len()..=body.len()];
            let place = Place { len: 1, ..place.after(body) };
            let message = format!("this {sign} begins a comment: the password ends before it");
            let help = "put the password in double quotes, on all routers at once";
            self.findings.warning("cut-password", place, message).help(help);
        }
    }

    /// Splits an `@id` prefix off a line and returns the rest and the prefix. Returns `None` if the line is for another
    /// host.
    pub(super) fn for_this_host<'l>(&self, line: &'l str) -> Option<(&'l str, &'l str)> {
        let body = line.trim_start();
        let Some(tag) = body.strip_prefix('@') else { return Some((line, "")) };
        let end = tag.find(|c: char| c.is_whitespace()).unwrap_or(tag.len());
        let (id, rest) = tag.split_at(end);
        let matches_host = match id.strip_prefix('^') {
            Some(other) => other != self.id,
            None => id == self.id,
        };
        matches_host.then(|| (rest, &line[..line.len() - rest.len()]))
    }

    /// Tokenizes a line that needs no expansion.
    fn tokenize_source(&mut self, line: &str, start: usize, place: Place) {
        if self.include(line, place) {
            return;
        }
        let spans = [Span { at: 0, place, fixed: false }];
        let line = Line { buf: place.file, start: start as u32, text: line, spans: &spans };
        tokenize(&line, &mut self.builder);
        self.check_limits(place);
    }

    /// Tokenizes an expanded line. The expansion may start a comment, as `${_HASH}` does.
    pub(super) fn tokenize_expanded(&mut self, line: &str, spans: &[Span]) {
        let line = &line[..lexer::without_comment(line)];
        self.bytes += line.len();
        if self.bytes > MAX_TOTAL_BYTES {
            return self.stop(spans[0].place, &format!("{} MiB in all", MAX_TOTAL_BYTES >> 20));
        }
        if !self.include(line, spans[0].place) {
            let start = self.sources.expanded.len() as u32;
            tokenize(&Line { buf: EXPANDED, start, text: line, spans }, &mut self.builder);
            self.sources.expanded.push_str(line);
            self.check_limits(spans[0].place);
        }
    }
}

/// Strips a trailing `\`, and returns true if there was one, which continues the definition on the next line.
fn continued(line: &str) -> (&str, bool) {
    let body = line.trim_end();
    body.strip_suffix('\\').map_or((body, false), |text| (text, true))
}

fn tokenize(line: &Line<'_>, builder: &mut Builder) {
    lexer::words(line, |word, closed| {
        if builder.error_count() > MAX_SYNTAX_ERRORS {
            return;
        }
        if !closed {
            builder.errors.push(SyntaxError::Quote(word.place));
        }
        let from = (word.start - line.start) as usize;
        builder.word(word, &line.text[from..from + word.len as usize]);
    });
    builder.end_line();
}

fn report_syntax_error(error: SyntaxError, findings: &mut Findings) {
    match error {
        SyntaxError::Open(p) => findings
            .warning("unexpected-brace", p, "this '{' has no keyword: its block is skipped".to_owned())
            .help("write the block's keyword before it"),
        SyntaxError::Close(p) => findings
            .error("extra-brace", p, "this '}' has no matching '{'".to_owned())
            .help("remove it, or add the '{' that it should close"),
        SyntaxError::Unclosed(p, last) => findings
            .error("missing-brace", p, "the block that begins here is never closed".to_owned())
            .related_location("its last statement", last)
            .help("add the missing '}' to this block or to one inside it"),
        SyntaxError::Quote(p) => findings
            .warning("missing-quote", p, "the quote that begins here is not closed on its line".to_owned())
            .help("add a '\"' where it should end"),
        SyntaxError::Deep(p) => {
            findings.error("too-deep", p, "blocks are nested too deep; what is inside is left out".to_owned())
        }
    };
}

//! Writes one rule line in the spelling of the file: with its host names, long options, spacing and comment.
//!
//! Each result is parsed again. A spelling that would change the meaning gives way to that of `-Sn`.

use std::ops::Range;

use lvs_core::ipvs::plan::Op;
use lvs_core::rule::{CommandKind, Names, Opt, OptionInfo, Takes, options};
use lvs_core::table_file::rule_lines::{is_comment, operation};

const BLANKS: [char; 2] = [' ', '\t'];

/// An option of a line.
struct Part {
    info: &'static OptionInfo,
    /// The option with its value.
    span: Range<usize>,
    /// Where the value begins, if that is a word of its own.
    value: Option<usize>,
}

impl Part {
    /// Returns false for the command, and for the options that name a service or server.
    fn is_setting(&self) -> bool {
        !self.info.is_valid_with(CommandKind::DelServer) && !matches!(self.info.opt, Opt::Command(_))
    }

    fn is_service_address(&self) -> bool {
        matches!(self.info.opt, Opt::Tcp | Opt::Udp | Opt::Sctp)
    }
}

/// A line, split into its options.
struct Spelled<'a> {
    text: &'a str,
    parts: Vec<Part>,
}

impl<'a> Spelled<'a> {
    fn new(text: &'a str) -> Self {
        let (mut parts, mut start) = (Vec::<Part>::new(), 0);
        for word in text.split(BLANKS).take_while(|word| !is_comment(word)) {
            let span = start..start + word.len();
            start = span.end + 1;

            if let Some(info) = option_of(word) {
                parts.push(Part { info, span, value: None });
            } else if let Some(part) = parts.last_mut().filter(|_| !word.is_empty()) {
                part.value.get_or_insert(span.start);
                part.span.end = span.end;
            }
        }
        Self { text, parts }
    }

    /// Returns the indentation, with the name of the command if the line has one.
    fn prefix(&self) -> &'a str {
        &self.text[..self.parts.first().map_or(0, |part| part.span.start)]
    }

    /// Returns the comment, with the blanks before it.
    fn suffix(&self) -> &'a str {
        &self.text[self.parts.last().map_or(self.text.len(), |part| part.span.end)..]
    }

    fn text_of(&self, part: &Part) -> &'a str {
        &self.text[part.span.clone()]
    }

    /// Returns the option that sets the same as `like`, such as `-m` for `-g`.
    fn find(&self, like: &Part) -> Option<&Part> {
        self.parts.iter().find(|part| part.info.group == like.info.group)
    }

    fn setting(&self, like: &Part) -> Option<&'a str> {
        self.find(like).map(|part| self.text_of(part))
    }

    /// Returns the line with the settings of `new` for which `is_changed` holds.
    fn with_settings(&self, new: &Spelled<'_>, is_changed: impl Fn(&Part) -> bool) -> String {
        let mut text = self.prefix().to_owned();
        let mut end = text.len();

        for part in &self.parts {
            if !part.is_setting() || !is_changed(part) {
                text += &self.text[end..part.span.end];
            } else if let Some(replacement) = new.find(part) {
                // If both have a value, the option keeps its spelling.
                let values = part.value.zip(replacement.value);
                let (kept, taken) = values.unwrap_or((part.span.start, replacement.span.start));
                text.extend([&self.text[end..kept], &new.text[taken..replacement.span.end]]);
            }
            end = part.span.end;
        }

        for part in &new.parts {
            if part.is_setting() && is_changed(part) && self.find(part).is_none() {
                text.extend([" ", new.text_of(part)]);
            }
        }
        text + self.suffix()
    }
}

/// Returns the option that a word begins. Of a bundle such as `-at`, that is the one with the value.
fn option_of(word: &str) -> Option<&'static OptionInfo> {
    if let Some(long) = word.strip_prefix("--") {
        let name = long.split_once('=').map_or(long, |(name, _)| name);
        return options().iter().find(|info| info.long == name);
    }

    let mut found = None;
    for letter in word.strip_prefix('-')?.chars() {
        let info = options().iter().find(|info| info.short.contains(letter))?;
        found = Some(info);
        if info.takes != Takes::Nothing {
            break;
        }
    }
    found
}

/// Returns true if the line `text` is the rule that `-Sn` spells as `plain`.
fn means(text: &str, plain: &str, names: &dyn Names) -> bool {
    text == plain || operation(text, names).is_some_and(|op| op.to_string() == plain)
}

/// Gives the line `text`, which is the operation `old`, the settings of `edit`.
pub(super) fn edit(text: &str, old: &Op, edit: &Op, names: &dyn Names) -> String {
    let new = match (old, edit.clone()) {
        (Op::AddService(..), Op::EditService(key, service)) => Op::AddService(key, service),
        (Op::AddServer(..), Op::EditServer(key, endpoint, server)) => Op::AddServer(key, endpoint, server),
        (_, edit) => edit,
    };
    let (plain_old, plain_new) = (old.to_string(), new.to_string());
    if text == plain_old {
        return plain_new;
    }

    let (line, old, new) = (Spelled::new(text), Spelled::new(&plain_old), Spelled::new(&plain_new));
    let changed_only = line.with_settings(&new, |part| old.setting(part) != new.setting(part));
    if means(&changed_only, &plain_new, names) {
        return changed_only;
    }

    // A setting may have had no effect so far, as `-M` has none without `-p`.
    let all = line.with_settings(&new, |_| true);
    if means(&all, &plain_new, names) { all } else { [line.prefix(), &plain_new, line.suffix()].concat() }
}

/// Returns the line for a new server, which is indented like its `neighbor`.
///
/// It names the service as `service_line` does. Otherwise, it would lose its service when a host name gets a new address.
pub(super) fn new_server(op: &Op, service_line: &str, neighbor: &str, names: &dyn Names) -> String {
    let plain = op.to_string();
    let (new, service) = (Spelled::new(&plain), Spelled::new(service_line));
    let mut text = plain.clone();

    if let Some(part) = new.parts.iter().find(|part| part.is_service_address()) {
        if let Some(spelled) = service.find(part) {
            match part.value.zip(spelled.value) {
                Some((ours, theirs)) => {
                    text.replace_range(ours..part.span.end, &service_line[theirs..spelled.span.end]);
                }
                None => text.replace_range(part.span.clone(), service.text_of(spelled)),
            }
        }
    }

    let rule = if means(&text, &plain, names) { &text } else { &plain };
    [Spelled::new(neighbor).prefix(), rule].concat()
}

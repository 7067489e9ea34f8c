//! Splits arguments into options as popt does: short options may be bundled (`-Ln`), values may be attached
//! (`-t10.0.0.1:80`, `-t=VALUE`, `--tcp-service=VALUE`), and positional arguments may appear anywhere.

use super::errors::ParseError;
use super::options::{CommandKind, Opt, OptionInfo, Takes, by_letter, by_name};

/// Reads options and their values from a sequence of arguments.
pub(super) struct OptionReader<'a, I> {
    words: I,
    /// The unread part of a bundle of short options.
    bundle: &'a str,
    /// An argument that was peeked at but not consumed.
    peeked: Option<&'a str>,
    /// `--` has been seen.
    ended: bool,
    /// The positional arguments, in order.
    pub(super) positional: Vec<&'a str>,
}

impl<'a, I: Iterator<Item = &'a str>> OptionReader<'a, I> {
    pub(super) fn new(words: I) -> Self {
        Self { words, bundle: "", peeked: None, ended: false, positional: Vec::new() }
    }

    /// Returns the next option with its value, or `None` at the end.
    pub(super) fn next(&mut self) -> Result<Option<(&'static OptionInfo, Option<&'a str>)>, ParseError> {
        if !self.bundle.is_empty() {
            return self.letter().map(Some);
        }
        while let Some(word) = self.word() {
            match word.strip_prefix('-') {
                _ if self.ended => self.positional.push(word),
                None | Some("") => self.positional.push(word),
                Some("-") => self.ended = true,
                Some(rest) => {
                    return match rest.strip_prefix('-') {
                        Some(name) => self.name(name).map(Some),
                        None => {
                            self.bundle = rest;
                            self.letter().map(Some)
                        }
                    };
                }
            }
        }
        Ok(None)
    }

    fn word(&mut self) -> Option<&'a str> {
        self.peeked.take().or_else(|| self.words.next())
    }

    fn name(&mut self, text: &'a str) -> Result<(&'static OptionInfo, Option<&'a str>), ParseError> {
        let (name, attached) = match text.split_once('=') {
            Some((name, value)) => (name, Some(value)),
            None => (text, None),
        };
        let option = by_name(name).ok_or_else(|| ParseError::unknown(&format!("--{name}")))?;
        match (option.takes, attached) {
            (Takes::Nothing, Some(_)) => Err(ParseError::unwanted_value(name)),
            (_, Some(value)) => Ok((option, Some(value))),
            (takes, None) => self.value(option, takes),
        }
    }

    fn letter(&mut self) -> Result<(&'static OptionInfo, Option<&'a str>), ParseError> {
        let mut rest = self.bundle.chars();
        let letter = rest.next().unwrap_or('-');
        self.bundle = rest.as_str();
        let option = by_letter(letter).ok_or_else(|| ParseError::unknown(&format!("-{letter}")))?;
        if option.takes == Takes::Nothing || self.bundle.is_empty() {
            return self.value(option, option.takes);
        }
        let attached = std::mem::take(&mut self.bundle);
        Ok((option, Some(attached.strip_prefix('=').unwrap_or(attached))))
    }

    fn value(
        &mut self,
        option: &'static OptionInfo,
        takes: Takes,
    ) -> Result<(&'static OptionInfo, Option<&'a str>), ParseError> {
        let value = match takes {
            Takes::Nothing => None,
            Takes::Value => {
                let missing = || ParseError::missing_value(option);
                Some(self.word().ok_or_else(missing)?)
            }
            Takes::Perhaps => {
                self.peeked = self.word();
                match self.peeked {
                    Some(word) if !word.starts_with('-') => self.peeked.take(),
                    _ => None,
                }
            }
        };
        Ok((option, value))
    }
}

/// The options seen so far on a line.
pub(super) struct SeenOptions {
    options: Vec<&'static OptionInfo>,
    groups: u64,
}

impl SeenOptions {
    pub(super) fn new() -> Self {
        Self { options: Vec::with_capacity(8), groups: 0 }
    }

    pub(super) fn has(&self, opt: Opt) -> bool {
        self.options.iter().any(|o| o.opt == opt)
    }

    /// Records an option. Fails if the line already has one from the same mutually exclusive group.
    pub(super) fn add(&mut self, option: &'static OptionInfo) -> Result<(), ParseError> {
        if self.groups & option.group_bit() != 0 {
            let other = self.options.iter().find(|o| o.group == option.group).map_or(option, |o| o);
            let text = format!("option {} is given twice, or conflicts with {}", option.name(), other.name());
            return Err(ParseError::invalid(text));
        }
        self.groups |= option.group_bit();
        self.options.push(option);
        Ok(())
    }

    /// Returns the first option that is not valid with `command`.
    pub(super) fn first_invalid_for(&self, command: CommandKind) -> Option<&'static OptionInfo> {
        self.options.iter().find(|o| !o.is_valid_with(command)).copied()
    }
}

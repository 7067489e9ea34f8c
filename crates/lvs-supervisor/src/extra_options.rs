//! The daemons' own options, which `VRRPD_OPTIONS` and `TCPCHECK_OPTIONS` hold.
//!
//! They are variables, not flags, so that the original keepalived still starts after a rollback.

use std::ffi::OsString;
use std::io;

use lvs_core::runtime::cli::BraceTolerance;

/// The options for one child that an environment variable holds.
#[derive(Clone, Debug, Default)]
pub(crate) struct Extra(Vec<String>);

impl Extra {
    /// Splits the value of `variable` as a shell would. As for systemd, a carriage return is white space.
    pub(super) fn parse(variable: &str, value: Option<OsString>) -> io::Result<Self> {
        let words =
            value.unwrap_or_default().to_str().and_then(|text| shlex::split(&text.replace('\r', " ")));
        words
            .map(Self)
            .ok_or_else(|| io::Error::other(format!("{variable} has an unclosed quote or is not UTF-8")))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the value of a long option, or any text for a flag.
    pub(super) fn get(&self, option: &str) -> Option<&str> {
        self.0.iter().enumerate().find_map(|(at, word)| match word.strip_prefix(option)? {
            "" => Some(self.0.get(at + 1).map_or("", String::as_str)),
            rest => rest.strip_prefix('='),
        })
    }

    /// Appends each of `defaults` and of the flags for both children that is not among these options, and then these options.
    pub(super) fn append_to<'a>(
        &self,
        mut args: Vec<OsString>,
        defaults: impl IntoIterator<Item = Option<Vec<&'a str>>>,
    ) -> Vec<OsString> {
        let defaults = defaults
            .into_iter()
            .flatten()
            .chain([vec![BraceTolerance::FLAG]])
            .filter(|words| self.get(words[0]).is_none());
        args.extend(defaults.flatten().map(OsString::from));
        args.extend(self.0.iter().map(OsString::from));
        args
    }
}

//! The errors and warnings from parsing a rule line.

use super::options::{OptionInfo, options};
use super::values::{inet_aton, split_port};
use crate::conf::Severity;
use crate::text::lookalike;
use crate::text::sanitize::plain;
use crate::text::spelling::nearest;

/// An error from parsing a rule line.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{text}")]
pub struct ParseError {
    /// The exit status that ipvsadm uses: 255 for option syntax errors, otherwise 2.
    pub status: u8,
    /// True if `ipvsadm -R` stops at a line with this error.
    pub ends_restore: bool,
    /// What is wrong and what to try.
    pub text: String,
}

impl ParseError {
    /// Creates the error for an invalid value or combination of options.
    pub(super) fn invalid(text: impl Into<String>) -> Self {
        Self { status: 2, ends_restore: true, text: plain(text.into()) }
    }

    /// Creates the error for invalid option syntax.
    fn option(ends_restore: bool, text: String) -> Self {
        Self { status: 255, ends_restore, text: plain(text) }
    }

    pub(super) fn no_command(word: Option<&str>) -> Self {
        let what = word.map_or_else(|| "no command".to_owned(), |word| format!("'{word}' is not a command"));
        Self::option(true, format!("{what}; the first option must be one (-A -a -L ...); try -h"))
    }

    pub(super) fn unknown(option: &str) -> Self {
        let known = options().iter().map(|o| o.long);
        let help = match option.strip_prefix("--") {
            Some("json") => "'ipvsctl list --json' prints the table as JSON".to_owned(),
            Some(name) => nearest(name, known)
                .map_or_else(|| "try -h".to_owned(), |near| format!("did you mean --{near}?")),
            None => "try -h".to_owned(),
        };
        Self::option(false, format!("unknown option {option}; {help}"))
    }

    pub(super) fn unwanted_value(name: &str) -> Self {
        Self::option(false, format!("option --{name} takes no value; try -h"))
    }

    pub(super) fn missing_value(option: &OptionInfo) -> Self {
        Self::option(false, format!("option {} needs a value", option.name()))
    }
}

/// The code of an IPv4 address that is not the one it appears to be.
const ODD_ADDRESS: &str = "odd-address";
/// The code of a character that is invisible, or only resembles an ASCII one.
const ODD_CHARACTER: &str = "odd-character";

/// A warning about part of a valid rule line that has no effect, or an unexpected one. ipvsadm accepts such parts silently.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IgnoredOption {
    /// A stable name for scripts, such as `port-differs`.
    pub code: &'static str,
    /// What is ignored, and why.
    pub text: String,
    /// What to write instead.
    pub help: &'static str,
}

impl IgnoredOption {
    /// Creates the warning for a real server port that is ignored because only NAT can translate ports.
    pub(crate) fn port(written: u16, used: u16) -> Self {
        Self {
            code: "port-differs",
            text: format!(
                "port {written} is written, but direct routing and tunnels cannot translate: packets arrive at port {used}"
            ),
            help: "let the real server listen on the service's port, or use NAT (-m)",
        }
    }

    /// Creates the warning for a port that is ignored because it follows a bracketed IPv4 address.
    pub(super) fn bracketed(text: &str) -> Self {
        let text =
            plain(format!("the port of '{text}' is not read, as the brackets contain an IPv4 address"));
        Self { code: "port-unread", text, help: "write it without brackets (10.0.0.1:80)" }
    }

    /// Creates the warning for a netmask that a later IPv6 address or `-6` resets.
    pub(super) fn mask() -> Self {
        let text = "a mask before an IPv6 address or -6 is ignored".to_owned();
        Self { code: "mask-unread", text, help: "write -M after it" }
    }

    /// Returns a warning if the IPv4 address in `ADDRESS[:PORT]` has an octal number or lacks a number.
    pub(super) fn odd_address(value: &str) -> Option<Self> {
        let (written, _) = split_port(value);
        let address = inet_aton(written)?;
        let numbers = || written.split('.');
        let is_changed = |(number, octet): (&str, u8)| {
            number.parse().is_ok_and(|decimal: u32| decimal != u32::from(octet))
        };
        let why = if numbers().count() < 4 {
            "it has fewer than four numbers"
        } else if numbers().zip(address.octets()).any(is_changed) {
            "a number with a leading zero is octal"
        } else {
            return None;
        };
        let text = plain(format!("'{written}' is read as {address}, because {why}"));
        Some(Self { code: ODD_ADDRESS, text, help: "write four decimal numbers without leading zeros" })
    }

    /// Returns a warning if `word` has a character that is invisible, or only resembles an ASCII one.
    pub(super) fn odd_character(word: &str) -> Option<Self> {
        if word.is_ascii() {
            return None;
        }
        let (character, name) = word.chars().find_map(|c| Some((c, lookalike::describe(c)?)))?;
        let text = plain(format!("'{word}' contains {name} (U+{:04X})", u32::from(character)));
        Some(Self { code: ODD_CHARACTER, text, help: "retype it instead of pasting it" })
    }

    /// Returns the severity of this warning as a finding. A remark on how a value is spelled is only a note, which does
    /// not fail `check --strict`.
    pub(crate) fn severity(&self) -> Severity {
        if matches!(self.code, ODD_ADDRESS | ODD_CHARACTER) { Severity::Note } else { Severity::Warning }
    }
}

impl std::fmt::Display for IgnoredOption {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}; {}", self.text, self.help)
    }
}

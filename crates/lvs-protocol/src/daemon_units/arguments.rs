//! Keeps a daemon's options out of its command line, which every user can read.
//!
//! The units pass one flag in their place. The daemon replaces it with the variables that systemd has put into its
//! environment, which only root can read.

use std::env;
use std::ffi::OsString;

use super::syntax::split;
use super::unit::Daemon;

/// Stands for `$OPTIONS` and the daemon's own variable.
pub(crate) const FROM_ENVIRONMENT: &str = "--options-from-environment";
/// The variable that both units pass before the daemon's own.
pub(crate) const COMMON_VARIABLE: &str = "OPTIONS";

/// Returns the command line of this process, which is a program of `daemon`.
pub fn arguments(daemon: Daemon) -> Vec<OsString> {
    expand(daemon, env::args_os(), |name| env::var(name).ok())
}

/// Replaces the flag in a command line. `variable` returns the value of an environment variable.
pub(super) fn expand<T>(
    daemon: Daemon,
    line: impl IntoIterator<Item = T>,
    variable: impl Fn(&'static str) -> Option<String>,
) -> Vec<T>
where
    T: From<String> + PartialEq<&'static str>,
{
    let mut words = Vec::new();
    for word in line {
        if word != FROM_ENVIRONMENT {
            words.push(word);
            continue;
        }
        for value in [COMMON_VARIABLE, daemon.variable()].into_iter().filter_map(&variable) {
            words.extend(split(value.char_indices()).into_iter().map(|word| T::from(word.text)));
        }
    }
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flag_becomes_the_words_of_both_variables() {
        let variable = |name| match name {
            "OPTIONS" => Some("-v".to_owned()),
            "VRRPD_OPTIONS" => Some("--password 'a b'\n  --vrid 1".to_owned()),
            _ => Some("--rules f".to_owned()),
        };
        let expanded = |line: &str| expand(Daemon::Vrrpd, line.split(' ').map(str::to_owned), variable);

        let words = expanded("vrrpd --cleanup --options-from-environment --v3");
        assert_eq!(words, ["vrrpd", "--cleanup", "-v", "--password", "a b", "--vrid", "1", "--v3"]);
        assert_eq!(expanded("vrrpd status"), ["vrrpd", "status"]);
    }
}

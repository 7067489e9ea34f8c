//! The options that routes and rules share, and the values that `ip` or the kernel always rejects.
//!
//! Measured with iproute2 6.1 and Linux 6.18.

use super::context::Context;
use super::values::MAX_INTERFACE_NAME_BYTES;
use crate::addr::{Family, Prefix};
use crate::conf::At;
use crate::conf::syntax::Stmt;

/// A route or rule line, split into the arguments for `ip` and keepalived's own options.
pub(super) struct Words {
    pub(super) words: Vec<At<String>>,
    pub(super) no_track: bool,
    pub(super) track_group: Option<At<String>>,
    pub(super) family: Family,
}

impl Context<'_> {
    /// Reports the line and returns `None` if the kernel would always reject it. `known_error` is a reason that the caller
    /// has already found.
    pub(super) fn check_kernel_accepts(
        &mut self,
        words: &[At<String>],
        known_error: Option<&str>,
    ) -> Option<()> {
        let mixed = mixes_families(words).then_some("the line mixes IPv4 and IPv6 addresses");
        let line = known_error.or(mixed).map(|why| (words[0].place, why.to_owned()));
        let value = |pair: &[At<String>]| {
            let why = value_error(&pair[0], &pair[1])?;
            Some((pair[1].place, format!("'{}' after {} is {why}", pair[1].value, pair[0].value)))
        };
        let Some((place, why)) = line.or_else(|| words.windows(2).find_map(value)) else { return Some(()) };
        let message = format!("{why}; the line is skipped");
        self.findings
            .warning("never-accepted", place, message)
            .help("correct the line; the kernel would always reject it");
        None
    }

    /// Checks that each option named in `before` is followed by a valid address. Otherwise warns and returns `None`.
    pub(super) fn check_addresses(&mut self, words: &[At<String>], before: &[&str]) -> Option<()> {
        for pair in words.windows(2) {
            let value = &pair[1];
            let free = matches!(value.as_str(), "all" | "any" | "default" | "inet" | "inet6");
            if before.contains(&pair[0].as_str()) && !free && value.parse::<Prefix>().is_err() {
                let message = format!(
                    "'{}' after {} is not a valid address; the line is skipped",
                    value.value, pair[0].value
                );
                self.findings
                    .warning("bad-address", value.place, message)
                    .help("write ADDRESS or ADDRESS/LENGTH");
                return None;
            }
        }
        Some(())
    }
}

pub(super) fn ip_words(s: Stmt<'_>) -> Words {
    let mut out = Words { words: Vec::new(), no_track: false, track_group: None, family: Family::Inet };
    let mut n = 0;
    while let Some(word) = Context::text(s, n) {
        match word.as_str() {
            "no_track" => out.no_track = true,
            "track_group" => {
                n += 1;
                out.track_group = Context::text(s, n);
            }
            // This family applies only to the gateway.
            "inet6" | "inet"
                if out.words.last().is_some_and(|w| matches!(w.as_str(), "via" | "gw" | "or")) =>
            {
                out.words.extend([Some(word), Context::text(s, n + 1)].into_iter().flatten());
                n += 1;
            }
            "inet6" => out.family = Family::Inet6,
            "inet" => out.family = Family::Inet,
            text => {
                // An IPv6 address anywhere makes it an IPv6 line; MAC addresses have no "::" and five colons.
                if text.split('/').next().is_some_and(|a| a.parse::<std::net::Ipv6Addr>().is_ok()) {
                    out.family = Family::Inet6;
                }
                out.words.push(word);
            }
        }
        n += 1;
    }
    out
}

/// Returns the reason if `value` is never valid for the option.
fn value_error(word: &str, value: &str) -> Option<&'static str> {
    let (is_valid, why) = match word {
        "metric"
        | "preference"
        | "priority"
        | "pref"
        | "order"
        | "goto"
        | "mtu"
        | "advmss"
        | "window"
        | "ssthresh"
        | "cwnd"
        | "initcwnd"
        | "initrwnd"
        | "reordering"
        | "suppress_prefixlength"
        | "sup_pl" => (value == "lock" || number(value).is_some(), "not a number in the valid range"),
        "hoplimit" => {
            (value == "lock" || number(value).is_some_and(|n| n <= 255), "not a number from 0 to 255")
        }
        "quickack" => (matches!(value, "0" | "1"), "neither 0 nor 1"),
        "dev" | "iif" | "oif" => (
            value.len() <= MAX_INTERFACE_NAME_BYTES && !value.contains('/'),
            "not a valid interface name (at most 15 characters)",
        ),
        "fwmark" => (
            value.split('/').count() <= 2 && value.split('/').all(|n| number(n).is_some()),
            "not MARK or MARK/MASK",
        ),
        "sport" | "dport" | "uidrange" => {
            let (from, to) = value.split_once('-').unwrap_or((value, value));
            (number(from).zip(number(to)).is_some_and(|(from, to)| from <= to), "not a range FROM-TO")
        }
        _ => return None,
    };
    (!is_valid).then_some(why)
}

fn number(text: &str) -> Option<u32> {
    text.strip_prefix("0x").map_or_else(|| text.parse().ok(), |hex| u32::from_str_radix(hex, 16).ok())
}

/// Returns true if the line mixes IPv4 and IPv6, which only `via inet6 ADDRESS` may do.
fn mixes_families(words: &[At<String>]) -> bool {
    let of_line = words.iter().enumerate().filter(|(n, _)| *n == 0 || words[n - 1].as_str() != "inet6");
    let mut families = of_line.filter_map(|(_, w)| w.parse::<Prefix>().ok()).map(|p| Family::of(p.addr));
    families.next().is_some_and(|first| families.any(|other| other != first))
}

//! Parses arguments: numbers, durations, switches and addresses. An invalid value is reported and returned as `None`,
//! and the finding names the [`Fallback`] that the caller applies.

use std::net::IpAddr;
use std::ops::RangeInclusive;
use std::time::Duration;

use super::context::Context;
use super::fallback::Fallback;
use crate::conf::findings::{Finding, Findings};
use crate::conf::syntax::Stmt;
use crate::conf::{At, Place};
use crate::text::integer::decimal_or_hex;

/// The largest weight that keepalived and the kernel accept.
pub(super) const MAX_WEIGHT: u32 = i32::MAX as u32;
/// The range of `retry` in a virtual or real server. Only a check itself may set 0.
pub(super) const DEFAULT_RETRY_RANGE: RangeInclusive<u32> = 1..=u32::MAX;
/// The longest accepted duration: what fits into keepalived's 32-bit microseconds.
const MAX_DURATION: Duration = Duration::from_micros(4_294_967_295);
/// Keywords and options that get their default if other characters follow the number, as in `priority 50;`. Under keepalived 2.2.7
/// such a value has no effect either, and both hosts of a mixed pair must agree.
const EXACT_NUMBERS: &str = "priority virtual_router_id advert_int preempt_delay unicast_ttl min_ttl max_ttl vrrp_startup_delay \
    vrrp_garp_interval vrrp_gna_interval delay fork_delay terminate_delay lvs_sync_daemon lvs_timeouts port persistence_timeout \
    retry regex_min_offset regex_max_offset min_reply_length max_reply_length";

impl Context<'_> {
    /// Parses word `n` as an integer within a range.
    pub(super) fn number(
        &mut self,
        s: Stmt<'_>,
        n: usize,
        range: RangeInclusive<i64>,
        fallback: Fallback,
    ) -> Option<At<i64>> {
        let text = self.integer_word(s, n)?;
        self.number_from(text, s, n, range, fallback)
    }

    /// Returns word `n`. If it only starts with an integer, as in `weight 5;`, returns that integer, like keepalived.
    pub(super) fn integer_word<'t>(&mut self, s: Stmt<'t>, n: usize) -> Option<&'t str> {
        let word = s.get(n)?;
        let suffix = word.trim_start_matches(['-', '+']).trim_start_matches(|c: char| c.is_ascii_digit());
        let number = word.strip_suffix(suffix)?;
        let has_suffix = decimal_or_hex::<i64>(word).is_none() && decimal_or_hex::<i64>(number).is_some();
        Some(if has_suffix && self.ignore_suffix(s, n, number) { number } else { word })
    }

    /// Returns true, with a warning, if the keyword lets word `n` count as the `number` that it starts with.
    fn ignore_suffix(&mut self, s: Stmt<'_>, n: usize, number: &str) -> bool {
        let option = s.get(n.saturating_sub(1));
        if EXACT_NUMBERS.split(' ').any(|name| name == s.key() || Some(name) == option) {
            return false;
        }
        let message = format!("'{}' is not a number; it is read as {number}", s.get(n).unwrap_or_default());
        self.findings.warning("bad-number", s.place(n), message).help(format!("write {number} alone"));
        true
    }

    /// Parses all of `text`, which comes from word `n`, as an integer within a range.
    pub(super) fn number_from(
        &mut self,
        text: &str,
        s: Stmt<'_>,
        n: usize,
        range: RangeInclusive<i64>,
        fallback: Fallback,
    ) -> Option<At<i64>> {
        match decimal_or_hex::<i64>(text) {
            Some(value) if range.contains(&value) => Some(At::new(value, s.place(n))),
            Some(_) => {
                let message = format!("{} {text} is out of range; {fallback}", s.key());
                let help = format!("write a number from {} to {}", range.start(), range.end());
                self.findings.warning("out-of-range", s.place(n), message).help(help);
                None
            }
            None => {
                let message = format!("{} needs a number, not '{text}'; {fallback}", s.key());
                let help = format!("write a number from {} to {}", range.start(), range.end());
                self.findings.warning("bad-number", s.place(n), message).help(help);
                None
            }
        }
    }

    /// Parses a non-negative integer.
    pub(super) fn count(
        &mut self,
        s: Stmt<'_>,
        n: usize,
        range: RangeInclusive<u32>,
        fallback: Fallback,
    ) -> Option<At<u32>> {
        let found = self.number(s, n, i64::from(*range.start())..=i64::from(*range.end()), fallback)?;
        u32::try_from(found.value).ok().map(|v| At::new(v, found.place))
    }

    /// Overwrites a default with the parsed number, if it is valid.
    pub(super) fn set_count(&mut self, s: Stmt<'_>, range: RangeInclusive<u32>, to: &mut At<u32>) {
        let fallback = Fallback::derived(s.key(), to).unwrap_or(Fallback::number(*to));
        if let Some(value) = self.count(s, 1, range, fallback) {
            *to = value;
        }
    }

    /// Parses word `n` as decimal seconds from `min` to `max`.
    pub(super) fn seconds(
        &mut self,
        s: Stmt<'_>,
        n: usize,
        min: Duration,
        max: Duration,
        fallback: Fallback,
    ) -> Option<At<Duration>> {
        let mut text = s.get(n)?;
        // Any other suffix may be another unit, as in `500ms`.
        let number = text.trim_end_matches([';', ',', 's']);
        if number != text && parse_seconds(number).is_some() && self.ignore_suffix(s, n, number) {
            text = number;
        }
        let range =
            || format!("write seconds from {} to {}", min.as_secs_f64(), max.min(MAX_DURATION).as_secs_f64());
        match parse_seconds(text) {
            Some(value) if (min..=max.min(MAX_DURATION)).contains(&value) => {
                self.fraction(s, n, value);
                Some(At::new(value, s.place(n)))
            }
            Some(_) => {
                let message = format!("{} {text} is out of range; {fallback}", s.key());
                self.findings.warning("out-of-range", s.place(n), message).help(range());
                None
            }
            None => {
                let message = format!("{} needs a number of seconds, not '{text}'; {fallback}", s.key());
                self.findings.warning("bad-number", s.place(n), message).help(range());
                None
            }
        }
    }

    /// Reports a fractional duration that some keepalived versions would replace by the default.
    fn fraction(&mut self, s: Stmt<'_>, n: usize, value: Duration) {
        let versions = match s.key().trim_start_matches("vrrp_") {
            "interval" | "timeout" => "keepalived before 2.3.2",
            "garp_master_delay" | "garp_master_refresh" => "keepalived",
            _ => return,
        };
        if value.subsec_micros() > 0 {
            let message = format!(
                "{versions} accepts only whole seconds for {} and otherwise uses its default",
                s.key()
            );
            self.findings.note("version-differs", s.place(n), message);
        }
    }

    /// Overwrites a default with the parsed duration, if it is valid.
    pub(super) fn set_seconds(
        &mut self,
        s: Stmt<'_>,
        range: &RangeInclusive<Duration>,
        to: &mut At<Duration>,
    ) {
        let fallback = Fallback::derived(s.key(), to).unwrap_or(Fallback::Seconds(to.value));
        if let Some(value) = self.seconds(s, 1, *range.start(), *range.end(), fallback) {
            *to = value;
        }
    }

    /// Parses an on/off switch. A keyword without an argument means on.
    pub(super) fn switch(&mut self, s: Stmt<'_>) -> Option<At<bool>> {
        let value = match s.get(1) {
            None | Some("on" | "true" | "yes") => true,
            Some("off" | "false" | "no") => false,
            Some(other) => {
                let message = format!("'{other}' is neither on nor off; {} is left as it is", s.key());
                let help = "write on, off, true, false, yes, no or nothing";
                self.findings.warning("bad-switch", s.place(1), message).help(help);
                return None;
            }
        };
        Some(At::new(value, s.place(0)))
    }

    /// Overwrites a default with the parsed switch, if it is valid.
    pub(super) fn set_switch(&mut self, s: Stmt<'_>, to: &mut At<bool>) {
        if let Some(value) = self.switch(s) {
            *to = value;
        }
    }

    /// Parses word `n` as an IP address, and reports it if it is invalid.
    pub(super) fn address(&mut self, s: Stmt<'_>, n: usize) -> Option<At<IpAddr>> {
        let found = self.host(s, n);
        if let (None, Some(text)) = (found, s.get(n)) {
            let message = format!("'{text}' is not a valid IP address; the line is skipped");
            let help = "write an IPv4 or IPv6 address; host names are not looked up";
            self.findings.warning("bad-address", s.place(n), message).help(help);
        }
        found
    }

    /// Returns word `n` as an IP address, if it is one. A `/` suffix is ignored, as in keepalived, but causes a note.
    pub(super) fn host(&mut self, s: Stmt<'_>, n: usize) -> Option<At<IpAddr>> {
        let word = s.get(n)?;
        let (text, length) = word.split_once('/').map_or((word, None), |(text, length)| (text, Some(length)));
        let addr = text.parse().ok()?;
        if let Some(length) = length {
            let message = format!("'/{length}' after the address has no effect");
            self.findings.note("prefix-length", s.place(n), message).help(format!("write {text} alone"));
        }
        Some(At::new(addr, s.place(n)))
    }

    /// Parses word `n` as a port.
    pub(in crate::conf) fn port(&mut self, s: Stmt<'_>, n: usize, fallback: Fallback) -> Option<At<u16>> {
        let found = self.number(s, n, 1..=65535, fallback)?;
        u16::try_from(found.value).ok().map(|v| At::new(v, found.place))
    }

    /// Parses word `n` as the port of a service or server. Returns 0 if it is absent.
    ///
    /// An invalid port is an error, because the default would match every port. `report` adds it, with what is left out.
    /// Characters after the digits are ignored, as in keepalived.
    pub(super) fn service_port(
        &mut self,
        s: Stmt<'_>,
        n: usize,
        report: impl FnOnce(&mut Findings, Place, String) -> &mut Finding,
    ) -> Option<u16> {
        let Some(text) = s.get(n) else { return Some(0) };
        if let Some(port) = decimal_or_hex::<u16>(text) {
            return Some(port);
        }
        let problem = format!("{} {text} is not a valid port", s.get(n - 1).unwrap_or_default());
        let digits = text.split(|c: char| !c.is_ascii_digit()).next();
        let port = digits.and_then(|digits| digits.parse().ok()).filter(|port| *port > 0);
        let finding = match port {
            Some(port) => {
                self.findings.recoverable_error("bad-port", s.place(n), format!("{problem}; {port} is used"))
            }
            None => report(self.findings, s.place(n), problem),
        };
        finding.help("write a number from 1 to 65535");
        port
    }

    /// Returns a word unchanged, with its location.
    pub(super) fn text(s: Stmt<'_>, n: usize) -> Option<At<String>> {
        s.get(n).map(|t| At::new(t.to_owned(), s.place(n)))
    }

    /// Overwrites a default with the parsed choice, if it is valid.
    pub(super) fn set_choice<T: Copy + PartialEq>(
        &mut self,
        s: Stmt<'_>,
        choices: &[(&'static str, T)],
        to: &mut At<T>,
    ) {
        if let Some(value) = self.choice(s, 1, choices, Fallback::among(choices, &to.value)) {
            *to = value;
        }
    }

    /// Parses an argument that must be one of a fixed set of words.
    pub(super) fn choice<T: Copy>(
        &mut self,
        s: Stmt<'_>,
        n: usize,
        choices: &[(&str, T)],
        fallback: Fallback,
    ) -> Option<At<T>> {
        let is_numeric = choices.iter().all(|(name, _)| decimal_or_hex::<i64>(name).is_some());
        let text = if is_numeric { self.integer_word(s, n)? } else { s.get(n)? };
        if let Some((_, value)) = choices.iter().find(|(name, _)| *name == text) {
            return Some(At::new(*value, s.place(n)));
        }
        let names: Vec<&str> = choices.iter().map(|(name, _)| *name).collect();
        let message = format!("{} cannot be '{text}'; {fallback}", s.key());
        let help = match names.iter().find(|name| name.eq_ignore_ascii_case(text)) {
            Some(name) => format!("did you mean '{name}'?"),
            None => format!("write {}", names.join(", ")),
        };
        self.findings.warning("bad-choice", s.place(n), message).help(help);
        None
    }
}

/// Returns `true`, located at the statement's keyword.
pub(super) fn on(s: Stmt<'_>) -> At<bool> {
    At::new(true, s.place(0))
}

/// Returns `false`, located at the statement's keyword.
pub(super) fn off(s: Stmt<'_>) -> At<bool> {
    At::new(false, s.place(0))
}

/// Returns all names in a list block, regardless of line breaks.
pub(super) fn names(stmt: Stmt<'_>) -> Vec<At<String>> {
    stmt.children().flat_map(|s| (0..s.len()).filter_map(move |n| Context::text(s, n))).collect()
}

/// Parses seconds with at most six decimal places.
fn parse_seconds(text: &str) -> Option<Duration> {
    let (secs, fraction) = text.split_once('.').unwrap_or((text, ""));
    let digits = |t: &str| t.bytes().all(|b| b.is_ascii_digit());
    if !digits(secs)
        || !digits(fraction)
        || secs.is_empty() && fraction.is_empty()
        || secs.len() > 10
        || fraction.len() > 6
    {
        return None;
    }
    let secs: u64 = if secs.is_empty() { 0 } else { secs.parse().ok()? };
    let micros: u64 = if fraction.is_empty() { 0 } else { format!("{fraction:0<6}").parse().ok()? };
    Some(Duration::from_secs(secs) + Duration::from_micros(micros))
}

pub(super) fn byte(n: At<u32>) -> At<u8> {
    At::new(u8::try_from(n.value).unwrap_or(u8::MAX), n.place)
}

/// Returns a block's name, which is its first argument.
pub(super) fn name(stmt: Stmt<'_>) -> At<String> {
    At::new(stmt.get(1).unwrap_or("").to_owned(), stmt.place(1))
}

/// The maximum length of an address label or interface name (IFNAMSIZ in linux/if.h).
pub(super) const MAX_INTERFACE_NAME_BYTES: usize = 15;

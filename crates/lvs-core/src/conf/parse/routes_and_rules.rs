//! Reads the lines of `virtual_routes`, `virtual_rules` and their static counterparts.
//!
//! keepalived's dialect is translated into that of `ip`, which [`Entry::parse`] validates.

use std::net::IpAddr;

use super::context::Context;
use crate::addr::{Family, Prefix};
use crate::conf::model::{Extra, Route, Rule};
use crate::conf::syntax::Stmt;
use crate::conf::{At, Place};
use crate::routing::uapi::{PRIORITY, fra};
use crate::routing::{Entry, Object, ParseError, time, without_names};
use crate::text::integer::c_unsigned;

/// The preference of the first rule that specifies none.
pub(super) const FIRST_RULE_PREFERENCE: u32 = 16384;
/// keepalived raises shorter times in TCP metrics to this (measured).
const MIN_TIME_MS: u32 = 200;
/// A route or rule cannot select packets by these bits of the type of service.
const ECN_BITS: u8 = 0b11;
/// The options of a next hop that take one value.
const HOP_OPTIONS: [&str; 4] = ["via", "dev", "weight", "realms"];
/// The rule options that are suggested for a misspelled one.
const COMMON_RULE_OPTIONS: [&str; 10] =
    ["from", "to", "fwmark", "iif", "oif", "table", "lookup", "preference", "priority", "ipproto"];

/// A route or rule line, split into the arguments for `ip` and keepalived's own options.
#[derive(Default)]
struct Line {
    words: Extra,
    no_track: bool,
    track_group: Option<At<String>>,
    family: Option<Family>,
}

impl Context<'_> {
    /// Parses a line of `virtual_routes` or `static_routes`.
    pub(super) fn route(&mut self, s: Stmt<'_>) -> Option<Route> {
        let mut line = self.line(s);
        self.drop_options_after_next_hops(&mut line.words);
        line.words = translate_gateways(&line.words);
        line.family = line.family.or_else(|| self.family_of_default_route(&line.words));
        let route = self.entry(Object::Route, &line)?;
        let Line { mut words, no_track, track_group, .. } = line;
        if let Some(why) = route.route_defect() {
            self.skip_line("never-accepted", s.place(0), why, "correct the line");
            return None;
        }
        if route.interfaces().next().is_none() && !no_track && !keywords(&words).contains(&"nexthop") {
            let message =
                "the route names no interface, so a failure of its interface is not detected".to_owned();
            self.findings
                .warning("untracked-route", s.place(0), message)
                .help("add dev INTERFACE, or no_track");
        }
        if is_local_in_main_table(&keywords(&words), route.family) {
            let message =
                "this route goes into table main, as in keepalived; ip would use table local".to_owned();
            self.findings.warning("ambiguous", s.place(0), message).help("add table main or table local");
        }
        if let Some(network) = route.to.filter(|to| to.addr.is_ipv4()) {
            let has_host_bits = |p: Prefix| p.len == network.len && p != network && network.contains(p.addr);
            if let Some(word) = words.iter_mut().find(|word| word.parse().is_ok_and(has_host_bits)) {
                let message =
                    format!("{} has host bits set: {network} is used as the destination", word.value);
                self.findings.warning("host-bits", word.place, message).help(format!("write {network}"));
                word.value = network.to_string();
            }
        }
        Some(Route { family: route.family, words, no_track, track_group })
    }

    /// Chooses the family of a route such as `default via inet6 ADDRESS`, which is valid in both.
    fn family_of_default_route(&mut self, words: &Extra) -> Option<Family> {
        let place = words[keywords(words).iter().position(|word| *word == "inet6")?].place;
        let words: Vec<&str> = words.iter().map(|word| word.as_str()).collect();
        for family in [Family::Inet, Family::Inet6] {
            Entry::parse(Object::Route, Some(family), &words).ok()?;
        }
        let message =
            "this is an IPv6 route for the keepalived command, but an IPv4 route for vrrpd".to_owned();
        self.findings.warning("ambiguous", place, message).help("begin the line with inet or inet6");
        Some(if self.compatibility.takes_route_family_from_gateway() { Family::Inet6 } else { Family::Inet })
    }

    /// Parses a line of `virtual_rules` or `static_rules`.
    pub(super) fn rule(&mut self, s: Stmt<'_>) -> Option<Rule> {
        let line = self.line(s);
        let rule = self.entry(Object::Rule, &line)?;
        let Line { mut words, no_track, track_group, .. } = line;
        if !rule.has(PRIORITY) {
            if rule.has(fra::GOTO) {
                self.skip_line(
                    "rule-preference",
                    s.place(0),
                    "a rule with goto needs a preference",
                    "add preference N",
                );
                return None;
            }
            // As in keepalived (measured), each family counts down through the file, so later rules match first.
            let next = &mut self.preferences[usize::from(rule.family == Family::Inet6)];
            let number = std::mem::replace(next, next.saturating_sub(1)).to_string();
            let message = format!("the rule has no preference: it gets {number}");
            self.findings.warning("rule-preference", s.place(0), message).help("add preference N");
            words.extend(["preference".to_owned(), number].map(At::assumed));
        }
        Some(Rule { family: rule.family, words, no_track, track_group })
    }

    fn entry(&mut self, object: Object, line: &Line) -> Option<Entry> {
        line.words.first()?;
        let words: Vec<&str> = line.words.iter().map(|word| word.as_str()).collect();
        let report = |e: &ParseError| {
            let near = crate::text::nearest(words[e.word], COMMON_RULE_OPTIONS.into_iter());
            let help = match (object, near) {
                (Object::Route, _) => "write it as for `ip route add`, with long names".to_owned(),
                (_, Some(near)) if e.code == "unknown-option" => format!("did you mean '{near}'?"),
                _ => "write it as for `ip rule add`, with long names".to_owned(),
            };
            self.skip_line(e.code, line.words[e.word].place, &e.to_string(), &help);
        };
        Entry::parse(object, line.family, &words).inspect_err(report).ok()
    }

    fn skip_line(&mut self, code: &'static str, place: Place, why: &str, help: &str) {
        self.findings.warning(code, place, format!("{why}; the line is skipped")).help(help);
    }

    /// Takes keepalived's own options out of a line, and rewrites the values that it reads differently from `ip`.
    fn line(&mut self, s: Stmt<'_>) -> Line {
        let written: Extra = (0..).map_while(|n| Self::text(s, n)).collect();
        let keywords = keywords(&written);
        let mut line = Line { no_track: keywords.contains(&"no_track"), ..Line::default() };

        let mut words = written.iter().cloned().enumerate();
        while let Some((n, mut word)) = words.next() {
            let option = keywords[..n].iter().copied().rfind(|w| *w != "lock").unwrap_or_default();
            let next = written.get(n + 1).map(|next| next.as_str());
            match (option, keywords[n]) {
                (_, "no_track") => continue,
                (_, "track_group") => {
                    line.track_group = words.next().map(|(_, name)| name);
                    continue;
                }
                // Here a family applies only to the gateway.
                ("via" | "gw" | "or", _) | (_, "lock") => {}
                (_, "inet" | "inet6") => {
                    line.family = Some(if word.as_str() == "inet6" { Family::Inet6 } else { Family::Inet });
                    continue;
                }
                (_, "protocol")
                    if !line.no_track && next.is_some_and(|p| !matches!(p, "18" | "keepalived")) =>
                {
                    let message = "protocol has no effect without no_track, as in keepalived".to_owned();
                    self.findings
                        .warning("no-effect", word.place, message)
                        .help("add no_track, or write proto");
                    words.next();
                    continue;
                }
                (_, "features") if next.is_some_and(|feature| !matches!(feature, "ecn" | "lock")) => {
                    self.findings.warning(
                        "unknown-option",
                        word.place,
                        "the only route feature is ecn".to_owned(),
                    );
                    words.next();
                    continue;
                }
                (_, "rto_min") if next != Some("lock") => {
                    let message = "rto_min has no effect without lock, as in keepalived".to_owned();
                    self.findings.warning("no-effect", word.place, message).help("write rto_min lock TIME");
                }
                ("tos" | "dsfield" | "tc", _) => {
                    word.value = self.tos(&word, !keywords[..n].contains(&"encap"));
                }
                (option, _) => word.value = self.translate_value(option, &word),
            }
            line.words.push(word);
        }
        line
    }

    /// Returns the word that means to `ip` what `word` means to keepalived after `option`.
    fn translate_value(&mut self, option: &str, word: &At<String>) -> String {
        let value = word.as_str();
        if time(option, value).is_some_and(|(units, per_ms)| units < MIN_TIME_MS * per_ms) {
            let message = format!("{option} {value} is raised to {MIN_TIME_MS}ms, as in keepalived");
            self.findings.warning("no-effect", word.place, message);
            format!("{MIN_TIME_MS}ms")
        } else if let Some(host) = address_with_bad_length(value) {
            let message =
                format!("{value} has no valid prefix length: it means only {host}, as in keepalived");
            self.findings.warning("bad-address", word.place, message).help("write ADDRESS/LENGTH");
            host.to_string()
        } else {
            value.to_owned()
        }
    }

    /// Returns a type of service in hexadecimal. keepalived reads a plain number as decimal, and `ip` as hexadecimal.
    fn tos(&mut self, word: &At<String>, is_selector: bool) -> String {
        let Some(mut tos) = c_unsigned::<u8>(word) else { return word.value.clone() };
        let is_usable = |tos: u8| !is_selector || tos & ECN_BITS == 0;
        match u8::from_str_radix(word, 16) {
            Ok(hex) if hex != tos && is_usable(hex) => {
                let help = format!("write {hex:#04x} for what it means to ip, or {tos:#04x} for keepalived");
                if !is_usable(tos) {
                    tos = hex;
                }
                let message = format!("tos {} is read as {tos:#04x}", word.value);
                self.findings.warning("ambiguous", word.place, message).help(help);
            }
            _ => {}
        }
        format!("{tos:#04x}")
    }

    /// Drops everything from the first option of the whole route that follows a `nexthop`, as keepalived does.
    fn drop_options_after_next_hops(&mut self, words: &mut Extra) {
        let Some(mut n) = keywords(words).iter().position(|word| *word == "nexthop") else { return };
        while let Some(word) = words.get(n) {
            n += match word.as_str() {
                // An encapsulation has options with the same names as those of a route.
                "encap" => return,
                "nexthop" | "onlink" => 1,
                "via" if words.get(n + 1).is_some_and(|next| next.starts_with("inet")) => 3,
                option if HOP_OPTIONS.contains(&option) => 2,
                other => {
                    let message = format!("'{other}' and the rest of the line have no effect after nexthop");
                    self.findings
                        .warning("no-effect", word.place, message)
                        .help("move it before the first nexthop");
                    return words.truncate(n);
                }
            };
        }
    }
}

fn keywords(words: &Extra) -> Vec<&str> {
    without_names(words.iter().map(|word| word.as_str()))
}

fn is_local_in_main_table(keywords: &[&str], family: Family) -> bool {
    let has = |any: &[&str]| keywords.iter().any(|word| any.contains(word));
    has(&["local", "broadcast"])
        && !has(&["table", "vrf", "proto"])
        && (family == Family::Inet6 || has(&["scope"]))
}

fn address_with_bad_length(word: &str) -> Option<IpAddr> {
    word.split_once('/')?.0.parse().ok().filter(|_| word.parse::<Prefix>().is_err())
}

/// Translates `gw A` to `via A`, and `via A or B` to two next hops.
fn translate_gateways(words: &Extra) -> Extra {
    let keywords = keywords(words);
    let has_hops = keywords.contains(&"or");
    let mut out = Vec::with_capacity(words.len());
    for (word, keyword) in words.iter().zip(keywords) {
        let is_gateway = matches!(keyword, "gw" | "via" | "or");
        if is_gateway && has_hops {
            out.push(At::new("nexthop".to_owned(), word.place));
        }
        out.push(if is_gateway { At::new("via".to_owned(), word.place) } else { word.clone() });
    }
    out
}

//! Reads `static_*` and `track_group` blocks, and the route and rule lines of instances.

mod refused;

use super::{At, Context, name, value::names};
use crate::addr::{Family, Prefix};
use crate::conf::model::{Route, Rule, StaticAddress, TrackGroup};
use crate::conf::read::blocks;
use crate::conf::syntax::Stmt;

/// Reads a `static_ipaddress` block.
pub(super) fn addresses(cx: &mut Context<'_>, stmt: Stmt<'_>, out: &mut Vec<StaticAddress>) {
    let dev = cx.global.default_interface.clone().unwrap_or_else(|| At::assumed("eth0".to_owned()));
    for s in stmt.children() {
        let mut track_group = None;
        let address = cx.vip(s, &dev, |word, n| {
            (word == "track_group").then(|| {
                track_group = Context::text(s, n + 1);
                2
            })
        });
        out.extend(address.map(|address| StaticAddress { address, track_group }));
    }
}

/// Reads a `static_routes` block.
pub(super) fn routes(cx: &mut Context<'_>, stmt: Stmt<'_>, out: &mut Vec<Route>) {
    out.extend(stmt.children().filter_map(|s| cx.route(s)));
}

/// Reads a `static_rules` block.
pub(super) fn rules(cx: &mut Context<'_>, stmt: Stmt<'_>, out: &mut Vec<Rule>) {
    out.extend(stmt.children().filter_map(|s| cx.rule(s)));
}

/// Reads a `track_group` block.
pub(super) fn track_group(cx: &mut Context<'_>, stmt: Stmt<'_>) -> Option<TrackGroup> {
    let keywords = blocks::keywords(blocks::TRACK_GROUP);
    let mut members = Vec::new();
    for s in cx.statements(stmt, keywords) {
        match s.key {
            "group" => members.extend(names(s.stmt)),
            other => cx.assert_unused(other, keywords),
        }
    }
    Some(TrackGroup { name: name(stmt), members })
}

/// The `ip route` options that take a value.
const ROUTE_OPTIONS: [&str; 33] = [
    "via",
    "src",
    "from",
    "to",
    "dev",
    "oif",
    "or",
    "table",
    "metric",
    "preference",
    "priority",
    "proto",
    "protocol",
    "scope",
    "tos",
    "dsfield",
    "mtu",
    "advmss",
    "window",
    "rtt",
    "rttvar",
    "rto_min",
    "ssthresh",
    "cwnd",
    "initcwnd",
    "initrwnd",
    "reordering",
    "features",
    "quickack",
    "congctl",
    "realms",
    "hoplimit",
    "expires",
];

/// The `ip route` options that take no value.
const ROUTE_FLAGS: [&str; 5] = ["onlink", "inet", "inet6", "fastopen_no_cookie", "ttl-propagate"];

/// The preference of the first rule that specifies none.
pub(super) const FIRST_RULE_PREFERENCE: u32 = 16384;

/// The `ip rule` options that take a value.
const RULE_OPTIONS: [&str; 31] = [
    "from",
    "to",
    "tos",
    "dsfield",
    "fwmark",
    "iif",
    "dev",
    "oif",
    "uidrange",
    "ipproto",
    "sport",
    "dport",
    "table",
    "lookup",
    "preference",
    "priority",
    "order",
    "pref",
    "protocol",
    "proto",
    "nat",
    "map-to",
    "realms",
    "goto",
    "type",
    "tun_id",
    "suppress_prefixlength",
    "sup_pl",
    "suppress_ifgroup",
    "sup_group",
    "dscp",
];

/// The `ip rule` options that take no value.
const RULE_FLAGS: [&str; 8] =
    ["not", "l3mdev", "nop", "unreachable", "prohibit", "blackhole", "throw", "unicast"];

/// Separates the arguments for `ip` from keepalived's own options.
struct Words {
    words: Vec<At<String>>,
    no_track: bool,
    track_group: Option<At<String>>,
    family: Family,
}

impl Context<'_> {
    /// Parses a line of `virtual_routes` or `static_routes`.
    pub(super) fn route(&mut self, s: Stmt<'_>) -> Option<Route> {
        let Words { words, no_track, track_group, family } = ip_words(s);
        let words = iproute_words(words);
        let first = words.first()?;
        self.check_addresses(&words, &["via", "src", "from", "to"])?;
        let kinds =
            ["unicast", "local", "broadcast", "multicast", "throw", "unreachable", "prohibit", "blackhole"];
        let named =
            kinds.contains(&first.as_str()) || matches!(first.as_str(), "default" | "to" | "src" | "via");
        if !named && first.parse::<Prefix>().is_err() {
            let message = format!("'{}' is not a valid route destination; the line is skipped", first.value);
            self.findings
                .warning("bad-address", first.place, message)
                .help("write ADDRESS/LENGTH or default first");
            return None;
        }
        self.route_words(&words, named)?;
        self.check_kernel_accepts(&words, refused::route_error(family, &words))?;
        let has_dev = words.iter().any(|w| matches!(w.as_str(), "dev" | "oif" | "nexthop"));
        if !has_dev && !no_track {
            let message =
                "the route names no interface, so a failure of its interface is not detected".to_owned();
            self.findings
                .warning("untracked-route", first.place, message)
                .help("add dev INTERFACE, or no_track");
        }
        Some(Route { family, words: self.clear_host_bits(words), no_track, track_group })
    }

    /// Returns `None` if a word after the destination is not an `ip route` option.
    fn route_words(&mut self, words: &[At<String>], named: bool) -> Option<()> {
        // Encapsulations and next hops have their own syntax, which is validated when the route is installed.
        if words.iter().any(|w| matches!(w.as_str(), "encap" | "nexthop")) {
            return Some(());
        }
        // The destination comes first, after the route type, or after options.
        let (mut n, mut has_destination) = match words[0].as_str() {
            "to" | "src" | "via" => (0, false),
            _ if !named || words[0].as_str() == "default" => (1, true),
            _ => (2, true),
        };
        while let Some(word) = words.get(n) {
            n += if ROUTE_OPTIONS.contains(&word.as_str()) {
                // Two-word values: `mtu lock N` and `via inet6 ADDRESS`.
                let longer = |w: &At<String>| matches!(w.as_str(), "lock" | "inet" | "inet6");
                if words.get(n + 1).is_some_and(longer) { 3 } else { 2 }
            } else if ROUTE_FLAGS.contains(&word.as_str()) {
                1
            } else if !has_destination && (word.as_str() == "default" || word.parse::<Prefix>().is_ok()) {
                has_destination = true;
                1
            } else {
                let message = format!("'{}' is not a route option; the line is skipped", word.value);
                let help = "write it as for `ip route add`, with long names";
                self.findings.warning("unknown-option", word.place, message).help(help);
                return None;
            };
        }
        Some(())
    }

    /// Clears the host bits of the route's destination.
    fn clear_host_bits(&mut self, mut words: Vec<At<String>>) -> Vec<At<String>> {
        let mut value = false;
        for word in &mut words {
            // The value of an option is not a destination.
            let destination = !std::mem::replace(
                &mut value,
                *word.value != *"to" && ROUTE_OPTIONS.contains(&word.as_str()),
            );
            let Some(network) = refused::network(word).filter(|_| destination) else { continue };
            let message = format!("{} has host bits set: {network} is used as the destination", word.value);
            self.findings.warning("host-bits", word.place, message).help(format!("write {network}"));
            word.value = network.to_string();
        }
        words
    }

    /// Reports the line and returns `None` if the kernel would always reject it. `known_error` is a reason that the caller
    /// has already found.
    fn check_kernel_accepts(&mut self, words: &[At<String>], known_error: Option<&str>) -> Option<()> {
        let mixed = refused::mixes_families(words).then_some("the line mixes IPv4 and IPv6 addresses");
        let line = known_error.or(mixed).map(|why| (words[0].place, why.to_owned()));
        let value = |pair: &[At<String>]| {
            let why = refused::value_error(&pair[0], &pair[1])?;
            Some((pair[1].place, format!("'{}' after {} is {why}", pair[1].value, pair[0].value)))
        };
        let Some((place, why)) = line.or_else(|| words.windows(2).find_map(value)) else { return Some(()) };
        let message = format!("{why}; the line is skipped");
        self.findings
            .warning("never-accepted", place, message)
            .help("correct the line; the kernel would always reject it");
        None
    }

    /// Parses a line of `virtual_rules` or `static_rules`.
    pub(super) fn rule(&mut self, s: Stmt<'_>) -> Option<Rule> {
        let Words { mut words, no_track, track_group, family } = ip_words(s);
        let first = words.first()?;
        self.check_addresses(&words, &["from", "to"])?;
        self.rule_words(&words)?;
        self.check_kernel_accepts(&words, None)?;
        let first = At::new((), first.place);
        let given = words.iter().any(|w| matches!(w.as_str(), "preference" | "priority" | "order" | "pref"));
        if !given && words.iter().any(|w| w.as_str() == "goto") {
            let message = "a rule with goto needs a preference; the line is skipped".to_owned();
            self.findings.warning("rule-preference", first.place, message).help("add preference N");
            return None;
        }
        if !given {
            let number = self.preference(family).to_string();
            let message = format!("the rule has no preference: it gets {number}");
            self.findings.warning("rule-preference", first.place, message).help("add preference N");
            words.extend(["preference".to_owned(), number].map(At::assumed));
        }
        Some(Rule { family, words, no_track, track_group })
    }

    /// Assigns the next default preference. As in keepalived (measured), each family counts down through the file, so
    /// later rules match first.
    fn preference(&mut self, family: Family) -> u32 {
        let next = &mut self.preferences[usize::from(family == Family::Inet6)];
        std::mem::replace(next, next.saturating_sub(1))
    }

    /// Returns `None` if a word is not an `ip rule` option.
    fn rule_words(&mut self, words: &[At<String>]) -> Option<()> {
        let mut n = 0;
        while let Some(word) = words.get(n) {
            let valued = RULE_OPTIONS.contains(&word.as_str());
            if valued && words.get(n + 1).is_none() {
                let message = format!("{} has no value; the line is skipped", word.value);
                self.findings.warning("missing-value", word.place, message);
                return None;
            }
            if !valued && !RULE_FLAGS.contains(&word.as_str()) {
                let message = format!("'{}' is not a rule option; the line is skipped", word.value);
                let near = crate::text::nearest(word, RULE_OPTIONS.into_iter());
                let finding = self.findings.warning("unknown-option", word.place, message);
                finding.help(
                    near.map_or("'man ip-rule' lists them".to_owned(), |n| format!("did you mean '{n}'?")),
                );
                return None;
            }
            n += if valued { 2 } else { 1 };
        }
        Some(())
    }

    /// Returns `None` if an option that takes an address has an invalid one.
    fn check_addresses(&mut self, words: &[At<String>], before: &[&str]) -> Option<()> {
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

/// Translates keepalived's syntax for `ip route`: `gw A` becomes `via A`, and `via A or B` two next hops.
fn iproute_words(words: Vec<At<String>>) -> Vec<At<String>> {
    let hops = words.iter().any(|w| w.as_str() == "or");
    let mut out = Vec::with_capacity(words.len());
    for word in words {
        let via = matches!(word.as_str(), "gw" | "via" | "or");
        if via && hops {
            out.push(At::new("nexthop".to_owned(), word.place));
        }
        out.push(if via { At::new("via".to_owned(), word.place) } else { word });
    }
    out
}

fn ip_words(s: Stmt<'_>) -> Words {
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

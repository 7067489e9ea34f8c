//! Finds a configured route or rule in the output of `ip -json`.
//!
//! `ip` deletes the first route or rule that matches the given selectors, even if it has further ones or another metric.
//! vrrpd therefore lists the candidates first and removes only exact matches, never the entries of other programs.

use serde_json::Value;

use crate::config::IpLine;

/// How an `ip` keyword is used to identify a route or rule.
enum Keyword {
    /// `ip show` accepts the keyword as a filter. The JSON output has the value under these keys.
    Filter(&'static [&'static str]),
    /// `ip show` cannot filter by the keyword, but the JSON output has the value under this key.
    OutputOnly(&'static str),
    /// The metric or preference: compared as a number.
    Rank,
    /// The keyword does not distinguish routes or rules.
    Other,
}

/// Classifies an `ip route` keyword that takes a value.
fn route_keyword(word: &str) -> Keyword {
    match word {
        "via" => Keyword::Filter(&["gateway", "via"]),
        "src" => Keyword::Filter(&["prefsrc"]),
        "tos" | "dsfield" => Keyword::Filter(&["tos"]),
        "dev" | "oif" | "table" | "proto" | "protocol" => Keyword::Filter(&[]),
        "from" => Keyword::OutputOnly("from"),
        "metric" | "preference" | "priority" => Keyword::Rank,
        _ => Keyword::Other,
    }
}

/// Classifies an `ip rule` keyword that takes a value.
fn rule_keyword(word: &str) -> Keyword {
    match word {
        "from" => Keyword::Filter(&["src"]),
        "to" => Keyword::Filter(&["dst"]),
        "tos" | "dsfield" => Keyword::Filter(&["tos"]),
        "fwmark" => Keyword::Filter(&["fwmark"]),
        "iif" | "dev" => Keyword::Filter(&["iif"]),
        "oif" => Keyword::Filter(&["oif"]),
        "uidrange" => Keyword::Filter(&["uid_start"]),
        "ipproto" => Keyword::Filter(&["ipproto"]),
        "sport" => Keyword::Filter(&["sport", "sport_start"]),
        "dport" => Keyword::Filter(&["dport", "dport_start"]),
        "table" | "lookup" => Keyword::Filter(&["table"]),
        // `ip rule show` accepts this filter but ignores it.
        "proto" | "protocol" => Keyword::OutputOnly("protocol"),
        "goto" => Keyword::OutputOnly("goto"),
        "type" => Keyword::OutputOnly("action"),
        "nat" | "map-to" => Keyword::OutputOnly("nat"),
        "tun_id" => Keyword::OutputOnly("tun_id"),
        "dscp" => Keyword::OutputOnly("dscp"),
        "suppress_prefixlength" | "sup_pl" => Keyword::OutputOnly("suppress_prefixlen"),
        "suppress_ifgroup" | "sup_group" => Keyword::OutputOnly("suppress_ifgroup"),
        "preference" | "priority" | "order" | "pref" => Keyword::Rank,
        _ => Keyword::Other,
    }
}

/// The JSON keys in which two routes with the same destination, table and protocol may differ.
const ROUTE_KEYS: [&str; 9] =
    ["gateway", "via", "prefsrc", "tos", "type", "from", "nexthops", "nhid", "encap"];
/// The JSON keys in which two rules may differ.
const RULE_KEYS: [&str; 20] = [
    "src",
    "dst",
    "tos",
    "fwmark",
    "iif",
    "oif",
    "uid_start",
    "ipproto",
    "sport",
    "sport_start",
    "dport",
    "dport_start",
    "goto",
    "action",
    "nat",
    "tun_id",
    "dscp",
    "suppress_prefixlen",
    "suppress_ifgroup",
    "not",
];

/// A removal command for a route or rule, with the query and the criteria that identify its target.
pub(super) struct ExactMatchQuery<'a> {
    pub(super) line: &'a str,
    family: &'a str,
    route: bool,
    /// The `show` command for `ip -json`.
    pub(super) query: String,
    /// The keys that the route or rule has in JSON.
    keys: Vec<&'static str>,
    /// Keys that the query cannot filter by, with their values where these can be compared.
    shown: Vec<(&'static str, Option<&'a str>)>,
    rank: Option<u64>,
    has_table: bool,
}

impl<'a> ExactMatchQuery<'a> {
    /// Builds the query for an [`IpLine::remove`] command such as `-4 route del ...`. Returns `None` if it is too short.
    pub(super) fn new(line: &'a str) -> Option<Self> {
        let mut words = line.split_whitespace();
        let (family, what, _del) = (words.next()?, words.next()?, words.next()?);
        let (route, query) = (what == "route", format!("{what} show"));
        let mut search = Self {
            line,
            family,
            route,
            query,
            keys: Vec::new(),
            shown: Vec::new(),
            rank: None,
            has_table: false,
        };
        let words: Vec<&str> = words.collect();
        if route {
            search.route(&words);
        } else {
            search.rule(&words);
        }
        Some(search)
    }

    /// Returns the address family as an `ip` option: `-4` or `-6`.
    pub(super) fn family(&self) -> &'a str {
        self.family
    }

    fn add_filter(&mut self, words: &[&str]) {
        for word in words {
            self.query.push(' ');
            self.query.push_str(word);
        }
    }

    fn show(&mut self, key: &'static str, value: Option<&'a str>) {
        self.keys.push(key);
        self.shown.push((key, value));
    }

    fn route(&mut self, words: &[&'a str]) {
        let mut n = 0;
        while let Some(word) = words.get(n) {
            let value = words.get(n + 1).copied().unwrap_or_default();
            match *word {
                "unicast" => {}
                word if IpLine::ROUTE_TYPES.contains(&word) => {
                    self.add_filter(&["type", word]);
                    self.keys.push("type");
                }
                // The rest of the line lists next hops, all of which the kernel compares on removal.
                "nexthop" => return self.show("nexthops", None),
                "encap" => {
                    self.keys.extend(["gateway", "via"]);
                    return self.show("encap", None);
                }
                "to" => {
                    self.add_filter(&["exact", value]);
                    n += 1;
                }
                "onlink" | "lock" | "inet" | "inet6" | "fastopen_no_cookie" | "ttl-propagate" => {}
                text if text == "default"
                    || text.starts_with(|c: char| c.is_ascii_digit())
                    || text.contains(':') =>
                {
                    self.add_filter(&["exact", text]);
                }
                text => {
                    self.add_option(text, value, &route_keyword(text));
                    n += 1;
                }
            }
            n += 1;
        }
    }

    fn rule(&mut self, words: &[&'a str]) {
        let mut n = 0;
        while let Some(word) = words.get(n) {
            let value = words.get(n + 1).copied().unwrap_or_default();
            match *word {
                "not" => {
                    self.add_filter(&["not"]);
                    self.keys.push("not");
                }
                "unreachable" | "prohibit" | "blackhole" | "throw" => self.show("action", Some(word)),
                "l3mdev" | "nop" | "unicast" => {}
                // Not a selector: `ip` prints "all" for every rule without one.
                "from" | "to" if matches!(value, "all" | "any" | "default") => n += 1,
                text => {
                    self.add_option(text, value, &rule_keyword(text));
                    n += 1;
                }
            }
            n += 1;
        }
    }

    fn add_option(&mut self, word: &str, value: &'a str, kind: &Keyword) {
        self.has_table |= matches!(word, "table" | "lookup");
        match *kind {
            Keyword::Filter(keys) => {
                // `via inet6 ADDR` has two arguments. The kernel compares it on removal.
                if !value.starts_with("inet") {
                    self.add_filter(&[word, value]);
                }
                self.keys.extend(keys);
            }
            Keyword::OutputOnly(key) => self.show(key, Some(value)),
            Keyword::Rank => self.rank = value.parse().ok(),
            Keyword::Other => {}
        }
    }

    /// Returns the commands that remove the routes or rules in `found` that match the configured one exactly.
    pub(super) fn removals(&self, found: &Value) -> Vec<String> {
        let found = found.as_array().map_or(&[][..], Vec::as_slice);
        let mut ranks: Vec<u64> = found.iter().map(|f| self.rank_of(f)).collect();
        ranks.sort_unstable();
        ranks.dedup();
        ranks.retain(|r| self.is_rank(*r));
        // The kernel removes the first of two with the same rank, which may be the foreign one.
        ranks.retain(|r| found.iter().filter(|f| self.rank_of(f) == *r).all(|f| self.is_exact_match(f)));
        ranks.into_iter().map(|r| self.removal(r)).collect()
    }

    /// Returns true if the route or rule exists. Adding a rule without a preference again would duplicate it, so such a
    /// rule counts as present if any candidate has our protocol number, or if `ip` rejected the query.
    pub(super) fn exists(&self, found: &Value) -> bool {
        let has_rank = self.route || self.rank.is_some();
        let Some(found) = found.as_array() else { return !has_rank };
        let shown = |f: &Value| self.shown.iter().all(|(key, value)| value_matches(f, key, *value));
        let marked = |f: &Value| {
            self.shown
                .iter()
                .filter(|(key, _)| *key == "protocol")
                .all(|(key, value)| value_matches(f, key, *value))
        };
        found.iter().any(|f| if has_rank { self.is_rank(self.rank_of(f)) && shown(f) } else { marked(f) })
    }

    fn rank_of(&self, found: &Value) -> u64 {
        found[if self.route { "metric" } else { "priority" }].as_u64().unwrap_or(0)
    }

    /// Returns true if a metric or preference matches. For a rule without a preference any value does: the kernel chose it.
    fn is_rank(&self, rank: u64) -> bool {
        match self.rank {
            Some(wanted) => wanted == rank,
            None => !self.route || rank == 0,
        }
    }

    /// Returns true if a listed route or rule has all attributes of the configured one and no others.
    fn is_exact_match(&self, found: &Value) -> bool {
        let keys = if self.route { &ROUTE_KEYS[..] } else { &RULE_KEYS[..] };
        let foreign =
            |key: &str| !self.keys.contains(&key) && found[key] != Value::Null && found[key] != "all";
        // `ip` prints a flag as a key with the value null.
        let flagged = found.get("not").is_some() && !self.keys.contains(&"not");
        !self.is_in_other_table(found)
            && !flagged
            && !keys.iter().any(|k| foreign(k))
            && self.shown.iter().all(|(key, value)| value_matches(found, key, *value))
    }

    /// Returns true if the configured rule names no table, which means the main table, and `found` refers to another
    /// one.
    fn is_in_other_table(&self, found: &Value) -> bool {
        !self.route && !self.has_table && found["table"].as_str().is_some_and(|t| t != "main")
    }

    /// Returns the removal command, with the preference that the kernel chose if none is configured.
    fn removal(&self, rank: u64) -> String {
        let has_rank = self.route || self.rank.is_some();
        if has_rank { self.line.to_owned() } else { format!("{} preference {rank}", self.line) }
    }
}

/// Compares a JSON value with a configured one. Another notation counts as a mismatch, so that nothing is removed in doubt.
fn value_matches(found: &Value, key: &str, value: Option<&str>) -> bool {
    match (&found[key], value) {
        (Value::Null, _) => false,
        (_, None) => true,
        // /etc/iproute2 may give protocol 18 a name.
        (Value::String(text), Some("18")) if text == "keepalived" => true,
        (Value::String(text), Some(value)) => text == value,
        (number, Some(value)) => value.parse().is_ok_and(|value: u64| number.as_u64() == Some(value)),
    }
}

#[cfg(test)]
mod tests;

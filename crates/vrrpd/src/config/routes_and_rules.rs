//! Configured routes and rules, as commands for `ip`.

use std::fmt;

use lvs_core::addr::Family;
use lvs_core::conf::model;

const METRIC_KEYWORDS: [&str; 3] = ["metric", "preference", "priority"];
/// The kernel's default metric for IPv6 routes. Removal commands state it, or they would match any metric.
const IPV6_DEFAULT_METRIC: &str = "metric 1024";
const MARK: &str = "protocol 18";

/// A configured route or policy rule, as a pair of `ip` commands.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IpLine {
    /// The `ip` arguments that add the route or rule.
    pub add: String,
    /// The `ip` arguments that remove the route or rule.
    pub remove: String,
    /// `no_track`: the route or rule is not restored if someone deletes it.
    pub no_track: bool,
}

impl IpLine {
    /// The protocol number that marks routes and rules as ours, unless they name their own (`RTPROT_KEEPALIVED`).
    pub const PROTOCOL: u8 = 18;
    /// The route types, which precede the destination.
    pub const ROUTE_TYPES: [&str; 8] =
        ["unicast", "local", "broadcast", "multicast", "throw", "unreachable", "prohibit", "blackhole"];

    /// Converts routes and rules, keeping their order.
    pub fn all(routes: &[model::Route], rules: &[model::Rule]) -> Vec<Self> {
        let routes = routes.iter().map(|r| Self::new(r.family, "route", &r.words, r.no_track));
        routes.chain(rules.iter().map(|r| Self::new(r.family, "rule", &r.words, r.no_track))).collect()
    }

    fn new(family: Family, object: &str, words: &model::Extra, no_track: bool) -> Self {
        let words: Vec<&str> = words.iter().map(|word| word.value.as_str()).collect();
        let has_protocol = words.iter().any(|word| matches!(*word, "proto" | "protocol"));
        let needs_metric = family == Family::Inet6
            && object == "route"
            && !words.iter().any(|word| METRIC_KEYWORDS.contains(word));
        let family = if family == Family::Inet { "-4" } else { "-6" };
        let arguments = if has_protocol { words.join(" ") } else { append(&words.join(" "), MARK) };
        let add = format!("{family} {object} add {arguments}");
        let arguments = if needs_metric { append(&arguments, IPV6_DEFAULT_METRIC) } else { arguments };
        Self { add, remove: format!("{family} {object} del {arguments}"), no_track }
    }

    /// Returns true if the route or rule carries [`IpLine::PROTOCOL`].
    pub fn is_marked(&self) -> bool {
        let mut words = self.add.split(' ').skip_while(|word| !matches!(*word, "proto" | "protocol"));
        matches!(words.nth(1), Some("18" | "keepalived"))
    }

    /// Returns the command that adds a route in front of another one with the same destination and metric. `None` for a rule.
    pub fn prepend(&self) -> Option<String> {
        let (family, arguments) = self.add.split_once(" route add ")?;
        Some(format!("{family} route prepend {arguments}"))
    }

    /// Returns true if this is a changed version of the route `old`, so that a removal of `old` could match it.
    pub fn replaces(&self, old: &Self) -> bool {
        self != old && self.route_key().is_some_and(|key| Some(key) == old.route_key())
    }

    /// Returns family, destination, table, metric and type of service. `None` for a rule.
    fn route_key(&self) -> Option<[&str; 5]> {
        let words: Vec<&str> = self.add.split(' ').collect();
        let value = |names: &[&str]| words.windows(2).find(|w| names.contains(&w[0])).map(|w| w[1]);
        let [family, "route", _, first, ..] = words[..] else { return None };
        let destination = value(&["to"]).or_else(|| value(&Self::ROUTE_TYPES)).unwrap_or(first);
        let [table, metric, tos] = [&["table"][..], &METRIC_KEYWORDS, &["tos", "dsfield"]]
            .map(|names| value(names).unwrap_or_default());
        Some([family, destination, table, metric, tos])
    }

    /// Returns an `ip` command without its family and action, such as `route 10.9.0.0/16 dev ens192 protocol 18`.
    pub fn describe(command: &str) -> String {
        match command.splitn(4, ' ').collect::<Vec<_>>()[..] {
            [_, object, _, arguments] => format!("{object} {arguments}"),
            _ => command.to_owned(),
        }
    }
}

impl fmt::Display for IpLine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&Self::describe(&self.add))
    }
}

/// Appends an option. It goes before any next hops, after which `ip` accepts nothing else.
fn append(arguments: &str, option: &str) -> String {
    match arguments.split_once(" nexthop ") {
        Some((route, hops)) => format!("{route} {option} nexthop {hops}"),
        None => format!("{arguments} {option}"),
    }
}

#[cfg(test)]
mod tests {
    use lvs_core::conf::At;

    use super::*;

    fn line(family: Family, object: &str, text: &str) -> IpLine {
        IpLine::new(family, object, &text.split(' ').map(|w| At::assumed(w.to_owned())).collect(), false)
    }

    fn route(text: &str) -> IpLine {
        line(Family::Inet, "route", text)
    }

    #[test]
    fn lines_are_marked_unless_they_name_a_protocol() {
        let marked = route("10.0.0.0/8 via 192.168.15.1");
        assert_eq!(marked.add, "-4 route add 10.0.0.0/8 via 192.168.15.1 protocol 18");
        assert_eq!(marked.remove, "-4 route del 10.0.0.0/8 via 192.168.15.1 protocol 18");
        assert_eq!(marked.to_string(), "route 10.0.0.0/8 via 192.168.15.1 protocol 18");
        let rule = line(Family::Inet6, "rule", "from fd00::1 table 7");
        assert_eq!(rule.add, "-6 rule add from fd00::1 table 7 protocol 18");
        assert_eq!(rule.remove, "-6 rule del from fd00::1 table 7 protocol 18");
        assert_eq!(
            [marked, route("10.0.0.0/8 dev x protocol 186")].map(|line| line.is_marked()),
            [true, false]
        );
    }

    #[test]
    fn a_route_replaces_one_with_the_same_destination_table_and_metric() {
        let old = route("10.9.0.0/16 via 10.0.0.1");
        for (new, replaces) in [
            ("10.9.0.0/16 via 10.0.0.1 mtu 1400", true),
            ("src 10.0.0.9 to 10.9.0.0/16 via 10.0.0.1", true),
            ("blackhole 10.9.0.0/16", true),
            ("10.9.0.0/16 via 10.0.0.1", false),
            ("10.9.0.0/16 via 10.0.0.1 table 7", false),
            ("10.9.0.0/16 via 10.0.0.1 metric 5", false),
            ("10.9.0.0/24 via 10.0.0.1", false),
        ] {
            assert_eq!(route(new).replaces(&old), replaces, "{new}");
        }
    }

    #[test]
    fn the_mark_comes_before_next_hops() {
        let expected = "-4 route del 10.9.0.0/16 protocol 18 nexthop via 10.0.0.1 nexthop via 10.0.0.2";
        assert_eq!(route("10.9.0.0/16 nexthop via 10.0.0.1 nexthop via 10.0.0.2").remove, expected);
    }

    #[test]
    fn the_removal_of_an_ipv6_route_matches_no_other_metric() {
        let removal = |text| line(Family::Inet6, "route", text).remove;
        assert_eq!(removal("fd08::/64 dev x metric 5"), "-6 route del fd08::/64 dev x metric 5 protocol 18");
        assert_eq!(removal("fd09::/64 dev x"), "-6 route del fd09::/64 dev x protocol 18 metric 1024");
    }
}

//! Configured routes and rules, and their form in the state file.

use std::collections::BTreeSet;
use std::fmt;
use std::net::IpAddr;

use lvs_core::addr::{Family, Prefix};
use lvs_core::conf::{Config, model};
use lvs_core::routing::{Entry, Object, without_names};

const INTERFACE: &[&str] = &["dev", "oif"];

/// The IPv4 gateways of all routes in a configuration, each with its interface if the route names one.
#[derive(Default)]
pub struct Gateways(BTreeSet<(IpAddr, Option<String>)>);

impl Gateways {
    /// Collects the gateways of the static and virtual routes.
    pub fn of(config: &Config) -> Self {
        let mut gateways = BTreeSet::new();
        for route in
            config.instances.iter().flat_map(|instance| &instance.routes).chain(&config.static_routes)
        {
            let words: Vec<&str> = route.words.iter().map(|word| word.as_str()).collect();
            for hop in words.split(|word| *word == "nexthop") {
                if let Some(Ok(gateway)) = value(hop, &["inet"]).or(value(hop, &["via"])).map(str::parse) {
                    gateways.insert((IpAddr::V4(gateway), value(hop, INTERFACE).map(str::to_owned)));
                }
            }
        }
        Self(gateways)
    }

    /// Returns true if a gateway may depend on a route to `network` on the interface `dev`.
    fn are_behind(&self, network: Prefix, dev: Option<&str>) -> bool {
        self.0.iter().any(|(gateway, interface)| match interface {
            Some(interface) => network.contains(*gateway) && dev == Some(interface),
            // A default route must not draw the gateways of other interfaces to its own.
            None => network.contains(*gateway) && network.len > 0,
        })
    }
}

/// A configured route or policy rule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IpLine {
    /// Whether this is a route or a rule.
    pub object: Object,
    /// The route or rule.
    pub entry: Entry,
    /// The form in the state file: the `ip` arguments that would remove the route or rule.
    pub remove: String,
    /// `no_track`: the route or rule is not restored if someone deletes it.
    pub no_track: bool,
    description: String,
}

impl IpLine {
    /// The protocol number that marks routes and rules as ours, unless they name their own (`RTPROT_KEEPALIVED`).
    pub const PROTOCOL: u8 = 18;

    /// Converts routes and rules, keeping their order. A route that leads to one of `gateways` gets scope link.
    pub fn all<'a>(
        routes: impl IntoIterator<Item = &'a model::Route>,
        rules: impl IntoIterator<Item = &'a model::Rule>,
        gateways: &Gateways,
    ) -> Vec<Self> {
        let routes =
            routes.into_iter().map(|r| Self::new(Object::Route, r.family, &r.words, r.no_track, gateways));
        let rules =
            rules.into_iter().map(|r| Self::new(Object::Rule, r.family, &r.words, r.no_track, gateways));
        // The configuration parser has skipped the invalid lines.
        routes.chain(rules).flatten().collect()
    }

    fn new(
        object: Object,
        family: Family,
        words: &model::Extra,
        no_track: bool,
        gateways: &Gateways,
    ) -> Option<Self> {
        let mut words: Vec<&str> = words.iter().map(|word| word.as_str()).collect();
        let noun = if object == Object::Route { "route" } else { "rule" };
        // keepalived rejects `proto`, so such a line was written for `ip`.
        let is_keepalived_route = object == Object::Route && find(&words, &["proto"]).is_none();
        add_default(&mut words, &["protocol", "proto"], "18");
        let description = format!("{noun} {}", words.join(" "));
        // The kernel finds a gateway only through a route with scope link, which is the default of `ip`.
        let destination = Entry::parse(object, Some(family), &words).ok()?.route_destination();
        let leads_to_gateway =
            destination.is_some_and(|to| gateways.are_behind(to, value(&words, INTERFACE)));
        if is_keepalived_route && !leads_to_gateway {
            add_keepalived_defaults(&mut words, family);
        }
        let entry = Entry::parse(object, Some(family), &words).ok()?;
        let remove =
            format!("{} {noun} del {}", if family == Family::Inet { "-4" } else { "-6" }, words.join(" "));
        Some(Self { object, entry, remove, no_track, description })
    }

    /// Parses a line of the state file.
    pub fn from_state_file(remove: &str) -> Option<Self> {
        let words: Vec<&str> = remove.split_ascii_whitespace().collect();
        let [family, noun, "del", arguments @ ..] = &words[..] else { return None };
        let family = if *family == "-6" { Family::Inet6 } else { Family::Inet };
        let object = if *noun == "rule" { Object::Rule } else { Object::Route };
        let parse = |words: &[&str]| Entry::parse(object, Some(family), words).ok();
        // Version 0.2.0 passed any encapsulation to `ip`. For a removal it only matters that there is one.
        let entry = parse(arguments).or_else(|| {
            let (before, encap) = arguments.split_at(arguments.iter().position(|word| *word == "encap")?);
            (1..=encap.len())
                .find_map(|end| parse(&[before, &["encap", "mpls", "0"], &encap[end..]].concat()))
        })?;
        let description = format!("{noun} {}", arguments.join(" "));
        Some(Self { object, entry, remove: remove.to_owned(), no_track: false, description })
    }

    /// Returns true if this is a route with `src` and this address.
    pub fn has_source(&self, address: IpAddr) -> bool {
        let words: Vec<&str> = self.description.split(' ').collect();
        value(&words, &["src"]).is_some_and(|word| word.parse() == Ok(address))
    }

    /// Returns true if the route or rule carries [`IpLine::PROTOCOL`].
    pub fn is_marked(&self) -> bool {
        self.entry.has_protocol(Self::PROTOCOL)
    }
}

impl fmt::Display for IpLine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.description)
    }
}

/// Returns the position of the first of these options.
fn find(words: &[&str], options: &[&str]) -> Option<usize> {
    without_names(words.iter().copied()).iter().position(|word| options.contains(word))
}

fn value<'a>(words: &[&'a str], options: &[&str]) -> Option<&'a str> {
    words.get(find(words, options)? + 1).copied()
}

/// States the defaults in which keepalived differs from `ip` (measured). The state file has those of `ip`.
fn add_keepalived_defaults(words: &mut Vec<&str>, family: Family) {
    let has = |any: &[&str]| find(words, any).is_some();
    match (has(&["local", "broadcast", "anycast"]), family) {
        // keepalived cannot install this route, because its default scope is too wide.
        (true, Family::Inet) if !has(&["scope"]) => {}
        (true, _) => add_default(words, &["table", "vrf"], "main"),
        (false, Family::Inet) if !has(&["via", "nexthop"]) => add_default(words, &["scope"], "global"),
        (false, _) => {}
    }
}

/// Adds the option `names[0]` unless the line has one of `names`. It goes before any next hops, as `ip` requires.
fn add_default<'a>(words: &mut Vec<&'a str>, names: &[&'a str], value: &'a str) {
    if find(words, names).is_none() {
        let end = find(words, &["nexthop"]).unwrap_or(words.len());
        words.splice(end..end, [names[0], value]);
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use lvs_core::conf::{At, Env, NoFiles, parse};

    use super::*;

    pub(crate) fn route(text: &str) -> IpLine {
        let words = text.split(' ').map(|word| At::assumed(word.to_owned())).collect();
        IpLine::new(Object::Route, Family::Inet, &words, false, &Gateways::default()).unwrap()
    }

    #[test]
    fn the_state_file_has_the_mark_and_the_defaults_of_keepalived() {
        for (text, arguments, is_marked) in [
            ("10.0.0.0/8 via 10.0.0.1", "10.0.0.0/8 via 10.0.0.1 protocol 18", true),
            ("10.0.0.0/8 dev x proto 186", "10.0.0.0/8 dev x proto 186", false),
            ("10.0.0.0/8 dev x", "10.0.0.0/8 dev x protocol 18 scope global", true),
            (
                "10.0.0.0/8 nexthop dev x nexthop dev y",
                "10.0.0.0/8 protocol 18 nexthop dev x nexthop dev y",
                true,
            ),
            (
                "local 10.0.0.1 dev lo scope host",
                "local 10.0.0.1 dev lo scope host protocol 18 table main",
                true,
            ),
        ] {
            let line = route(text);
            assert_eq!((&line.remove, line.is_marked()), (&format!("-4 route del {arguments}"), is_marked));
            assert_eq!(IpLine::from_state_file(&line.remove).unwrap().entry, line.entry);
        }
    }

    #[test]
    fn a_route_to_a_gateway_keeps_scope_link() {
        let text = "static_routes {\n192.0.2.1/32 dev x\n192.0.2.2/32 dev x\n192.0.2.0/24 dev x\ndefault dev y\n}\n\
                    vrrp_instance V {\ninterface x\nvirtual_router_id 1\nvirtual_ipaddress {\n10.0.0.1\n}\n\
                    virtual_routes {\ndefault via 192.0.2.1\n}\n}\n";
        let (config, _) = parse("f", text.as_bytes(), &mut NoFiles, &Env::default());
        let lines = IpLine::all(&config.static_routes, [], &Gateways::of(&config));
        assert_eq!(lines[0].entry, route("192.0.2.1/32 dev x scope link").entry);
        assert_eq!(lines[1].entry, route("192.0.2.2/32 dev x scope global").entry);
        assert_eq!(lines[2].entry, route("192.0.2.0/24 dev x scope link").entry);
        assert_eq!(lines[3].entry, route("default dev y scope global").entry);
    }

    #[test]
    fn inet_selects_ipv4_despite_an_ipv6_gateway() {
        let text = b"static_routes {\ninet default via inet6 fe80::1 dev x\n}\n";
        let (config, _) = parse("f", text, &mut NoFiles, &Env::default());
        assert_eq!(config.static_routes[0].family, Family::Inet);
    }

    #[test]
    fn lines_of_earlier_releases_keep_their_meaning() {
        let entry = |arguments| IpLine::from_state_file(&format!("-4 route del {arguments}")).unwrap().entry;
        for (old, new) in [
            ("10.0.0.0/8 dev x protocol 18", "10.0.0.0/8 dev x scope link"),
            ("local 10.0.0.1 dev lo protocol 18", "local 10.0.0.1 dev lo scope host table local"),
            ("10.0.0.0/8 tos 10 via 10.0.0.1 protocol 18", "10.0.0.0/8 tos 0x10 via 10.0.0.1"),
            (
                "10.0.0.0/8 encap bpf xmit obj a.o section b via 10.0.0.1 protocol 18",
                "10.0.0.0/8 encap mpls 0 via 10.0.0.1",
            ),
        ] {
            assert_eq!(entry(old), route(new).entry, "{old}");
        }
    }
}

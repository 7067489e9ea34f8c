//! Parses and validates the lines of `virtual_routes` and `static_routes`.

use std::net::{IpAddr, Ipv4Addr};

use super::context::Context;
use super::ip_common::{Words, ip_words};
use crate::addr::{Family, Prefix};
use crate::conf::At;
use crate::conf::model::Route;
use crate::conf::syntax::Stmt;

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
        self.check_kernel_accepts(&words, route_error(family, &words))?;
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
            let Some(network) = network(word).filter(|_| destination) else { continue };
            let message = format!("{} has host bits set: {network} is used as the destination", word.value);
            self.findings.warning("host-bits", word.place, message).help(format!("write {network}"));
            word.value = network.to_string();
        }
        words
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

/// Returns the reason if the kernel always rejects this route.
fn route_error(family: Family, words: &[At<String>]) -> Option<&'static str> {
    let has = |all: &[&str]| words.iter().any(|w| all.contains(&w.as_str()));
    let (gateway, dev) = (has(&["via", "nexthop"]), has(&["dev", "oif"]));
    let has_host_scope =
        words.windows(2).any(|pair| pair[0].as_str() == "scope" && pair[1].as_str() == "host");
    if has(&["blackhole", "unreachable", "prohibit", "throw"]) {
        let is_invalid = family == Family::Inet && (gateway || dev);
        is_invalid.then_some("this type of route takes neither via nor dev")
    } else if !gateway && !dev && !has(&["encap"]) {
        Some("the route has neither via nor dev")
    } else {
        (gateway && has_host_scope).then_some("a route with scope host cannot have a gateway")
    }
}

/// Returns the network of an IPv4 destination with host bits, which the kernel rejects: 10.0.0.0/24 for `10.0.0.1/24`.
fn network(destination: &str) -> Option<Prefix> {
    let prefix: Prefix = destination.parse().ok()?;
    let IpAddr::V4(addr) = prefix.addr else { return None };
    let mask = u32::MAX.checked_shl(32 - u32::from(prefix.len)).unwrap_or(0);
    let network = Ipv4Addr::from(u32::from(addr) & mask);
    (network != addr).then(|| Prefix { addr: network.into(), len: prefix.len })
}

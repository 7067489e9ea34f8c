//! Detects routes and rules that `ip` or the kernel always rejects. Measured with iproute2 6.1 and Linux 6.18.

use std::net::{IpAddr, Ipv4Addr};

use crate::addr::{Family, Prefix};
use crate::conf::At;
use crate::conf::read::instance::MAX_INTERFACE_NAME_BYTES;

/// Returns the reason if `value` is never valid for the option.
pub(super) fn value_error(word: &str, value: &str) -> Option<&'static str> {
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

/// Returns the reason if the kernel always rejects this route.
pub(super) fn route_error(family: Family, words: &[At<String>]) -> Option<&'static str> {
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

/// Returns true if the line mixes IPv4 and IPv6, which only `via inet6 ADDRESS` may do.
pub(super) fn mixes_families(words: &[At<String>]) -> bool {
    let of_line = words.iter().enumerate().filter(|(n, _)| *n == 0 || words[n - 1].as_str() != "inet6");
    let mut families = of_line.filter_map(|(_, w)| w.parse::<Prefix>().ok()).map(|p| Family::of(p.addr));
    families.next().is_some_and(|first| families.any(|other| other != first))
}

/// Returns the network of an IPv4 destination with host bits, which the kernel rejects: 10.0.0.0/24 for `10.0.0.1/24`.
pub(super) fn network(destination: &str) -> Option<Prefix> {
    let prefix: Prefix = destination.parse().ok()?;
    let IpAddr::V4(addr) = prefix.addr else { return None };
    let mask = u32::MAX.checked_shl(32 - u32::from(prefix.len)).unwrap_or(0);
    let network = Ipv4Addr::from(u32::from(addr) & mask);
    (network != addr).then(|| Prefix { addr: network.into(), len: prefix.len })
}

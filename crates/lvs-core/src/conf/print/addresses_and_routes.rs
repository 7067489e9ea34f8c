//! Formats address, route and rule lines.

use std::fmt::Write as _;

use super::quote;
use crate::addr::Family;
use crate::conf::At;
use crate::conf::model::{Address, Broadcast, Extra};

/// Formats an address line. `dev` is the block's default interface.
pub(super) fn address(a: &Address, dev: &str) -> String {
    let mut line = a.prefix.value.to_string();
    if a.dev.value != dev {
        let _ = write!(line, " dev {}", quote(&a.dev));
    }
    match a.broadcast.map(|b| b.value) {
        Some(Broadcast::Address(b)) => line.extend([" brd ", &b.to_string()]),
        Some(Broadcast::Ones) => line.push_str(" brd +"),
        Some(Broadcast::Zeros) => line.push_str(" brd -"),
        None => {}
    }
    if let Some(label) = &a.label {
        let _ = write!(line, " label {}", quote(label));
    }
    if a.scope.value != 0 {
        let _ = write!(line, " scope {}", a.scope.value);
    }
    if let Some(peer) = a.peer {
        let _ = write!(line, " peer {}", peer.value);
    }
    let flags = [
        ("use_vmac", a.use_vmac),
        ("home", a.home),
        ("mngtmpaddr", a.mngtmpaddr),
        ("noprefixroute", a.noprefixroute),
        ("autojoin", a.autojoin),
        ("no_track", a.no_track),
    ];
    flags.iter().filter(|(_, on)| *on).for_each(|(key, _)| line.extend([" ", key]));
    let deprecated = Family::of(a.prefix.addr) == Family::Inet6 && a.prefix.is_host();
    match a.preferred_lft.map(|n| n.value) {
        Some(0) if deprecated => {}
        Some(n) => line.extend([" preferred_lft ", &n.to_string()]),
        None if deprecated => line.push_str(" preferred_lft forever"),
        None => {}
    }
    line
}

pub(super) fn track_group_suffix(name: Option<&At<String>>) -> String {
    name.map_or(String::new(), |g| format!(" track_group {}", quote(g)))
}

/// Formats a route or rule.
pub(super) fn route_or_rule(
    words: &Extra,
    family: Family,
    no_track: bool,
    track_group: Option<&At<String>>,
) -> String {
    let mut line = words.iter().map(|w| quote(w)).collect::<Vec<_>>().join(" ");
    if family == Family::Inet6 {
        line.push_str(" inet6");
    } else if line.contains("via inet6") {
        line.push_str(" inet");
    }
    line.push_str(if no_track { " no_track" } else { "" });
    line + &track_group_suffix(track_group)
}

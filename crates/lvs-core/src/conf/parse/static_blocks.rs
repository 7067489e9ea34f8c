//! Reads `static_ipaddress`, `static_routes`, `static_rules` and `track_group`.

use super::context::Context;
use super::values::{name, names};
use crate::conf::At;
use crate::conf::model::{DEFAULT_STATIC_INTERFACE, Route, Rule, StaticAddress, TrackGroup};
use crate::conf::schema::block_names;
use crate::conf::syntax::Stmt;

/// Reads a `static_ipaddress` block.
pub(super) fn addresses(cx: &mut Context<'_>, stmt: Stmt<'_>, out: &mut Vec<StaticAddress>) {
    let dev = cx
        .global
        .default_interface
        .clone()
        .unwrap_or_else(|| At::assumed(DEFAULT_STATIC_INTERFACE.to_owned()));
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
    let keywords = block_names::keywords(block_names::TRACK_GROUP);
    let mut members = Vec::new();
    for s in cx.statements(stmt, keywords) {
        match s.key {
            "group" => members.extend(names(s.stmt)),
            other => cx.assert_unused(other, keywords),
        }
    }
    Some(TrackGroup { name: name(stmt), members })
}

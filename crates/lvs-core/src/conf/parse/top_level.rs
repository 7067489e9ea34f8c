//! Dispatches the top-level blocks to their readers, and reads the groups and `static_*` blocks.

use std::collections::HashSet;
use std::time::Duration;

use super::context::Context;
use super::fallback::Fallback;
use super::keyword_lookup::Known;
use super::values::{name, names};
use super::virtual_server::block::read as read_virtual_server;
use super::virtual_server::group;
use super::vrrp_instance::auth_hmac::AuthHmacReader;
use super::vrrp_instance::block::read as read_instance;
use super::{global_defs, routes_and_rules, tracked_items};
use crate::conf::findings::Findings;
use crate::conf::model::{
    Config, DEFAULT_STATIC_INTERFACE, Garp, GarpGroup, Global, LeftOut, Notify, Outline, Route, Rule, Ssl,
    StaticAddress, SyncGroup, TrackGroup, Tracking,
};
use crate::conf::schema::global_defs::TOP_LEVEL_ROWS;
use crate::conf::schema::health_check_keywords::SSL_ROWS;
use crate::conf::schema::top_level_keywords::GARP_GROUP_ROWS;
use crate::conf::schema::vrrp_instance_keywords::GROUP_ROWS;
use crate::conf::schema::{TOP, block_names};
use crate::conf::syntax::{Sources, Stmt, Tree};
use crate::conf::validate::drop_invalid_blocks::{self, service_of};
use crate::conf::validate::pass_order;
use crate::conf::{At, Env, Place};

/// Builds the configuration from a syntax tree.
pub(in crate::conf) fn config(
    sources: &Sources<'_>,
    tree: &Tree,
    env: &Env,
    findings: &mut Findings,
) -> (Config, AuthHmacReader) {
    let mut cx = Context {
        findings,
        compatibility: env.compatibility,
        global: Global::default(),
        preferences: [routes_and_rules::FIRST_RULE_PREFERENCE; 2],
        grouped: HashSet::new(),
        auth_hmac: AuthHmacReader::default(),
    };
    cx.auth_hmac.read_key_file = env.read_key_file;

    let (mut statements, outline) = outline(&mut cx, tree.top(sources));
    if outline.known == 0 && cx.findings.errors() == 0 {
        let place = Place { line: 1, col: 1, file: 0, len: 1 };
        let message = "nothing in this file is recognised".to_owned();
        // Applying a truncated or half-written file would take everything down.
        cx.findings
            .error("nothing-here", place, message)
            .help("check that this is the right file and that it is complete");
    }

    // The file is already refused, and its blocks would take the memory that the limit is meant to save.
    if tree.has_too_many_words() {
        statements.clear();
    }

    let mut config = Config { files: sources.files.clone(), outline, ..Config::default() };
    // global_defs supplies defaults regardless of its position in the file.
    for s in statements.iter().filter(|s| s.key == "global_defs") {
        global_defs::read(&mut cx, s.stmt);
    }
    let lists =
        statements.iter().filter(|s| s.key == block_names::SYNC_GROUP).flat_map(|s| s.stmt.children());
    cx.grouped = lists.filter(|s| s.key() == "group").flat_map(names).map(|name| name.value).collect();
    finish_garp_defaults(&mut cx);

    // Only a limited number of findings is kept, and thousands of virtual servers must not crowd out those of other blocks.
    statements.sort_by_key(|s| s.key == block_names::SERVER);
    for s in &statements {
        cx.findings.set_block(Some(s.key));
        let before = (cx.findings.errors(), count_blocks(&config));
        block(&mut cx, &mut config, *s);
        let errors = cx.findings.errors() - before.0;
        if errors > 0 {
            mark_invalid(&mut config, *s, before.1, errors);
        }
    }

    config.global = std::mem::take(&mut cx.global);
    pass_order::resolve(cx.findings, &mut config, env.compatibility);
    cx.findings.set_block(None);
    (config, cx.auth_hmac)
}

/// Separates the recognized top-level statements from the skipped ones.
fn outline<'t>(cx: &mut Context<'_>, top: impl Iterator<Item = Stmt<'t>>) -> (Vec<Known<'t>>, Outline) {
    let mut outline = Outline::default();
    let mut known = Vec::new();
    for stmt in top.filter(|s| s.len() > 0) {
        match cx.recognize(stmt, &TOP) {
            Some(s) => known.push(s),
            None => outline.skipped.push(stmt.place(0)),
        }
    }
    outline.known = known.len();
    (known, outline)
}

fn block(cx: &mut Context<'_>, config: &mut Config, s: Known<'_>) {
    let stmt = s.stmt;
    match s.key {
        block_names::INSTANCE => config.instances.extend(read_instance(cx, stmt)),
        block_names::SYNC_GROUP => config.sync_groups.extend(sync_group(cx, stmt)),
        block_names::SCRIPT => config.scripts.extend(tracked_items::script(cx, stmt)),
        block_names::TRACK_FILE => config.track_files.extend(tracked_items::track_file(cx, stmt)),
        block_names::TRACK_PROCESS => config.track_processes.extend(tracked_items::process(cx, stmt)),
        block_names::BFD => config.bfd_sessions.extend(tracked_items::bfd_session(cx, stmt)),
        block_names::TRACK_GROUP => config.track_groups.extend(track_group(cx, stmt)),
        "interface_up_down_delays" => config.link_delays.extend(tracked_items::link_delays(cx, stmt)),
        "garp_group" => config.garp_groups.extend(garp_group(cx, stmt)),
        "static_ipaddress" => addresses(cx, stmt, &mut config.static_addresses),
        "static_routes" => routes(cx, stmt, &mut config.static_routes),
        "static_rules" => rules(cx, stmt, &mut config.static_rules),
        block_names::SERVER => config.virtual_servers.extend(read_virtual_server(cx, stmt)),
        block_names::SERVER_GROUP => config.server_groups.extend(group::read(cx, stmt)),
        "SSL" => ssl(cx, stmt, &mut config.ssl),
        "global_defs" => {}
        "net_namespace" => cx.global.net_namespace = Context::text(stmt, 1),
        _ => setting(cx, s),
    }
}

fn setting(cx: &mut Context<'_>, s: Known<'_>) {
    let mut global = std::mem::take(&mut cx.global);
    if !cx.row(TOP_LEVEL_ROWS, s.key, s.stmt, &mut global) {
        cx.assert_unused(s.key, &TOP);
    }
    cx.global = global;
}

fn ssl(cx: &mut Context<'_>, stmt: Stmt<'_>, to: &mut Ssl) {
    let Some(block) = TOP.find("SSL").and_then(|k| k.block) else { return };
    for s in cx.statements(stmt, block) {
        if !cx.row(SSL_ROWS, s.key, s.stmt, to) {
            cx.assert_unused(s.key, block);
        }
    }
}

/// Returns the current numbers of virtual servers and sync groups, to identify those that the next block adds.
fn count_blocks(config: &Config) -> (usize, usize) {
    (config.virtual_servers.len(), config.sync_groups.len())
}

/// Adds a block with errors to `config.left_out`. `before` is the result of [`count_blocks`] before the block was read.
fn mark_invalid(config: &mut Config, block: Known<'_>, before: (usize, usize), errors: usize) {
    let At { value, place } = name(block.stmt);
    let mut left = LeftOut::named(block.key, value, place, errors);
    if block.key == block_names::SERVER {
        left.name = block.stmt.rest(1).to_owned();
        if let Some(vs) = config.virtual_servers.get(before.0) {
            (left.place, left.service) = (vs.target.place, Some(service_of(vs)));
        }
    }
    left.members = config.sync_groups[before.1..].iter().flat_map(drop_invalid_blocks::names).collect();
    config.left_out.push(left);
}

/// Reads a `garp_group` block.
fn garp_group(cx: &mut Context<'_>, stmt: Stmt<'_>) -> Option<GarpGroup> {
    let keywords = TOP.find("garp_group")?.block?;
    let mut out = GarpGroup::default();
    for s in cx.statements(stmt, keywords) {
        match s.key {
            "interface" => out.interfaces.extend(Context::text(s.stmt, 1)),
            "interfaces" => out.interfaces.extend(names(s.stmt)),
            key if cx.row(GARP_GROUP_ROWS, key, s.stmt, &mut out) => {}
            other => cx.assert_unused(other, keywords),
        }
    }
    if out.interfaces.is_empty() {
        let message = "garp_group has no effect without an interface".to_owned();
        cx.findings.warning("no-effect", stmt.place(0), message).help("add a line: interface NAME");
        return None;
    }
    Some(out)
}

/// Fills in the defaults that depend on other settings.
fn finish_garp_defaults(cx: &mut Context<'_>) {
    let g = &mut cx.global.garp;
    if !g.lower_prio_delay.is_written() {
        g.lower_prio_delay = At::assumed(g.master_delay.value);
    }
    if !g.lower_prio_repeat.is_written() {
        g.lower_prio_repeat = At::assumed(g.master_repeat.value);
    }
}

impl Context<'_> {
    /// Parses the number of gratuitous ARP packets per burst. 0 becomes 1, as in keepalived.
    pub(super) fn set_garp_repeat(&mut self, s: Stmt<'_>, to: &mut At<u32>) {
        let Some(mut count) = self.count(s, 1, 0..=255, Fallback::number(*to)) else { return };
        if count.value == 0 {
            let message = format!("{} 0 becomes 1", s.key());
            self.findings.warning("out-of-range", count.place, message).help("write a number from 1 to 255");
            count.value = 1;
        }
        *to = count;
    }

    /// Parses the `[all] SECONDS` of `garp_extra_if`.
    pub(in crate::conf) fn extra_if(&mut self, s: Stmt<'_>, to: &mut Garp) {
        let all = s.get(1) == Some("all");
        let day = Duration::from_secs(86_400);
        let fallback = Fallback::Seconds(to.extra_if.value);
        if let Some(value) = self.seconds(s, if all { 2 } else { 1 }, Duration::ZERO, day, fallback) {
            (to.extra_if, to.extra_all) = (value, all);
        }
    }
}

/// Reads a `static_ipaddress` block.
fn addresses(cx: &mut Context<'_>, stmt: Stmt<'_>, out: &mut Vec<StaticAddress>) {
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
fn routes(cx: &mut Context<'_>, stmt: Stmt<'_>, out: &mut Vec<Route>) {
    out.extend(stmt.children().filter_map(|s| cx.route(s)));
}

/// Reads a `static_rules` block.
fn rules(cx: &mut Context<'_>, stmt: Stmt<'_>, out: &mut Vec<Rule>) {
    out.extend(stmt.children().filter_map(|s| cx.rule(s)));
}

/// Reads a `track_group` block.
fn track_group(cx: &mut Context<'_>, stmt: Stmt<'_>) -> Option<TrackGroup> {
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

/// Reads a `vrrp_sync_group` block.
fn sync_group(cx: &mut Context<'_>, stmt: Stmt<'_>) -> Option<SyncGroup> {
    let keywords = block_names::keywords(block_names::SYNC_GROUP);
    let mut out = SyncGroup {
        name: name(stmt),
        members: Vec::new(),
        track: Tracking::default(),
        notify: Notify::new(&cx.global),
        tracking_weight: At::default(),
    };
    for s in cx.statements(stmt, keywords) {
        match s.key {
            "group" => out.members.extend(names(s.stmt)),
            key if cx.row(GROUP_ROWS, key, s.stmt, &mut out) => {}
            key if cx.tracking(key, s.stmt, &mut out.track) || cx.notify(key, s.stmt, &mut out.notify) => {}
            other => cx.assert_unused(other, keywords),
        }
    }
    Some(out)
}

//! Dispatches the top-level blocks to their readers.

use std::collections::HashSet;

use super::context::Context;
use super::keyword_lookup::Known;
use super::values::name;
use super::virtual_server::block::read as read_virtual_server;
use super::virtual_server::group;
use super::vrrp_instance::auth_hmac::{AuthHmacReader, ReadKeyFile};
use super::vrrp_instance::block::read as read_instance;
use super::{garp, global_defs, routes_and_rules, static_blocks, tracked_items, vrrp_sync_group};
use crate::compatibility::Compatibility;
use crate::conf::findings::Findings;
use crate::conf::model::{Config, Global, LeftOut, Outline, Settings, Ssl};
use crate::conf::schema::health_check_keywords::SSL_ROWS;
use crate::conf::schema::{block_names, settings_keywords};
use crate::conf::syntax::{Sources, Stmt, Tree};
use crate::conf::validate::drop_invalid_blocks::{names, service_of};
use crate::conf::validate::pass_order;
use crate::conf::{At, Place, schema};

/// Builds the configuration from a syntax tree.
pub(in crate::conf) fn config(
    sources: &Sources<'_>,
    tree: &Tree,
    read_key_file: Option<ReadKeyFile>,
    compatibility: Compatibility,
    findings: &mut Findings,
) -> (Config, Settings, AuthHmacReader) {
    let mut cx = Context {
        findings,
        compatibility,
        global: Global::default(),
        settings: Settings::default(),
        preferences: [routes_and_rules::FIRST_RULE_PREFERENCE; 2],
        grouped: HashSet::new(),
        auth_hmac: AuthHmacReader::default(),
    };
    cx.auth_hmac.read_key_file = read_key_file;
    let (mut statements, outline) = outline(&mut cx, tree.top(sources));
    if outline.known == 0 && cx.findings.errors() == 0 {
        let place = Place { line: 1, col: 1, file: 0, len: 1 };
        let message = "nothing in this file is recognised".to_owned();
        // Applying a truncated or half-written file would take everything down.
        cx.findings
            .error("nothing-here", place, message)
            .help("check that this is the right file and that it is complete");
    }
    let mut config = Config { files: sources.files.clone(), outline, ..Config::default() };
    // global_defs supplies defaults regardless of its position in the file.
    for s in statements.iter().filter(|s| s.key == "global_defs") {
        global_defs::read(&mut cx, s.stmt);
    }
    let lists =
        statements.iter().filter(|s| s.key == block_names::SYNC_GROUP).flat_map(|s| s.stmt.children());
    cx.grouped =
        lists.filter(|s| s.key() == "group").flat_map(super::values::names).map(|name| name.value).collect();
    garp::finish_garp_defaults(&mut cx);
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
    pass_order::resolve(cx.findings, &mut config, &mut cx.settings.provisional_trackers);
    if !compatibility.has_provisional_checks() {
        cx.settings.provisional_trackers.clear();
    }
    cx.findings.set_block(None);
    (config, cx.settings, cx.auth_hmac)
}

/// Separates the recognized top-level statements from the skipped ones.
fn outline<'t>(cx: &mut Context<'_>, top: impl Iterator<Item = Stmt<'t>>) -> (Vec<Known<'t>>, Outline) {
    let mut outline = Outline::default();
    let mut known = Vec::new();
    for stmt in top.filter(|s| s.len() > 0) {
        match cx.recognize(stmt, &schema::TOP) {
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
        block_names::SYNC_GROUP => config.sync_groups.extend(vrrp_sync_group::sync_group(cx, stmt)),
        block_names::SCRIPT => config.scripts.extend(tracked_items::script(cx, stmt)),
        block_names::TRACK_FILE => config.track_files.extend(tracked_items::track_file(cx, stmt)),
        block_names::TRACK_PROCESS => config.track_processes.extend(tracked_items::process(cx, stmt)),
        block_names::BFD => config.bfd_sessions.extend(tracked_items::bfd_session(cx, stmt)),
        block_names::TRACK_GROUP => config.track_groups.extend(static_blocks::track_group(cx, stmt)),
        "interface_up_down_delays" => config.link_delays.extend(tracked_items::link_delays(cx, stmt)),
        "garp_group" => config.garp_groups.extend(garp::garp_group(cx, stmt)),
        "static_ipaddress" => static_blocks::addresses(cx, stmt, &mut config.static_addresses),
        "static_routes" => static_blocks::routes(cx, stmt, &mut config.static_routes),
        "static_rules" => static_blocks::rules(cx, stmt, &mut config.static_rules),
        block_names::SERVER => config.virtual_servers.extend(read_virtual_server(cx, stmt)),
        block_names::SERVER_GROUP => config.server_groups.extend(group::read(cx, stmt)),
        "SSL" => ssl(cx, stmt, &mut config.ssl),
        "global_defs" => {}
        "net_namespace" => cx.global.net_namespace = Context::text(stmt, 1),
        _ => setting(cx, s),
    }
}

fn setting(cx: &mut Context<'_>, s: Known<'_>) {
    let mut settings = std::mem::take(&mut cx.settings);
    if !cx.row(settings_keywords::TOP_LEVEL, s.key, s.stmt, &mut settings) {
        cx.assert_unused(s.key, &schema::TOP);
    }
    cx.settings = settings;
}

fn ssl(cx: &mut Context<'_>, stmt: Stmt<'_>, to: &mut Ssl) {
    let Some(block) = schema::TOP.find("SSL").and_then(|k| k.block) else { return };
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
    left.members = config.sync_groups[before.1..].iter().flat_map(names).collect();
    config.left_out.push(left);
}

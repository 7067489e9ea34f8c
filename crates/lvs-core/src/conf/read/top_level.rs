//! Dispatches the top-level blocks to their readers.

use super::context::Context;
use super::instance::auth_hmac::AuthHmacReader;
use super::resolve::leave_out;
use super::statement::Known;
use super::{ReadKeyFile, blocks, global, instance, ip_lines, resolve, service};
use crate::conf::findings::Findings;
use crate::conf::model::{Config, Global, Outline, Ssl};
use crate::conf::schema::check::SSL_ROWS;
use crate::conf::syntax::{Sources, Stmt, Tree};
use crate::conf::{At, Place, schema};

/// Builds the configuration from a syntax tree.
pub(in crate::conf) fn config(
    sources: &Sources<'_>,
    tree: &Tree,
    read_key_file: Option<ReadKeyFile>,
    findings: &mut Findings,
) -> (Config, AuthHmacReader) {
    let mut cx = Context {
        findings,
        global: Global::default(),
        preferences: [ip_lines::FIRST_RULE_PREFERENCE; 2],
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
        global::read(&mut cx, s.stmt);
    }
    global::finish(&mut cx);
    // Only a limited number of findings is kept, and thousands of virtual servers must not crowd out those of other blocks.
    statements.sort_by_key(|s| s.key == blocks::SERVER);
    for s in &statements {
        cx.findings.set_block(Some(s.key));
        let before = (cx.findings.errors(), leave_out::count(&config));
        block(&mut cx, &mut config, *s);
        let errors = cx.findings.errors() - before.0;
        if errors > 0 {
            leave_out::mark(&mut config, *s, before.1, errors);
        }
    }
    config.global = std::mem::take(&mut cx.global);
    resolve::resolve(&mut cx, &mut config);
    cx.findings.set_block(None);
    (config, cx.auth_hmac)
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
        blocks::INSTANCE => config.instances.extend(instance::read(cx, stmt)),
        blocks::SYNC_GROUP => config.sync_groups.extend(instance::sync_group(cx, stmt)),
        blocks::SCRIPT => config.scripts.extend(instance::script(cx, stmt)),
        blocks::TRACK_FILE => config.track_files.extend(instance::track_file(cx, stmt)),
        blocks::TRACK_PROCESS => config.track_processes.extend(instance::process(cx, stmt)),
        blocks::BFD => config.bfd_sessions.extend(instance::bfd_session(cx, stmt)),
        blocks::TRACK_GROUP => config.track_groups.extend(ip_lines::track_group(cx, stmt)),
        "interface_up_down_delays" => config.link_delays.extend(instance::link_delays(cx, stmt)),
        "garp_group" => config.garp_groups.extend(global::garp_group(cx, stmt)),
        "static_ipaddress" => ip_lines::addresses(cx, stmt, &mut config.static_addresses),
        "static_routes" => ip_lines::routes(cx, stmt, &mut config.static_routes),
        "static_rules" => ip_lines::rules(cx, stmt, &mut config.static_rules),
        blocks::SERVER => config.virtual_servers.extend(service::read(cx, stmt)),
        blocks::SERVER_GROUP => config.server_groups.extend(service::server_group(cx, stmt)),
        "SSL" => ssl(cx, stmt, &mut config.ssl),
        "global_defs" => {}
        "net_namespace" => cx.global.net_namespace = Context::text(stmt, 1),
        other => cx.assert_unused(other, &schema::TOP),
    }
}

fn ssl(cx: &mut Context<'_>, stmt: Stmt<'_>, to: &mut Ssl) {
    let Some(block) = schema::TOP.find("SSL").and_then(|k| k.block) else { return };
    for s in cx.statements(stmt, block) {
        if !cx.row(SSL_ROWS, s.key, s.stmt, to) {
            cx.assert_unused(s.key, block);
        }
    }
}

/// Returns a block's name, which is its first argument.
pub(in crate::conf) fn name(stmt: Stmt<'_>) -> At<String> {
    At::new(stmt.get(1).unwrap_or("").to_owned(), stmt.place(1))
}

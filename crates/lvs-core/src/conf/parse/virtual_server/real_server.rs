//! Reads `real_server` blocks.

use std::sync::LazyLock;

use super::block::Defaults;
use super::health_check;
use super::lb_kind::forward_fallback;
use crate::addr::Endpoint;
use crate::conf::At;
use crate::conf::model::RealServer;
use crate::conf::parse::context::Context;
use crate::conf::parse::values::{DEFAULT_RETRY_RANGE, MAX_WEIGHT};
use crate::conf::schema::health_check_keywords::CHECK_ROWS;
use crate::conf::schema::virtual_server_keywords::REAL_SERVER_ROWS;
use crate::conf::schema::{Block, TOP, block_names};
use crate::conf::syntax::Stmt;

pub(in crate::conf::parse) const REAL_SERVER: &str = "real_server";

/// The keywords of `real_server`.
pub(super) fn keywords() -> &'static Block {
    static BLOCK: LazyLock<&Block> = LazyLock::new(|| {
        block_names::keywords(block_names::SERVER).find(REAL_SERVER).and_then(|k| k.block).unwrap_or(&TOP)
    });
    &BLOCK
}

/// Reads `real_server IP [PORT] { }`.
pub(super) fn read(cx: &mut Context<'_>, stmt: Stmt<'_>, defaults: &Defaults) -> Option<RealServer> {
    require_address(cx, stmt)?;
    let mut out = RealServer {
        weight: defaults.weight,
        inhibit_on_failure: defaults.inhibit,
        alpha: defaults.check.alpha,
        ..RealServer::new(defaults.check.probe.connect_to.value, defaults.forward.value)
    };
    let (mut check_defaults, mut virtualhost) = (defaults.check.clone(), defaults.virtualhost.clone());

    let mut checks = Vec::new();
    let keywords = keywords();
    for s in cx.statements(stmt, keywords) {
        let (key, s) = (s.key, s.stmt);
        match key {
            "weight" => cx.set_count(s, 0..=MAX_WEIGHT, &mut out.weight),
            "retry" => cx.set_count(s, DEFAULT_RETRY_RANGE, &mut check_defaults.retry),
            "notify_up" => cx.notify_command(s, &mut out.notify_up),
            "notify_down" => cx.notify_command(s, &mut out.notify_down),
            "lvs_method" => {
                out.forward =
                    cx.forward(s, forward_fallback(defaults.forward.value)).unwrap_or(defaults.forward);
            }
            "virtualhost" => virtualhost = Context::text(s, 1),
            _ if health_check::is_check_keyword(key) => checks.push((key, s)),
            _ if cx.row(REAL_SERVER_ROWS, key, s, &mut out)
                || cx.row(CHECK_ROWS, key, s, &mut check_defaults) => {}
            other => cx.assert_unused(other, keywords),
        }
    }

    (out.endpoint, out.written_port) = cx.server_endpoint(stmt, out.forward.value, defaults)?;
    let target = Endpoint { addr: out.endpoint.addr, port: out.written_port };
    (check_defaults.probe.connect_to, check_defaults.alpha) = (At::assumed(target), out.alpha);

    out.checks.reserve_exact(checks.len());
    for (key, s) in checks {
        let Some(check) = health_check::read(cx, key, s, &check_defaults, virtualhost.as_ref()) else {
            continue;
        };
        let more = health_check::hosts(cx, s, &check, target);
        out.checks.push(check);
        out.checks.extend(more);
    }
    Some(out)
}

/// Reports a missing address or block. keepalived uses a server without a block, so only the address is required.
fn require_address(cx: &mut Context<'_>, stmt: Stmt<'_>) -> Option<()> {
    let help = "write real_server IP [PORT] { ... }";
    if stmt.len() < 2 {
        let message = "real_server needs IP [PORT]; the virtual server is left out".to_owned();
        cx.block_error("missing-value", stmt, stmt.place(0), message, help);
        return None;
    }
    if !stmt.has_block() {
        let message = "real_server needs a block { ... }; it is used without a health check".to_owned();
        cx.findings.recoverable_error("missing-block", stmt.place(0), message).help(help);
    }
    Some(())
}

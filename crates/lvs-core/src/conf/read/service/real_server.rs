//! Reads `real_server` blocks.

use std::sync::LazyLock;

use super::Defaults;
use crate::addr::{Endpoint, Family};
use crate::conf::model::RealServer;
use crate::conf::read::service::check;
use crate::conf::read::value::{DEFAULT_RETRY_RANGE, MAX_WEIGHT};
use crate::conf::read::{At, Context, blocks};
use crate::conf::schema::check::CHECK_ROWS;
use crate::conf::schema::service::REAL_SERVER_ROWS;
use crate::conf::schema::{Block, TOP};
use crate::conf::syntax::Stmt;
use crate::ipvs::table::Forward;

pub(crate) const SERVER: &str = "real_server";

/// The keywords of `real_server`.
pub(crate) fn keywords() -> &'static Block {
    static BLOCK: LazyLock<&Block> =
        LazyLock::new(|| blocks::keywords(blocks::SERVER).find(SERVER).and_then(|k| k.block).unwrap_or(&TOP));
    &BLOCK
}

/// Reads `real_server IP [PORT] { }`.
pub(crate) fn read(cx: &mut Context<'_>, stmt: Stmt<'_>, defaults: &Defaults) -> Option<RealServer> {
    require_address_and_block(cx, stmt)?;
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
            "lvs_method" => out.forward = cx.forward(s).unwrap_or(defaults.forward),
            "virtualhost" => virtualhost = Context::text(s, 1),
            _ if check::is_check_keyword(key) => checks.push((key, s)),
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
        let Some(check) = check::read(cx, key, s, &check_defaults, virtualhost.as_ref()) else { continue };
        let more = check::hosts(cx, s, &check, target);
        out.checks.push(check);
        out.checks.extend(more);
    }
    Some(out)
}

/// Reports an error and returns `None` unless the statement has an address and a block.
fn require_address_and_block(cx: &mut Context<'_>, stmt: Stmt<'_>) -> Option<()> {
    let (code, needs) = match (stmt.len(), stmt.has_block()) {
        (0 | 1, _) => ("missing-value", "IP [PORT]"),
        (_, false) => ("missing-block", "a block { ... }"),
        _ => return Some(()),
    };
    let message = format!("real_server needs {needs}; the virtual server is left out");
    cx.block_error(code, stmt, stmt.place(0), message, "write real_server IP [PORT] { ... }");
    None
}

/// Drops real servers that are listed twice.
pub(crate) fn drop_duplicates(cx: &mut Context<'_>, servers: &mut Vec<RealServer>) {
    let mut seen = std::collections::HashMap::with_capacity(servers.len());
    servers.retain(|rs| match seen.get(&rs.endpoint.value) {
        None => {
            seen.insert(rs.endpoint.value, rs.endpoint.place);
            true
        }
        Some(first) => {
            let message =
                format!("real_server {} is listed twice; the second is left out", rs.endpoint.value);
            cx.findings
                .warning("duplicate-server", rs.endpoint.place, message)
                .related_location("first here", *first);
            false
        }
    });
}

impl Context<'_> {
    /// Returns true if the kernel accepts this server for the service's address family. Mixing families requires a
    /// tunnel.
    pub(crate) fn check_server_family(
        &mut self,
        key: &str,
        server: At<Endpoint>,
        forward: Forward,
        family: Option<Family>,
    ) -> bool {
        let other = family.is_some_and(|family| !forward.reaches(family, server.addr));
        if other {
            let message = format!(
                "{key} {} has a different address family than its virtual_server; it is left out",
                server.value
            );
            let help = "only lb_kind TUN can forward between IPv4 and IPv6";
            self.findings.warning("family-differs", server.place, message).help(help);
        }
        !other
    }

    /// Returns the endpoint of a real or sorry server for the IPVS table, and its configured port.
    ///
    /// Direct routing and tunnels do not translate ports, so the table gets the service's port. keepalived makes the
    /// same correction with a warning. Health checks still use the configured port.
    pub(crate) fn server_endpoint(
        &mut self,
        s: Stmt<'_>,
        forward: Forward,
        defaults: &Defaults,
    ) -> Option<(At<Endpoint>, u16)> {
        let Some(At { value: addr, .. }) = self.host(s, 1) else {
            let message =
                format!("'{}' is not a valid IP address; the virtual server is left out", s.get(1)?);
            self.findings
                .error("bad-address", s.place(1), message)
                .help("write an IPv4 or IPv6 address; names are not looked up");
            return None;
        };
        let written = self.service_port(s, 2, "the virtual server is left out")?;
        let port = if written == 0 { defaults.port } else { written };
        let mut endpoint = At::new(Endpoint { addr, port }, s.place(1));
        let keeps_port = !matches!(forward, Forward::Masq);
        if keeps_port && !defaults.any_port && defaults.port != port {
            let message = format!(
                "direct routing and tunnels keep the port: {port} becomes {} in the table, checks go to {port}",
                defaults.port
            );
            let help =
                format!("write {} {addr} {}, or lb_kind NAT to translate ports", s.key(), defaults.port);
            self.findings.warning("port-differs", s.place(2), message).help(help);
            endpoint.value.port = defaults.port;
        }
        Some((endpoint, port))
    }
}

//! Reads `global_defs`.

use std::mem::take;
use std::net::IpAddr;
use std::time::Duration;

use super::context::Context;
use super::fallback::Fallback;
use crate::conf::At;
use crate::conf::model::{FlushOnStop, Global, SyncDaemon, VrrpVersion};
use crate::conf::schema::global_defs::ROWS;
use crate::conf::schema::{Status, TOP};
use crate::conf::syntax::Stmt;
use crate::ipvs::plan::Timeouts;

/// Reads a `global_defs` block into `cx.global`.
pub(super) fn read(cx: &mut Context<'_>, stmt: Stmt<'_>) {
    let Some(block) = TOP.find("global_defs").and_then(|k| k.block) else { return };
    let mut global = take(&mut cx.global);
    for s in cx.statements(stmt, block) {
        let read = cx.row(ROWS, s.key, s.stmt, &mut global)
            || vrrp_or_lvs_keyword(cx, s.key, s.stmt, &mut global)
            || process_keyword(cx, s.key, s.stmt, &mut global)
            || cx.mail(s.key, s.stmt, &mut global.mail);
        if !read {
            cx.assert_unused(s.key, block);
        }
    }
    cx.global = global;
}

fn vrrp_or_lvs_keyword(cx: &mut Context<'_>, key: &str, s: Stmt<'_>, g: &mut Global) -> bool {
    match key {
        "vrrp_version" => {
            let versions = [("2", VrrpVersion::V2), ("3", VrrpVersion::V3)];
            cx.set_choice(s, &versions, &mut g.version);
        }
        "vrrp_mcast_group4" => {
            if let Some(At { value: IpAddr::V4(a), place }) = multicast(cx, s, g.mcast_group4.value.into()) {
                g.mcast_group4 = At::new(a, place);
            }
        }
        "vrrp_mcast_group6" => {
            if let Some(At { value: IpAddr::V6(a), place }) = multicast(cx, s, g.mcast_group6.value.into()) {
                g.mcast_group6 = At::new(a, place);
            }
        }
        "vrrp_garp_extra_if" => cx.extra_if(s, &mut g.garp),
        "lvs_sync_daemon" => {
            let daemon = sync_daemon(cx, s);
            cx.set_sync_daemon(daemon, s, &mut g.sync_daemon);
        }
        "lvs_timeouts" => g.timeouts = Some(timeouts(cx, s, g.timeouts.unwrap_or_default().value)),
        "lvs_flush_on_stop" => {
            let own = cx.choice(s, 1, &[("VS", FlushOnStop::Own)], Fallback::SKIPPED);
            let all = s.get(1).is_none().then(|| At::new(FlushOnStop::All, s.place(0)));
            g.flush_on_stop = own.or(all).unwrap_or_default();
        }
        _ => return false,
    }
    true
}

fn multicast(cx: &mut Context<'_>, s: Stmt<'_>, current: IpAddr) -> Option<At<IpAddr>> {
    let addr = cx.address(s, 1)?;
    if addr.is_multicast() {
        return Some(addr);
    }
    let message = format!("{} is not a valid multicast address; {current} is used", addr.value);
    cx.findings.warning("bad-address", addr.place, message).help("write one of 224.0.0.0/4 or ff00::/8");
    None
}

fn process_keyword(cx: &mut Context<'_>, key: &str, s: Stmt<'_>, g: &mut Global) -> bool {
    match key {
        "script_user" => (g.script_user, g.script_group) = (Context::text(s, 1), Context::text(s, 2)),
        "max_auto_priority" => auto_priority(cx, s, &mut g.max_auto_priority),
        "min_auto_priority_delay" => {
            let current = i64::try_from(g.min_auto_priority_delay.as_micros()).unwrap_or(i64::MAX);
            if let Some(micros) = cx.count(s, 1, 1..=10_000_000, Fallback::Number(current)) {
                let delay = Duration::from_micros(u64::from(micros.value));
                g.min_auto_priority_delay = At::new(delay, micros.place);
            }
        }
        _ if TOP.find(key).is_some_and(|keyword| matches!(keyword.status, Status::Used(_))) => {
            let message = format!("{key} has no effect in global_defs, as with keepalived");
            cx.findings
                .warning("misplaced-keyword", s.place(0), message)
                .help("move it to the top level, outside all blocks");
        }
        _ => return false,
    }
    true
}

/// Parses `max_auto_priority`. Without a number, the maximum applies. In keepalived, a negative value only suppresses a log message.
fn auto_priority(cx: &mut Context<'_>, s: Stmt<'_>, to: &mut At<u32>) {
    let max = match s.get(1) {
        None => Some(At::new(99, s.place(0))),
        Some(_) => cx
            .number(s, 1, -1..=99, Fallback::number(*to))
            .map(|n| At::new(u32::try_from(n.value).unwrap_or(0), n.place)),
    };
    *to = max.unwrap_or(*to);
}

/// Adds the values of an `lvs_timeouts` line to those of the earlier ones.
fn timeouts(cx: &mut Context<'_>, s: Stmt<'_>, mut out: Timeouts) -> At<Timeouts> {
    let mut n = 1;
    while let Some(word) = s.get(n) {
        let slot = match word {
            "tcp" => &mut out.tcp,
            "tcpfin" => &mut out.tcp_fin,
            "udp" => &mut out.udp,
            other => {
                let message = format!("lvs_timeouts has no option '{other}'; it is skipped");
                cx.findings
                    .warning("unknown-option", s.place(n), message)
                    .help("write tcp, tcpfin or udp, each with seconds");
                n += 1;
                continue;
            }
        };
        if let Some(value) = cx.count(s, n + 1, 0..=2_147_483, Fallback::IGNORED) {
            *slot = value.value;
        }
        n += 2;
    }
    At::new(out, s.place(0))
}

fn sync_daemon(cx: &mut Context<'_>, s: Stmt<'_>) -> Option<SyncDaemon> {
    let zero = At::assumed(0);
    let mut daemon = SyncDaemon::new(Context::text(s, 1)?, At::default());

    let mut n = 2;
    while let Some(word) = s.get(n) {
        match word {
            "inst" => daemon.instance = Context::text(s, n + 1).unwrap_or_default(),
            "id" => daemon.id = cx.count(s, n + 1, 0..=255, Fallback::Number(0)).unwrap_or(zero),
            "maxlen" => {
                let fallback = Fallback::Named("a length that fits the MTU");
                daemon.max_len = cx.number(s, n + 1, 1..=65507, fallback).map_or(At::assumed(0), narrow);
            }
            "port" => daemon.port = cx.port(s, n + 1, Fallback::Number(8848)).unwrap_or(At::assumed(0)),
            "ttl" => {
                daemon.ttl = cx.number(s, n + 1, 1..=255, Fallback::Number(1)).map_or(At::assumed(0), narrow);
            }
            "group" => daemon.group = cx.address(s, n + 1),
            _ if n == 2 => {
                daemon.instance = Context::text(s, n).unwrap_or_default();
                n += 1;
                continue;
            }
            _ if n == 3 && cx.count(s, n, 0..=255, Fallback::Number(0)).is_some() => {
                // The old form: a bare number is the id.
                daemon.id = cx.count(s, n, 0..=255, Fallback::Number(0)).unwrap_or(zero);
                n += 1;
                continue;
            }
            other => {
                let message = format!("lvs_sync_daemon has no option '{other}'; it is skipped");
                let help = "write id, maxlen, port, ttl or group, each with its value";
                cx.findings.warning("unknown-option", s.place(n), message).help(help);
                n += 1;
                continue;
            }
        }
        n += 2;
    }
    Some(daemon)
}

impl Context<'_> {
    /// Keeps the first of several sync daemons, as keepalived does. The kernel has only one sender and one receiver.
    pub(super) fn set_sync_daemon(
        &mut self,
        daemon: Option<SyncDaemon>,
        s: Stmt<'_>,
        to: &mut Option<SyncDaemon>,
    ) {
        let Some(first) = to else {
            *to = daemon;
            return;
        };
        let message = format!("{} has no effect: a sync daemon is already configured", s.key());
        let finding = self.findings.warning("no-effect", s.place(0), message);
        finding.help("remove one of the lines").related_location("this one is used", first.interface.place);
    }
}

fn narrow<T: TryFrom<i64> + Default>(n: At<i64>) -> At<T> {
    At::new(T::try_from(n.value).unwrap_or_default(), n.place)
}

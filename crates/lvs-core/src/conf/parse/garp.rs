//! Reads `garp_group`, and the gratuitous ARP keywords of `global_defs` and instances that have custom syntax.

use std::time::Duration;

use super::context::Context;
use super::values::names;
use crate::conf::At;
use crate::conf::model::{Garp, GarpGroup};
use crate::conf::schema::TOP;
use crate::conf::schema::top_level_keywords::GARP_GROUP_ROWS;
use crate::conf::syntax::Stmt;

/// Reads a `garp_group` block.
pub(super) fn garp_group(cx: &mut Context<'_>, stmt: Stmt<'_>) -> Option<GarpGroup> {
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
pub(super) fn finish_garp_defaults(cx: &mut Context<'_>) {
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
        let Some(mut count) = self.count(s, 1, 0..=255) else { return };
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
        if let Some(value) = self.seconds(s, if all { 2 } else { 1 }, Duration::ZERO, day) {
            (to.extra_if, to.extra_all) = (value, all);
        }
    }
}

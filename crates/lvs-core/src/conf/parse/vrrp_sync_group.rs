//! Reads `vrrp_sync_group`.

use super::context::Context;
use super::values::{name, names};
use crate::conf::At;
use crate::conf::model::{Notify, SyncGroup, Tracking};
use crate::conf::schema::block_names;
use crate::conf::schema::vrrp_instance_keywords::GROUP_ROWS;
use crate::conf::syntax::Stmt;

/// Reads a `vrrp_sync_group` block.
pub(super) fn sync_group(cx: &mut Context<'_>, stmt: Stmt<'_>) -> Option<SyncGroup> {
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

//! Reads `vrrp_sync_group`, and the tracking and notify settings that groups share with instances.

use crate::conf::model::{Notify, Reference, SyncGroup, Tracking, Weight};
use crate::conf::read::value::names;
use crate::conf::read::{At, Context, blocks, name, value::on};
use crate::conf::schema::vrrp::{GROUP_ROWS, NOTIFY_ROWS};
use crate::conf::syntax::Stmt;

/// Placeholder for the tracked item's own weight, until references are resolved.
pub(crate) const INHERITED_WEIGHT: Weight = Weight { value: i32::MAX, reverse: false };
/// Added to the weight of a line without `reverse` or `noreverse`, to mark that it inherits the item's setting.
pub(crate) const INHERITED_REVERSE: i32 = 1 << 16;

/// Reads a `vrrp_sync_group` block.
pub(crate) fn sync_group(cx: &mut Context<'_>, stmt: Stmt<'_>) -> Option<SyncGroup> {
    let keywords = blocks::keywords(blocks::SYNC_GROUP);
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

impl Context<'_> {
    /// Reads a `track_*` block. Returns false for any other keyword.
    pub(crate) fn tracking(&mut self, key: &str, s: Stmt<'_>, out: &mut Tracking) -> bool {
        let (list, max) = match key {
            "track_interface" => (&mut out.interfaces, 253),
            "track_script" => (&mut out.scripts, 253),
            "track_file" => (&mut out.files, 254),
            "track_process" => (&mut out.processes, 254),
            "track_bfd" => (&mut out.bfd, 253),
            _ => return false,
        };
        for line in s.children() {
            list.extend(self.reference(line, max));
        }
        true
    }

    /// Parses `NAME [weight N [reverse|noreverse]]`.
    fn reference(&mut self, s: Stmt<'_>, max: i64) -> Option<Reference> {
        let name = Self::text(s, 0)?;
        let weight = match s.get(1) {
            None => At::assumed(INHERITED_WEIGHT),
            Some("weight") if s.get(2).is_none() => {
                let message = format!(
                    "weight has no number: {} is tracked with the weight from its own block",
                    name.value
                );
                self.findings
                    .warning("missing-value", s.place(1), message)
                    .help("write weight N, or nothing");
                At::assumed(INHERITED_WEIGHT)
            }
            Some("weight") => {
                let mut weight = self.weight(s, 2, max).unwrap_or(At::assumed(INHERITED_WEIGHT));
                if weight.value != INHERITED_WEIGHT && !matches!(s.get(3), Some("reverse" | "noreverse")) {
                    weight.value.value += INHERITED_REVERSE;
                }
                weight
            }
            Some(other) => {
                let message = format!("'{other}' after a tracked name has no effect");
                let help = "write NAME or NAME weight N [reverse|noreverse], one per line";
                self.findings.warning("unknown-option", s.place(1), message).help(help);
                At::assumed(INHERITED_WEIGHT)
            }
        };
        Some(Reference { name, weight })
    }

    /// Reads a `notify*` or `smtp_alert` line. Returns false for any other keyword.
    pub(crate) fn notify(&mut self, key: &str, s: Stmt<'_>, out: &mut Notify) -> bool {
        if key == "notify_deleted" {
            out.says_deleted = on(s);
            self.notify_command(s, &mut out.deleted);
            return true;
        }
        self.row(NOTIFY_ROWS, key, s, out)
    }
}

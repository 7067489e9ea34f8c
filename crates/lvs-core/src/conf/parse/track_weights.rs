//! Parses the `track_*` lists of instances and sync groups, and the weights in them.

use super::context::Context;
use super::fallback::Fallback;
use crate::conf::At;
use crate::conf::model::{Reference, Tracking, Weight};
use crate::conf::syntax::Stmt;
use crate::conf::validate::track_references::{INHERITED_REVERSE, INHERITED_WEIGHT, PROVISIONAL};

pub(super) const MAX_WEIGHT: i64 = 254;

impl Context<'_> {
    /// Reads `N [reverse|noreverse]` from the n-th word. As in keepalived, a weight above `max` but within 254 is clamped.
    pub(crate) fn weight(
        &mut self,
        s: Stmt<'_>,
        n: usize,
        max: i64,
        fallback: Fallback,
    ) -> Option<At<Weight>> {
        self.clamped_weight(s, n, max, MAX_WEIGHT, fallback)
    }

    /// Reads a weight and clamps it to `max`. A weight beyond `tolerated` is ignored.
    pub(super) fn clamped_weight(
        &mut self,
        s: Stmt<'_>,
        n: usize,
        max: i64,
        tolerated: i64,
        fallback: Fallback,
    ) -> Option<At<Weight>> {
        let mut value = self.number(s, n, -tolerated..=tolerated, fallback)?;
        if value.value.abs() > max {
            let nearest = value.value.clamp(-max, max);
            let message = format!("weight {} is out of range; {nearest} is used", value.value);
            let help = format!("write a number from -{max} to {max}");
            self.findings.warning("out-of-range", value.place, message).help(help);
            value.value = nearest;
        }
        let reverse = match s.get(n + 1) {
            Some("reverse") => true,
            Some("noreverse") | None => false,
            Some(other) => {
                let message = format!("'{other}' after a weight has no effect");
                self.findings
                    .warning("unknown-option", s.place(n + 1), message)
                    .help("write reverse or nothing");
                false
            }
        };
        Some(At::new(Weight { value: value.value as i32, reverse }, value.place))
    }

    /// Reads a `track_*` block. Returns false for any other keyword.
    pub(super) fn tracking(&mut self, key: &str, s: Stmt<'_>, out: &mut Tracking) -> bool {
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
        let mut is_provisional = false;
        let weight = match s.get(1) {
            None => At::assumed(INHERITED_WEIGHT),
            Some("weight") if s.get(2).is_none() => {
                let message = format!(
                    "weight has no number, so keepalived ignores {}. It is tracked with the weight from its own block; {PROVISIONAL}",
                    name.value
                );
                self.findings
                    .warning("missing-value", s.place(1), message)
                    .help("write weight N, or nothing");
                is_provisional = self.compatibility.has_provisional_checks();
                At::assumed(INHERITED_WEIGHT)
            }
            Some("weight") => {
                let mut weight =
                    self.weight(s, 2, max, Fallback::IGNORED).unwrap_or(At::assumed(INHERITED_WEIGHT));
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
        Some(Reference { name, weight, is_provisional })
    }
}

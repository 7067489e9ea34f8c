//! The rules that `-R` has read and not sent yet.

use lvs_core::ipvs::load::Ops;
use lvs_core::ipvs::op_list::OpList;
use lvs_core::ipvs::plan::Op;

/// Operations with the numbers of their lines.
#[derive(Default)]
pub(super) struct Pending {
    ops: OpList,
    /// The place and the line of each rule that does not follow another one in the input.
    jumps: Vec<(usize, usize)>,
}

impl Pending {
    /// With room for so many rules.
    pub(super) fn with_capacity(rules: usize) -> Self {
        Self { ops: OpList::with_capacity(rules), jumps: Vec::new() }
    }

    /// Appends the operation of a line.
    pub(super) fn push(&mut self, op: Op, line: usize) {
        let place = self.ops.count();
        if self.jumps.last().is_none_or(|(first, its_line)| its_line + (place - first) != line) {
            self.jumps.push((place, line));
        }
        self.ops.push(op);
    }

    /// The operations in the order of their lines.
    pub(super) fn ops(&self) -> &OpList {
        &self.ops
    }

    /// The line of the operation at this place.
    pub(super) fn line(&self, place: usize) -> usize {
        let (first, line) = self.jumps[self.jumps.partition_point(|(first, _)| *first <= place) - 1];
        line + (place - first)
    }

    /// Forgets all rules, and keeps the room for them.
    pub(super) fn clear(&mut self) {
        self.ops.clear();
        self.jumps.clear();
    }
}

#[cfg(test)]
mod tests {
    use lvs_core::rule::{self, Command, NoNames};
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    const RULE: &str =
        r"-C|-[AE] -f [12] -s (rr|mh)|-[ae] -f [12] -r (10\.0\.0\.[12]|\[fd00::[12]\]):8[01] -i -w [12]";

    proptest! {
        #[test]
        fn each_rule_comes_back_with_its_line(loads in vec(vec((RULE, 1usize..3), 0..30), 2)) {
            let (mut pending, mut line) = (Pending::default(), 0);
            for rules in loads {
                let mut read = Vec::new();
                for (text, further) in rules {
                    let Ok(Command::Op(op)) = rule::parse(text.split(' '), &NoNames) else { panic!("{text}") };
                    line += further;
                    pending.push(op.clone(), line);
                    read.push((op, line));
                }
                let kept: Vec<_> = pending.ops().iter().zip(0..).map(|(op, i)| (op, pending.line(i))).collect();
                prop_assert_eq!(kept, read);
                pending.clear();
            }
        }
    }
}

//! The rules that `-R` has parsed but not yet sent to the kernel.

use lvs_core::ipvs::load::Ops;
use lvs_core::ipvs::op_list::OpList;
use lvs_core::ipvs::plan::Op;

/// The IPVS operations that `-R` has not sent yet, with their line numbers in the input.
#[derive(Default)]
pub(super) struct RestoreQueue {
    ops: OpList,
    /// The index and line number of each rule that is not on the line right after the previous rule.
    jumps: Vec<(usize, usize)>,
}

impl RestoreQueue {
    pub(super) fn with_capacity(rules: usize) -> Self {
        Self { ops: OpList::with_capacity(rules), jumps: Vec::new() }
    }

    /// Appends an operation that was read from input line number `line`.
    pub(super) fn push(&mut self, op: Op, line: usize) {
        let index = self.ops.count();
        if self.jumps.last().is_none_or(|(first, first_line)| first_line + (index - first) != line) {
            self.jumps.push((index, line));
        }
        self.ops.push(op);
    }

    /// The operations in the order of their lines.
    pub(super) fn ops(&self) -> &OpList {
        &self.ops
    }

    /// Returns the line number of the operation at an index.
    pub(super) fn line(&self, index: usize) -> usize {
        let (first, line) = self.jumps[self.jumps.partition_point(|(first, _)| *first <= index) - 1];
        line + (index - first)
    }

    /// Removes all rules and keeps the capacity.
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
        fn rules_keep_their_line_numbers(loads in vec(vec((RULE, 1usize..3), 0..30), 2)) {
            let (mut pending, mut line) = (RestoreQueue::default(), 0);
            for rules in loads {
                let mut read = Vec::new();
                for (text, gap) in rules {
                    let Ok(Command::Op(op)) = rule::parse(text.split(' '), &NoNames) else { panic!("{text}") };
                    line += gap;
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

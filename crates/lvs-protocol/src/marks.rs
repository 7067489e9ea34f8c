//! The test by which lvs-doctor and rs-prep decide whether a firewall mark is set.

use lvs_core::runtime::firewall::{Action, Rule};

/// Returns true if `rule` sets `mark` or some of its bits, or computes a mark.
pub fn may_set(rule: &Rule, mark: u32) -> bool {
    match rule.action {
        Action::Mark { value, mask } => value != 0 && value == mark & mask,
        Action::ComputedMark => true,
        _ => false,
    }
}

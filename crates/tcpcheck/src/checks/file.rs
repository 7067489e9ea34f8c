//! FILE_CHECK: derives a real server's weight and health from a number in a file.

use std::time::Duration;

use lvs_core::conf::model::{TrackFile, Weight};

use crate::checks::outcome::{Outcome, Reason, RequestedWeight};

/// The parameters of a FILE_CHECK.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct FileCheck {
    /// The tracked file.
    pub file: TrackFile,
    /// The number in the file times this factor is added to the server's weight. With factor 0, any non-zero number
    /// fails the check.
    pub weight: Weight,
}

impl FileCheck {
    /// Returns the check outcome for the number in the file, matching keepalived's observed behavior.
    pub(crate) fn outcome_for(&self, number: i64) -> Outcome {
        let factor = i64::from(self.weight.value) * if self.weight.reverse { -1 } else { 1 };
        let added = number.saturating_mul(factor);
        if factor == 0 && number != 0 || added <= i64::from(i32::MIN) {
            return Outcome::Fail(Reason::Answer(format!("track_file {} has {number}", *self.file.name)));
        }
        Outcome::Pass { latency: Duration::ZERO, weight: Some(RequestedWeight::Added(added)) }
    }
}

#[cfg(test)]
mod tests {
    use lvs_core::conf::At;

    use super::*;

    #[test]
    fn number_adjusts_weight_or_fails_check() {
        let outcome_for = |number, value, reverse| {
            let file = TrackFile {
                name: At::assumed("load".to_owned()),
                path: At::assumed("/run/load".to_owned()),
                weight: At::default(),
                init: None,
            };
            FileCheck { file, weight: Weight { value, reverse } }.outcome_for(number)
        };
        let added = |n| Outcome::Pass { latency: Duration::ZERO, weight: Some(RequestedWeight::Added(n)) };
        assert_eq!(outcome_for(5, 2, false), added(10));
        assert_eq!(outcome_for(5, 2, true), added(-10));
        assert_eq!(outcome_for(0, 0, false), added(0));
        let failed = |n: i64| Outcome::Fail(Reason::Answer(format!("track_file load has {n}")));
        assert_eq!(outcome_for(5, 0, false), failed(5));
        assert_eq!(outcome_for(-2_147_483_648, 1, false), failed(-2_147_483_648));
        assert_eq!(outcome_for(i64::MIN, 3, true), added(i64::MAX));
    }
}

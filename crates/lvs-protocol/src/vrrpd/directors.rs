//! The comparison with the other directors in the JSON of `vrrpd status`.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use crate::checksums::Part;

/// The time in which an admin can repeat a change on the other directors before monitoring reports it.
const GRACE_SECONDS: f64 = 60.0;

string_enum! {
    /// Whether another director has the same running table, drains, check options and VIPs as this one.
    Agreement {
        /// All checksums are equal.
        Equal = "equal",
        /// At least one checksum differs.
        Different = "different",
    }
}

/// A director that shares a VRRP instance with this one.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct OtherDirector {
    /// The lowest source address of its instances.
    pub address: IpAddr,
    /// The result of the comparison.
    pub state: Agreement,
    /// The parts that differ.
    pub differences: Vec<Part>,
    /// Seconds for which the directors have differed without interruption.
    pub different_for: Option<f64>,
    /// The VIPs of this host that the director is known to lack. It may lack others too.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missing_vips: Vec<IpAddr>,
    /// Why the state is unknown.
    pub reason: Option<String>,
    /// Seconds since its last message, if there was one.
    pub age: Option<f64>,
}

impl OtherDirector {
    /// Returns true if a difference has lasted long enough to be a problem.
    pub fn has_lasting_difference(&self) -> bool {
        self.different_for.is_some_and(|seconds| seconds >= GRACE_SECONDS)
    }

    /// Describes the differences, such as `the table and the drains`.
    pub fn describe_differences(&self) -> String {
        let describe = |part: &Part| match part {
            Part::Table => "the table",
            Part::Drains => "the drains",
            Part::CheckOptions => "the check options",
            Part::Vips => "the VIPs",
            Part::Unknown => "other settings",
        };
        let parts: Vec<_> = self.differences.iter().map(describe).collect();
        match parts.split_last() {
            Some((last, others)) if !others.is_empty() => format!("{} and {last}", others.join(", ")),
            _ => parts.concat(),
        }
    }
}

//! Compares the VIPs of an instance with what another director's message reveals about its own.

use std::collections::BTreeSet;
use std::net::IpAddr;

use lvs_protocol::checksums::Checksum;

use crate::config::Spec;

/// Limits the search for a matching checksum, which takes quadratic time.
const MAX_SEARCHED_VIPS: usize = 64;

/// What is known about the VIPs of one instance on one director.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct InstanceVips {
    /// Covers all VIPs, whatever their order, prefix lengths and interfaces.
    pub(super) checksum: Checksum,
    /// The VIPs in their configured order. A message names only the first few.
    pub(super) known: Vec<IpAddr>,
    /// The VIPs that the same message names for other instances.
    pub(super) elsewhere: Vec<IpAddr>,
}

impl InstanceVips {
    pub(super) fn of(spec: &Spec) -> Self {
        Self::new(spec.vips.iter().map(|vip| vip.prefix.addr).collect())
    }

    pub(super) fn new(all: Vec<IpAddr>) -> Self {
        Self { checksum: checksum(&all), known: all, elsewhere: Vec::new() }
    }

    /// Returns those of this host's VIPs that the other director is proven to lack.
    pub(super) fn missing_from(&self, theirs: &Self) -> Vec<IpAddr> {
        if self.checksum == theirs.checksum {
            return Vec::new();
        }
        let Some(present) = theirs.complete_list(&self.known) else { return Vec::new() };
        let mut missing = self.known.clone();
        missing.retain(|vip| !present.contains(vip) && !theirs.elsewhere.contains(vip));
        missing
    }

    /// Looks for the list that has this checksum. The candidates are the known VIPs, `ours` without any one VIP, and `ours`
    /// without its last VIPs.
    fn complete_list(&self, ours: &[IpAddr]) -> Option<Vec<IpAddr>> {
        let mut candidates = vec![self.known.clone()];
        if ours.len() <= MAX_SEARCHED_VIPS {
            for index in 0..ours.len() {
                let (before, after) = (&ours[..index], &ours[index + 1..]);
                candidates.extend([[before, after].concat(), before.to_vec()]);
            }
        }
        candidates.into_iter().find(|list| checksum(list) == self.checksum)
    }
}

fn checksum(vips: &[IpAddr]) -> Checksum {
    let sorted: BTreeSet<&IpAddr> = vips.iter().collect();
    let lines: Vec<String> = sorted.into_iter().map(IpAddr::to_string).collect();
    Checksum::of_lines(&lines)
}

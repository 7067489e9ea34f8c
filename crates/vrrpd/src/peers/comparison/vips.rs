//! Compares this host's VIPs with what another director's messages reveal about its own.

use std::collections::{BTreeMap, BTreeSet};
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
    /// The VIPs that the same message names for other instances, by the checksum of their instance.
    pub(super) elsewhere: BTreeMap<Checksum, Vec<IpAddr>>,
}

impl InstanceVips {
    pub(super) fn of(spec: &Spec) -> Self {
        Self::new(spec.vips.iter().map(|vip| vip.prefix.addr).collect())
    }

    pub(super) fn new(all: Vec<IpAddr>) -> Self {
        Self { checksum: checksum(&all), known: all, elsewhere: BTreeMap::new() }
    }

    /// Looks for the list that has this checksum. The candidates are the known VIPs, `ours`, `ours` without any one VIP, and
    /// `ours` without its last VIPs.
    fn complete_list(&self, ours: &Self) -> Option<Vec<IpAddr>> {
        if self.checksum == ours.checksum {
            return Some(ours.known.clone());
        }
        let mut candidates = vec![self.known.clone()];
        if ours.known.len() <= MAX_SEARCHED_VIPS {
            for index in 0..ours.known.len() {
                let (before, after) = (&ours.known[..index], &ours.known[index + 1..]);
                candidates.extend([[before, after].concat(), before.to_vec()]);
            }
        }
        candidates.into_iter().find(|list| checksum(list) == self.checksum)
    }
}

/// Returns those of this host's VIPs that another director is proven to lack. `shared` has this host's and the director's
/// VIPs for each instance that both have.
///
/// A VIP may have moved to any other instance, so the proof needs the complete list of each.
pub(super) fn missing(shared: &[(&InstanceVips, &InstanceVips)]) -> Vec<IpAddr> {
    let (mut complete, mut present) = (BTreeSet::new(), BTreeSet::new());
    for (ours, theirs) in shared {
        let Some(list) = theirs.complete_list(ours) else { return Vec::new() };
        complete.insert(theirs.checksum);
        present.extend(list);
    }
    for (expected, named) in shared.iter().flat_map(|(_, theirs)| &theirs.elsewhere) {
        if complete.insert(*expected) && checksum(named) != *expected {
            return Vec::new();
        }
        present.extend(named);
    }
    let own = shared.iter().flat_map(|(ours, _)| &ours.known);
    own.filter(|vip| !present.contains(vip)).copied().collect()
}

fn checksum(vips: &[IpAddr]) -> Checksum {
    let sorted: BTreeSet<&IpAddr> = vips.iter().collect();
    let lines: Vec<String> = sorted.into_iter().map(IpAddr::to_string).collect();
    Checksum::of_lines(&lines)
}

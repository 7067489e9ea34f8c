//! Keeps the hash slots of an `sh` service stable while servers are drained.

/// The kernel stores a weight as a signed integer.
const MAX_WEIGHT: u32 = i32::MAX.unsigned_abs();

/// Returns the weights that drain servers of an `sh` service without moving the clients of its other servers.
///
/// `servers` has each server's usual weight and whether it is drained, in the order in which the kernel lists them.
///
/// The scheduler fills its hash table by cycling through that list, with as many consecutive slots per server as its weight and
/// at least one. Weight 0 alone would shorten the cycle and shift nearly every slot. The nearest servers in service on both sides
/// therefore borrow the slots that a drained server gives up.
pub fn sh_weights(servers: &[(u32, bool)]) -> Vec<u32> {
    let mut weights: Vec<u32> =
        servers.iter().map(|&(weight, drained)| if drained { 0 } else { weight }).collect();
    let in_service = |index: &usize| matches!(servers[*index], (1.., false));
    for (index, (weight, _)) in servers.iter().enumerate().filter(|(_, (_, drained))| *drained) {
        let (before, after) = ((0..index).rfind(in_service), (index..servers.len()).find(in_service));
        let freed = weight.saturating_sub(1);
        for (neighbor, slots) in [(before.or(after), freed / 2), (after.or(before), freed.div_ceil(2))] {
            if let Some(neighbor) = neighbor {
                weights[neighbor] = weights[neighbor].saturating_add(slots).min(MAX_WEIGHT);
            }
        }
    }
    weights
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// The owner of each slot of the kernel's `sh` table.
    fn slots(weights: impl Iterator<Item = u32> + Clone) -> Vec<usize> {
        let cycle = weights.enumerate().flat_map(|(index, weight)| (0..weight.max(1)).map(move |_| index));
        cycle.cycle().take(256).collect()
    }

    proptest! {
        #[test]
        fn servers_in_service_keep_their_sh_slots(servers in prop::collection::vec((0u32..120, any::<bool>()), 1..9)) {
            let weights = sh_weights(&servers);
            let (before, after) = (slots(servers.iter().map(|s| s.0)), slots(weights.iter().copied()));
            for (before, after) in before.into_iter().zip(after) {
                match servers[before] {
                    (1.., false) => prop_assert_eq!(before, after),
                    _ => prop_assert_eq!(weights[before], 0),
                }
            }
        }
    }
}

//! Works out which firewall mark a connection has, which the kernel's listing does not show.
//!
//! A sync record names the mark, and the receiver binds the connection to that service. If several marks share a real
//! server, the servers' connection counters are the only evidence.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::IpAddr;

/// The number of connections of each real server.
pub(super) type Counts = BTreeMap<IpAddr, u32>;

/// Returns the mark of each destination whose connections fit into the counters of exactly one mark. All connections
/// to one destination are assumed to have the same mark.
pub(super) fn resolve<D: Copy + Ord>(
    destinations: &BTreeMap<D, Counts>,
    mut marks: BTreeMap<u32, Counts>,
) -> BTreeMap<D, u32> {
    let mut largest_first: Vec<_> = destinations.iter().collect();
    largest_first.sort_by_key(|(_, counts)| Reverse(counts.values().sum::<u32>()));
    let mut resolved = BTreeMap::new();
    for (destination, needed) in largest_first {
        let fits = |free: &Counts| needed.iter().all(|(server, n)| free.get(server) >= Some(n));
        let mut fitting = marks.iter_mut().filter(|(_, free)| fits(free));
        if let (Some((mark, free)), None) = (fitting.next(), fitting.next()) {
            for (server, count) in free {
                *count -= needed.get(server).unwrap_or(&0);
            }
            resolved.insert(*destination, *mark);
        }
    }
    resolved
}

#[cfg(test)]
mod tests {
    use super::*;

    fn marks_of(destinations: [[u32; 2]; 2], marks: [[u32; 2]; 2]) -> [Option<u32>; 2] {
        let counts =
            |counts: [u32; 2]| (1..).map(|last| IpAddr::from([10, 0, 0, last])).zip(counts).collect();
        let destinations = (0..).zip(destinations.map(counts)).collect();
        let resolved = resolve(&destinations, (10..).zip(marks.map(counts)).collect());
        [0, 1].map(|destination| resolved.get(&destination).copied())
    }

    #[test]
    fn counters_identify_the_mark_unless_they_are_equal() {
        assert_eq!(marks_of([[4, 0], [6, 0]], [[6, 0], [4, 0]]), [Some(11), Some(10)]);
        assert_eq!(marks_of([[3, 1], [1, 3]], [[3, 1], [1, 3]]), [Some(10), Some(11)]);
        assert_eq!(marks_of([[2, 2], [1, 1]], [[0, 0], [3, 3]]), [Some(11), Some(11)]);
        assert_eq!(marks_of([[2, 2], [2, 2]], [[2, 2], [2, 2]]), [None, None]);
    }
}

//! Chooses the instances that carry the messages. No I/O.
//!
//! Every message belongs to an instance, but one copy on each path is enough if each director there has that instance.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// An instance that could carry a message.
pub(super) struct Candidate<'a, P> {
    pub(super) paths: &'a [P],
    /// The director whose advertisements arrive. It learns from our messages where to send its own.
    pub(super) master: Option<IpAddr>,
    /// The directors whose latest message has belonged to this instance.
    pub(super) senders: Vec<IpAddr>,
}

/// Returns the paths to use, each with the index of its instance: one instance for each known director, and then the first
/// one for each path that is left.
pub(super) fn choose<'a, P: Ord>(candidates: &[Candidate<'a, P>]) -> BTreeSet<(usize, &'a P)> {
    let mut carriers = BTreeMap::new();
    for (index, candidate) in candidates.iter().enumerate() {
        if let Some(master) = candidate.master {
            carriers.entry(master).or_insert(index);
        }
    }
    for (index, candidate) in candidates.iter().enumerate() {
        for sender in &candidate.senders {
            carriers.entry(*sender).or_insert(index);
        }
    }

    let mut chosen = BTreeSet::new();
    for index in carriers.into_values() {
        chosen.extend(candidates[index].paths.iter().map(|path| (index, path)));
    }

    let mut used: BTreeSet<&P> = chosen.iter().map(|(_, path)| *path).collect();
    for (index, candidate) in candidates.iter().enumerate() {
        for path in candidate.paths {
            if used.insert(path) {
                chosen.insert((index, path));
            }
        }
    }
    chosen
}

#[cfg(test)]
mod tests {
    use super::*;

    fn instance(paths: &'static [char], master: Option<u8>, senders: &[u8]) -> Candidate<'static, char> {
        let address = |last| IpAddr::from([10, 0, 0, last]);
        Candidate {
            paths,
            master: master.map(address),
            senders: senders.iter().copied().map(address).collect(),
        }
    }

    #[test]
    fn each_path_gets_one_copy_unless_its_directors_need_different_instances() {
        let alone = |paths| instance(paths, None, &[]);
        for (candidates, expected) in [
            (vec![alone(&['a']), alone(&['a']), alone(&['a', 'b'])], vec![(0, 'a'), (2, 'b')]),
            (vec![alone(&['a']), instance(&['a'], None, &[2])], vec![(1, 'a')]),
            (vec![instance(&['a'], None, &[2]), instance(&['a'], Some(2), &[])], vec![(1, 'a')]),
            (vec![instance(&['a'], Some(2), &[]), instance(&['a'], Some(2), &[])], vec![(0, 'a')]),
            (vec![instance(&['a'], Some(2), &[]), instance(&['a'], None, &[3])], vec![(0, 'a'), (1, 'a')]),
        ] {
            let chosen: Vec<_> =
                choose(&candidates).into_iter().map(|(index, path)| (index, *path)).collect();
            assert_eq!(chosen, expected);
        }
    }
}

//! Works out how many connections a handover has lost, and why.

use std::net::SocketAddr;

use crate::peers::handover::send::Tally;
use crate::peers::services::Load;

/// The result of a handover.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Outcome {
    pub(super) sent: u32,
    /// An upper bound, because the kernel may have reported some of the connections that were not listed.
    pub(super) lost: u32,
    pub(super) reasons: Vec<String>,
}

impl Outcome {
    /// `load` is from the start of the handover. `silent` is the sync group if no backup confirmed that it receives.
    /// `has_sync` is true if the connections are also synchronized continuously.
    pub(super) fn new(load: &Load, tally: &Tally, silent: Option<SocketAddr>, has_sync: bool) -> Self {
        let mut outcome = Self { sent: tally.open, ..Self::default() };
        outcome.lose(load.stranded, "their real server is this host");
        if let Some(group) = silent {
            let (port, group) = (group.port(), group.ip());
            let why = format!("no backup confirmed that it receives them on UDP port {port} of {group}");
            outcome.lose(load.open.max(tally.open), &why);
            return outcome;
        }
        outcome.lose(tally.unknown_server, "the new master does not have their real server");
        let unlisted = load.open.saturating_sub(tally.open).saturating_sub(tally.unknown_server);
        if let Some(error) = &tally.error {
            outcome.lose(unlisted, &format!("sending them failed: {error}"));
        } else if !tally.is_complete {
            let note = if has_sync {
                ", but the connection sync may have kept them"
            } else {
                " ('vrrpd release' without --copy-timeout waits the longest)"
            };
            let why = format!("the connection table was too large to list in time{note}");
            // Entries that were listed twice can hide the missing ones.
            outcome.lose(unlisted.max(load.open.min(1)), &why);
        }
        outcome
    }

    fn lose(&mut self, connections: u32, why: &str) {
        if connections > 0 {
            self.lost = self.lost.saturating_add(connections);
            self.reasons.push(why.to_owned());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_loss_has_a_count_and_a_reason() {
        let load = &Load { open: 40, ..Load::default() };
        let tally = |open, is_complete| Tally { open, is_complete, ..Tally::default() };
        let lost = |load: &Load, tally: Tally, silent| {
            let outcome = Outcome::new(load, &tally, silent, false);
            (outcome.lost, outcome.reasons.concat())
        };
        assert_eq!(lost(load, tally(38, true), None), (0, String::new()), "two have closed meanwhile");
        for ((count, reason), expected, word) in [
            (lost(load, tally(5, false), None), 35, "too large"),
            (lost(load, tally(40, true), "224.0.0.81:8848".parse().ok()), 40, "UDP port 8848"),
            (lost(&Load { stranded: 3, ..load.clone() }, tally(40, true), None), 3, "this host"),
            (lost(load, Tally { unknown_server: 7, ..tally(33, true) }, None), 7, "new master"),
        ] {
            assert!(count == expected && reason.contains(word), "{count}: {reason}");
        }
    }

    #[test]
    fn the_sync_is_mentioned_only_if_it_runs() {
        for has_sync in [false, true] {
            let outcome =
                Outcome::new(&Load { open: 40, ..Load::default() }, &Tally::default(), None, has_sync);
            assert_eq!((outcome.lost, outcome.reasons[0].contains("sync may have kept")), (40, has_sync));
        }
    }
}

//! With `--share-drains`: waits until the other directors have adopted a drain or a resume.

use std::net::IpAddr;
use std::time::Duration;

use anyhow::Result;
use lvs_core::internal::sleep;
use lvs_core::sys::clock;
use lvs_protocol::shared_drains::{Confirmation, Confirmations};
use lvs_protocol::tcpcheck::{Client, Drained};

const TIMEOUT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Why a change may not be in effect on another director.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Gap {
    #[error(
        "no other director has confirmed, because no vrrpd of this release runs here to relay the change"
    )]
    NoRelay,
    #[error(
        "no other director responds, so none has confirmed; one that returns with --share-drains gets the change from this one"
    )]
    NoDirector,
    #[error(
        "director {0} did not confirm: its tcpcheck is stopped or lacks --share-drains; repeat the command there"
    )]
    NotSharing(IpAddr),
    #[error(
        "director {0} did not confirm {1}: it needs that server, lacks it, or has a wrong clock; see 'tcpcheck status' there"
    )]
    NotAdopted(IpAddr, Drained),
}

/// How far a change has spread.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Spread {
    /// The directors that have repeated the change.
    pub confirmed: Vec<IpAddr>,
    pub gaps: Vec<Gap>,
}

impl Spread {
    fn of(state: &Confirmations, servers: &[Drained]) -> Self {
        let mut spread = Self::default();
        if state.directors.is_empty() {
            spread.gaps.push(if state.is_relayed { Gap::NoDirector } else { Gap::NoRelay });
        }

        for Confirmation { address, missing } in &state.directors {
            match missing.as_ref().map(|missing| servers.iter().find(|server| missing.contains(server))) {
                None => spread.gaps.push(Gap::NotSharing(*address)),
                Some(Some(server)) => spread.gaps.push(Gap::NotAdopted(*address, *server)),
                Some(None) => spread.confirmed.push(*address),
            }
        }
        spread
    }

    /// Returns true if a director that is known to be alive lacks the change.
    pub(super) fn has_unconfirmed_director(&self) -> bool {
        self.gaps.iter().any(|gap| matches!(gap, Gap::NotSharing(_) | Gap::NotAdopted(..)))
    }

    /// Lists the directors that have confirmed, or returns `None` if there is none.
    pub(super) fn confirmed_by(&self) -> Option<String> {
        let addresses: Vec<_> = self.confirmed.iter().map(IpAddr::to_string).collect();
        (!addresses.is_empty()).then(|| addresses.join(" and "))
    }
}

/// Waits a few seconds until every live director repeats the entries of `servers`. Returns `None` without the option.
///
/// It handles no signal, so a roll or an evacuation sees one at its next pause.
pub(super) fn wait(daemon: &Client, servers: &[Drained]) -> Result<Option<Spread>> {
    let deadline = clock::now() + TIMEOUT;
    loop {
        let Some(state) = daemon.confirmations()? else { return Ok(None) };
        let spread = Spread::of(&state, servers);
        let is_pending =
            spread.has_unconfirmed_director() || (state.is_starting && spread.confirmed.is_empty());
        if !is_pending || clock::now() >= deadline {
            return Ok(Some(spread));
        }

        sleep(POLL_INTERVAL);
    }
}

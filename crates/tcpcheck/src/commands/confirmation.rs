//! With shared drains: waits until the other directors have adopted a drain or a resume.

use std::net::IpAddr;
use std::time::Duration;

use anyhow::Result;
use lvs_core::sys::clock;
use lvs_core::sys::clock::sleep;
use lvs_protocol::shared_drains::{Confirmation, Confirmations};
use lvs_protocol::tcpcheck::{Client, Drained};

use super::local_vrrpd::LocalVrrpd;

const TIMEOUT: Duration = Duration::from_secs(5);
/// By then, both daemons have forgotten a director that stopped when the wait began.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(10);
/// By then, another director has sent a checksum that is newer than the command.
const CHECKSUM_DELAY: Duration = Duration::from_secs(3);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Why a change may not be in effect on another director.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Gap {
    #[error("no other director has confirmed, because no vrrpd runs here to relay the change")]
    NoRelay,
    #[error(
        "no other director has confirmed, because this host's vrrpd does not relay the change; \
         both daemons need the same user and a release that shares drains"
    )]
    NotLinked,
    #[error(
        "no other director responds, so none has confirmed; one that returns gets the change from this one"
    )]
    NoDirector,
    #[error(
        "director {0} did not confirm: its tcpcheck is stopped or shares no drains; repeat the command there"
    )]
    NotSharing(IpAddr),
    #[error(
        "director {0} did not confirm, because it shares no drains; it has the same ones, but an evacuation must also run there"
    )]
    SameDrains(IpAddr),
    #[error(
        "director {0} did not confirm: only its advertisements arrive; open UDP port 8848 and let it \
         share drains, or use --no-share-drains here"
    )]
    OnlyAdvertises(IpAddr),
    #[error("director {0} did not confirm: its messages have stopped arriving; see 'vrrpd status' there")]
    Overdue(IpAddr),
    #[error(
        "director {0} did not confirm {1}, although it responds; it may not receive UDP port 8848, and it adopts no \
         drain of a service's last server or quorum; repeat the command there"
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
    /// Reads the present state, and asks vrrpd only about what tcpcheck cannot know.
    fn read(state: &Confirmations, servers: &[Drained]) -> Self {
        let is_complete = state.is_relayed && state.directors.iter().all(|other| other.missing.is_some());
        Self::of(state, servers, if is_complete { None } else { LocalVrrpd::read() }.as_ref())
    }

    fn of(state: &Confirmations, servers: &[Drained], vrrpd: Option<&LocalVrrpd>) -> Self {
        let mut spread = Self::default();
        if state.directors.is_empty() {
            spread.gaps = Self::without_directors(state, vrrpd);
        }

        for &Confirmation { address, ref missing, is_overdue } in &state.directors {
            let Some(missing) = missing else {
                let is_equal = vrrpd.is_some_and(|vrrpd| vrrpd.has_same_drains(address));
                spread.gaps.push(if is_equal { Gap::SameDrains(address) } else { Gap::NotSharing(address) });
                continue;
            };

            match servers.iter().find(|server| missing.iter().any(|other| overlap(**server, *other))) {
                None => spread.confirmed.push(address),
                Some(_) if is_overdue => spread.gaps.push(Gap::Overdue(address)),
                Some(server) => spread.gaps.push(Gap::NotAdopted(address, *server)),
            }
        }
        spread
    }

    /// A director can advertise from several addresses, so a master counts only while no message arrives at all.
    fn without_directors(state: &Confirmations, vrrpd: Option<&LocalVrrpd>) -> Vec<Gap> {
        if state.is_relayed {
            let master = state.masters.iter().flatten().next();
            return vec![master.map_or(Gap::NoDirector, |master| Gap::OnlyAdvertises(*master))];
        }

        let Some(vrrpd) = vrrpd else { return vec![Gap::NoRelay] };
        let compared: Vec<_> = vrrpd.compared().map(|other| other.address).collect();
        if compared.is_empty() || !compared.iter().all(|address| vrrpd.has_same_drains(*address)) {
            return vec![Gap::NotLinked];
        }
        compared.into_iter().map(Gap::SameDrains).collect()
    }

    /// Returns true if a director that may be alive lacks the change.
    pub(super) fn has_unconfirmed_director(&self) -> bool {
        self.gaps.iter().any(|gap| !matches!(gap, Gap::NoRelay | Gap::NoDirector | Gap::SameDrains(_)))
    }

    /// Lists the directors that have confirmed, or returns `None` if there is none.
    pub(super) fn confirmed_by(&self) -> Option<String> {
        let addresses: Vec<_> = self.confirmed.iter().map(IpAddr::to_string).collect();
        (!addresses.is_empty()).then(|| addresses.join(" and "))
    }
}

/// A command for a host also changes the entries of its ports, and that of a host covers them.
pub(super) fn overlap(one: Drained, other: Drained) -> bool {
    match (one, other) {
        (Drained::Server(_), Drained::Server(_)) => one == other,
        _ => one.address() == other.address(),
    }
}

/// Returns the daemon's view of the other directors, or `None` without the option.
///
/// Just after a start, it first waits for their entries. A command must be stamped later than those, whatever the clocks say.
pub(super) fn discover(daemon: &Client) -> Result<Option<Confirmations>> {
    let deadline = clock::now() + TIMEOUT;
    loop {
        let Some(state) = daemon.confirmations()? else { return Ok(None) };
        let has_response = state.directors.iter().any(|other| other.missing.is_some());
        if has_response || !state.is_starting || clock::now() >= deadline {
            return Ok(Some(state));
        }

        sleep(POLL_INTERVAL);
    }
}

/// Returns which directors repeat the entries of `servers` now, or `None` without the option.
pub(super) fn read(daemon: &Client, servers: &[Drained]) -> Result<Option<Spread>> {
    Ok(daemon.confirmations()?.map(|state| Spread::read(&state, servers)))
}

/// Waits a few seconds until every live director repeats the entries of `servers`. Returns `None` without the option.
///
/// It handles no signal, so a roll or an evacuation sees one at its next pause.
pub(super) fn wait(daemon: &Client, servers: &[Drained]) -> Result<Option<Spread>> {
    let (started, mut timeout) = (clock::now(), TIMEOUT);
    loop {
        let Some(state) = daemon.confirmations()? else { return Ok(None) };
        let spread = Spread::read(&state, servers);
        if spread.gaps.iter().any(|gap| matches!(gap, Gap::Overdue(_))) {
            timeout = SILENCE_TIMEOUT;
        }

        let may_be_stale = clock::now().since(started) < CHECKSUM_DELAY
            && spread.gaps.iter().any(|gap| matches!(gap, Gap::SameDrains(_)));
        let is_pending = spread.has_unconfirmed_director()
            || may_be_stale
            || (state.is_starting && spread.confirmed.is_empty());
        if !is_pending || clock::now().since(started) >= timeout {
            return Ok(Some(spread));
        }

        sleep(POLL_INTERVAL);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_cause_is_named_and_only_an_unheard_director_is_excused() {
        let (address, host) = (IpAddr::from([10, 0, 0, 102]), "10.0.0.1".parse().unwrap());
        let relayed = Confirmations { is_relayed: true, ..Confirmations::default() };
        let lacking = |server: Option<&str>, is_overdue| {
            let missing = server.map(|server| vec![server.parse().unwrap()]);
            Confirmations {
                directors: vec![Confirmation { address, missing, is_overdue }],
                ..relayed.clone()
            }
        };
        let advertised = Confirmations { masters: Some([address].into()), ..relayed.clone() };
        let vrrpd = LocalVrrpd::default();

        for (state, vrrpd, gap, is_unconfirmed) in [
            (Confirmations::default(), None, Some(Gap::NoRelay), false),
            (Confirmations::default(), Some(&vrrpd), Some(Gap::NotLinked), true),
            (relayed.clone(), None, Some(Gap::NoDirector), false),
            (advertised, None, Some(Gap::OnlyAdvertises(address)), true),
            (lacking(None, false), Some(&vrrpd), Some(Gap::NotSharing(address)), true),
            (lacking(Some("10.0.0.1"), true), None, Some(Gap::Overdue(address)), true),
            (lacking(Some("10.0.0.1:80"), false), None, Some(Gap::NotAdopted(address, host)), true),
            (lacking(Some("10.0.0.2"), true), None, None, false),
        ] {
            let spread = Spread::of(&state, &[host], vrrpd);
            assert_eq!(
                (spread.gaps.first(), spread.has_unconfirmed_director()),
                (gap.as_ref(), is_unconfirmed)
            );
        }
    }
}

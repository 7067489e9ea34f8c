//! Decides whether a roll may update its servers, and in which order.

use lvs_protocol::tcpcheck::{DrainOwner, Drained, RollState};

use crate::scale_out::by_vip::LocalVips;

/// Why a server must not be updated now.
#[derive(Debug, thiserror::Error)]
pub(super) enum Refusal {
    #[error("{0} is listed twice")]
    Repeated(Drained),
    #[error("{0}: someone else has drained it; omit it, or run 'tcpcheck resume {0}' first")]
    Drained(Drained),
    #[error("{0} has weight 0 in {1}; omit it, or give it a weight")]
    NoWeight(Drained, String),
    #[error("{0}: without it, {1} would have too few working servers; see 'tcpcheck status'")]
    Needed(Drained, String),
    #[error(
        "{0} is down, but {1} has too few working servers without it; include another failed server, or repair one without a roll"
    )]
    DownButNeeded(Drained, String),
    #[error("{0}: this host does not have its VIP {1}; run the roll on the director that does")]
    VipElsewhere(Drained, std::net::IpAddr),
}

/// The groups of servers, in the order of their updates.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Turn {
    /// An earlier roll has left the server drained.
    Unfinished,
    /// The update costs no capacity, and may add some.
    Down,
    /// The server still gets clients, until another one has been repaired.
    DownButNeeded,
    Working,
}

/// Moves the servers that an update may repair to the front, and otherwise keeps the order.
pub(super) fn sort_plan(plan: &mut [(Drained, RollState)]) {
    plan.sort_by_key(|(_, state)| match (state.drained_by, state.history.is_down, &state.needed_by) {
        (Some(DrainOwner::Roll), ..) => Turn::Unfinished,
        (_, true, None) => Turn::Down,
        (_, true, Some(_)) => Turn::DownButNeeded,
        (_, false, _) => Turn::Working,
    });
}

/// Checks the servers that a roll will update, in that order.
pub(super) fn check_plan(plan: &[(Drained, RollState)], host: &LocalVips) -> Result<(), Refusal> {
    // An update may repair a server, so the capacity for later ones is known only while all before them work.
    let mut is_capacity_known = true;
    for (index, (server, state)) in plan.iter().enumerate() {
        if plan[..index].iter().any(|(earlier, _)| earlier == server) {
            return Err(Refusal::Repeated(*server));
        }
        check_vips(*server, state, host)?;
        match (state.drained_by, &state.idle_in) {
            (Some(DrainOwner::Other), _) => return Err(Refusal::Drained(*server)),
            (None, Some(service)) => return Err(Refusal::NoWeight(*server, service.clone())),
            (None, None) if is_capacity_known => check_capacity(*server, state)?,
            _ => {}
        }
        is_capacity_known &= state.is_passing && state.drained_by.is_none();
    }
    Ok(())
}

/// Checks that every service of the server works without it.
pub(super) fn check_capacity(server: Drained, state: &RollState) -> Result<(), Refusal> {
    match state.needed_by.clone() {
        Some(service) if state.history.is_down => Err(Refusal::DownButNeeded(server, service)),
        Some(service) => Err(Refusal::Needed(server, service)),
        None => Ok(()),
    }
}

/// Checks that the server's clients pass through this host, because no other director counts their connections.
pub(super) fn check_vips(server: Drained, state: &RollState, host: &LocalVips) -> Result<(), Refusal> {
    let missing = state.vips.iter().find(|vip| !host.directs(**vip, &state.real_servers));
    missing.map_or(Ok(()), |vip| Err(Refusal::VipElsewhere(server, *vip)))
}

#[cfg(test)]
mod tests {
    use lvs_protocol::tcpcheck::CheckHistory;

    use super::*;

    fn check(states: &[&RollState]) -> Result<(), Refusal> {
        let entry = |(n, state): (u8, &&RollState)| (Drained::Host([10, 0, 0, n].into()), (*state).clone());
        check_plan(&(1..).zip(states).map(entry).collect::<Vec<_>>(), &LocalVips::default())
    }

    #[test]
    fn a_needed_server_is_accepted_only_after_one_that_the_roll_may_repair() {
        let history = CheckHistory { is_down: true, ..CheckHistory::default() };
        let down = RollState { history, ..RollState::default() };
        let spare = RollState { is_passing: true, ..RollState::default() };
        let needed = RollState { needed_by: Some("web".to_owned()), ..spare.clone() };
        let unfinished = RollState { drained_by: Some(DrainOwner::Roll), ..needed.clone() };
        assert!(matches!(check(&[&spare, &needed]), Err(Refusal::Needed(..))));
        assert!(matches!(check(&[&needed, &down]), Err(Refusal::Needed(..))));
        assert!(check(&[&down, &needed]).is_ok());
        assert!(check(&[&unfinished, &needed]).is_ok());
    }
}

//! Sync groups (`vrrp_sync_group`): virtual routers that fail over together.
//!
//! Each member runs its own election, and none becomes master until all have won. If one member is preempted, the
//! others send priority 0 and step down. A fault or a release of one member applies to all. The functions here only
//! decide; the routers execute the resulting commands.

use serde::Serialize;

use crate::protocol::event::State;

/// A snapshot of one sync group member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Member {
    /// The member's VRRP state.
    pub state: State,
    /// True if the member has won its election or is master.
    pub election_won: bool,
    /// True if the member is backup and has accepted a master.
    pub follows_master: bool,
    /// True if the member has a fault of its own, as opposed to one inherited from the group.
    pub faulty: bool,
}

/// A command from a sync group to one of its members.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum GroupCommand {
    /// Sets whether any other member has a fault.
    Fault(bool),
    /// Become master.
    Master,
    /// Step down to backup.
    Backup,
    /// Hand the VIPs over and enter maintenance mode.
    Release,
    /// End maintenance mode.
    Resume,
}

/// Access to the members of one sync group.
pub trait GroupMembers {
    /// Returns a snapshot of the members, in an order that is the same on all directors.
    fn members(&self) -> Vec<Member>;
    /// Applies a command to the member with this index. A command that changes nothing is ignored.
    fn execute(&mut self, member: usize, command: GroupCommand);
}

/// Updates the members of a sync group after the member at index `changed` went from state `from` to state `to`.
///
/// Also call this, with equal states, when a member wins its election, accepts a master or has its faults changed.
/// Changes that result from this call need a call of their own.
pub fn follow(group: &mut impl GroupMembers, changed: Option<usize>, from: State, to: State) {
    if let Some(changed) = changed {
        for (member, command) in after_transition(&group.members(), changed, from, to) {
            group.execute(member, command);
        }
    }
    for member in misplaced_masters(&group.members()) {
        group.execute(member, GroupCommand::Backup);
    }
    for (member, command) in faults(&group.members()).into_iter().enumerate() {
        group.execute(member, command);
    }
    for member in masters(&group.members()) {
        group.execute(member, GroupCommand::Master);
    }
}

/// Returns the commands for the other members after member `changed` went from state `from` to state `to`.
/// Each is paired with the index of its member, and they are in execution order.
pub fn after_transition(
    members: &[Member],
    changed: usize,
    from: State,
    to: State,
) -> Vec<(usize, GroupCommand)> {
    let others = (0..members.len()).filter(|i| *i != changed);
    let given = |command| others.clone().map(move |i| (i, command));
    match (from, to) {
        _ if from == to => Vec::new(),
        (State::Master, State::Backup) => {
            given(GroupCommand::Backup).filter(|(i, _)| members[*i].state == State::Master).collect()
        }
        (State::Backup | State::Master, State::Released) | (State::Master, State::Leaving) => {
            given(GroupCommand::Release)
                .filter(|(i, _)| {
                    !matches!(members[*i].state, State::Released | State::Leaving | State::Stopped)
                })
                .collect()
        }
        (State::Released, _) => {
            let away = |s| matches!(s, State::Released | State::Leaving);
            given(GroupCommand::Resume).filter(|(i, _)| away(members[*i].state)).collect()
        }
        _ => Vec::new(),
    }
}

/// Returns the members that must step down because the first member follows a master on another host.
///
/// This happens when a reload creates a group. The first member decides, so two directors never yield to each other.
pub fn misplaced_masters(members: &[Member]) -> Vec<usize> {
    let is_elsewhere = members.first().is_some_and(|m| m.follows_master);
    let masters = members.iter().enumerate().filter(|(_, m)| is_elsewhere && m.state == State::Master);
    masters.map(|(i, _)| i).collect()
}

/// Returns one [`GroupCommand::Fault`] per member, which is true if any other member has a fault.
pub fn faults(members: &[Member]) -> Vec<GroupCommand> {
    let count = members.iter().filter(|m| m.faulty).count();
    members.iter().map(|m| GroupCommand::Fault(count > usize::from(m.faulty))).collect()
}

/// Returns the members that must become master now. The list is empty until all have won their election.
///
/// A group that is resumed during its handover keeps its VIPs only if it still has all of them.
pub fn masters(members: &[Member]) -> Vec<usize> {
    let have_won_as = |states: &[State]| members.iter().all(|m| m.election_won && states.contains(&m.state));
    let all = have_won_as(&[State::Backup, State::Master]) || have_won_as(&[State::Leaving]);
    let waiting = members.iter().enumerate().filter(|(_, m)| m.state != State::Master);
    if all { waiting.map(|(i, _)| i).collect() } else { Vec::new() }
}

/// Returns the state that all members share, or `None` if their states differ.
pub fn state(members: &[Member]) -> Option<State> {
    let first = members.first()?.state;
    members.iter().all(|m| m.state == first).then_some(first)
}

#[cfg(test)]
mod tests;

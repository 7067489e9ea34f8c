use proptest::prelude::*;

use super::*;

fn member(state: State, won: bool, faulty: bool) -> Member {
    Member { state, election_won: won || state == State::Master, follows_master: false, faulty }
}

fn backup(won: bool) -> Member {
    member(State::Backup, won, false)
}

fn master() -> Member {
    member(State::Master, true, false)
}

#[test]
fn no_member_is_promoted_until_all_have_won() {
    assert_eq!(masters(&[backup(true), backup(false)]), [0usize; 0]);
    assert_eq!(masters(&[backup(true), backup(true)]), [0, 1]);
    assert_eq!(masters(&[master(), backup(true)]), [1]);
    assert_eq!(masters(&[backup(true), member(State::Fault, false, true)]), [0usize; 0]);
    assert_eq!(masters(&[backup(true), member(State::Init, false, false)]), [0usize; 0]);
}

#[test]
fn all_step_down_when_one_is_preempted() {
    let members = [backup(false), master(), master()];
    let commands = after_transition(&members, 0, State::Master, State::Backup);
    assert_eq!(commands, [(1, GroupCommand::Backup), (2, GroupCommand::Backup)]);
    let members = [backup(false), backup(false)];
    assert_eq!(after_transition(&members, 0, State::Master, State::Backup), []);
}

#[test]
fn new_member_does_not_demote_the_others() {
    let members = [backup(false), master()];
    assert_eq!(after_transition(&members, 0, State::Init, State::Backup), []);
    assert_eq!(masters(&members), [0usize; 0]);
}

#[test]
fn fault_propagates_to_other_members_only() {
    let healthy = backup(false);
    let faulty = member(State::Fault, false, true);
    assert_eq!(faults(&[healthy, healthy]), [GroupCommand::Fault(false); 2]);
    assert_eq!(faults(&[faulty, healthy]), [GroupCommand::Fault(false), GroupCommand::Fault(true)]);
    assert_eq!(faults(&[faulty, faulty]), [GroupCommand::Fault(true); 2]);
}

#[test]
fn a_group_is_released_and_resumed_as_a_whole() {
    let members = [member(State::Leaving, false, false), master(), backup(false)];
    let commands = after_transition(&members, 0, State::Master, State::Leaving);
    assert_eq!(commands, [(1, GroupCommand::Release), (2, GroupCommand::Release)]);
    let members = [backup(false), member(State::Released, false, false)];
    assert_eq!(after_transition(&members, 0, State::Released, State::Backup), [(1, GroupCommand::Resume)]);
}

#[test]
fn group_state_requires_agreement() {
    assert_eq!(state(&[master(), master()]), Some(State::Master));
    assert_eq!(state(&[master(), backup(true)]), None);
    assert_eq!(state(&[]), None);
}

/// A fake group that only stores its members' states and inherited faults.
struct FakeGroup(Vec<Member>, Vec<bool>);

impl GroupMembers for FakeGroup {
    fn members(&self) -> Vec<Member> {
        self.0.clone()
    }

    fn execute(&mut self, member: usize, command: GroupCommand) {
        match command {
            GroupCommand::Fault(fault) => self.1[member] = fault,
            GroupCommand::Master => self.0[member].state = State::Master,
            _ => (),
        }
    }
}

/// Two links fail together and recover one after the other, so faults change while the state stays FAULT.
#[test]
fn a_group_whose_links_failed_together_recovers() {
    let fault = member(State::Fault, false, true);
    let mut group = FakeGroup(vec![fault, fault], vec![false; 2]);
    follow(&mut group, Some(0), State::Backup, State::Fault);
    assert_eq!(group.1, [true, true]);
    group.0[0].faulty = false;
    follow(&mut group, Some(0), State::Fault, State::Fault);
    assert_eq!(group.1, [true, false]);
    group.0[1].faulty = false;
    follow(&mut group, Some(1), State::Fault, State::Fault);
    assert_eq!(group.1, [false, false]);
}

#[test]
fn unchanged_state_produces_no_commands() {
    let members = [member(State::Released, false, false), member(State::Released, false, false)];
    assert_eq!(after_transition(&members, 0, State::Released, State::Released), []);
    let resumed =
        [backup(false), member(State::Leaving, false, false), member(State::Released, false, false)];
    let commands = after_transition(&resumed, 0, State::Released, State::Backup);
    assert_eq!(commands, [(1, GroupCommand::Resume), (2, GroupCommand::Resume)]);
}

fn any_member() -> impl Strategy<Value = Member> {
    let states = [State::Init, State::Backup, State::Master, State::Fault, State::Leaving, State::Released];
    (proptest::sample::select(states.to_vec()), any::<bool>(), any::<bool>())
        .prop_map(|(s, r, f)| member(s, r, f))
}

proptest! {
    #[test]
    fn promotion_makes_all_members_master(members in proptest::collection::vec(any_member(), 1..6)) {
        let chosen = masters(&members);
        let mut after = members.clone();
        for i in &chosen {
            after[*i].state = State::Master;
        }
        if !chosen.is_empty() {
            prop_assert_eq!(state(&after), Some(State::Master));
        }
        prop_assert!(masters(&after).is_empty(), "no member is promoted twice");
    }

    #[test]
    fn member_never_inherits_its_own_fault(members in proptest::collection::vec(any_member(), 1..6)) {
        let commands = faults(&members);
        for (m, command) in members.iter().zip(&commands) {
            let others = members.iter().filter(|o| o.faulty).count() - usize::from(m.faulty);
            prop_assert_eq!(*command, GroupCommand::Fault(others > 0));
        }
    }
}

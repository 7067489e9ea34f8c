//! Routes state changes between the members of sync groups.

use std::collections::VecDeque;

use lvs_core::time::Time;

use super::Daemon;
use crate::config::ConfigSource;
use crate::instance::Instance;
use crate::protocol::event::{Input, State};
use crate::protocol::sync_group::{self, GroupCommand, Member};
use crate::protocol::transition_reason::Cause;
use crate::track::Kind;

/// Changes of sync group members that are waiting to be propagated.
#[derive(Default)]
pub(super) struct GroupChanges {
    /// The instance index, old state and new state of each pending change.
    pub(super) pending: VecDeque<(usize, State, State)>,
    /// Describes the change that is being propagated, for the log messages of the other members.
    trigger: Option<String>,
}

/// The members of one sync group, as indices into the daemon's instances.
struct Members<'a, S> {
    daemon: &'a mut Daemon<S>,
    members: &'a [usize],
    now: Time,
}

impl<S: ConfigSource> sync_group::GroupMembers for Members<'_, S> {
    fn members(&self) -> Vec<Member> {
        self.members.iter().map(|m| self.daemon.member(*m)).collect()
    }

    fn execute(&mut self, member: usize, command: GroupCommand) {
        self.daemon.execute(self.members[member], command, self.now);
    }
}

impl<S: ConfigSource> Daemon<S> {
    /// Propagates pending changes through the sync groups until no state changes any more.
    pub(super) fn propagate_groups(&mut self, now: Time) {
        while let Some((at, from, to)) = self.groups.pending.pop_front() {
            let mut members = self.members_of(at);
            // Sorts by VRID and address, because names and file order may differ between directors.
            members.sort_by_key(|m| {
                let spec = &self.instances[*m].spec;
                (spec.vrid, spec.advert_filter.vips.iter().min().copied())
            });
            let changed = members.iter().position(|m| *m == at);
            self.groups.trigger = self.describe_change(at, from == to, now);
            sync_group::follow(&mut Members { daemon: self, members: &members, now }, changed, from, to);
            self.groups.trigger = None;
            self.notify_queue.push_group(&self.instances, at);
        }
    }

    /// Describes why a member changed state, won its election or accepted a master.
    fn describe_change(&self, at: usize, is_same_state: bool, now: Time) -> Option<String> {
        let Instance { spec, router, stats, .. } = self.instances.get(at)?;
        let wins = router.has_won_election() && router.state() == State::Backup;
        let why = match router.master().filter(|_| is_same_state) {
            _ if wins => router.takeover_cause(now).to_string(),
            Some(master) => format!("{master} is master"),
            None => stats.history.back()?.why(),
        };
        Some(format!("{}: {why}", spec.name))
    }

    /// Describes the other members that caused this state change, if the sync group caused it.
    pub(super) fn group_cause(&self, at: usize, to: State, cause: Cause) -> Option<String> {
        let group = self.instances[at].spec.sync_group.as_deref()?;
        match (cause, to) {
            (Cause::Group, State::Master) => {
                self.groups.trigger.as_ref().map(|m| format!("sync group {group} is ready, the last was {m}"))
            }
            (Cause::Group, _) => {
                self.groups.trigger.as_ref().map(|m| format!("sync group {group} follows {m}"))
            }
            (Cause::Failed { faults }, _) if faults == Kind::Group.bit() => {
                let others = self.members_of(at).into_iter().filter(|m| *m != at && self.member(*m).faulty);
                let failures =
                    others.map(|m| &self.instances[m]).map(|i| format!("{} {}", i.spec.name, i.failures()));
                Some(failures.collect::<Vec<_>>().join("; "))
            }
            _ => None,
        }
    }

    /// Re-evaluates all sync groups, because a reload may have changed their members.
    pub(super) fn recheck_groups(&mut self, now: Time) {
        for (at, instance) in self.instances.iter().enumerate() {
            if instance.spec.sync_group.is_some() && !instance.retired {
                let state = instance.router.state();
                self.groups.pending.push_back((at, state, state));
            }
        }
        self.propagate_groups(now);
    }

    fn execute(&mut self, at: usize, command: GroupCommand, now: Time) {
        match command {
            GroupCommand::Fault(fault) => {
                if self.instances[at].tracking.fail(Kind::Group, fault) {
                    self.update_tracked(at, now);
                }
            }
            GroupCommand::Master => self.handle_one(at, Input::GroupMaster, now),
            GroupCommand::Backup => self.handle_one(at, Input::GroupBackup, now),
            GroupCommand::Release => self.handle_one(at, Input::Release, now),
            GroupCommand::Resume => self.handle_one(at, Input::Resume, now),
        }
    }

    pub(super) fn members_of(&self, at: usize) -> Vec<usize> {
        let Some(name) = self.instances.get(at).and_then(|i| i.spec.sync_group.as_deref()) else {
            return Vec::new();
        };
        let same = |i: &Instance| !i.retired && i.spec.sync_group.as_deref() == Some(name);
        self.instances.iter().enumerate().filter(|(_, i)| same(i)).map(|(at, _)| at).collect()
    }

    pub(super) fn member(&self, at: usize) -> Member {
        let instance = &self.instances[at];
        let faults = instance.tracking.tracked().faults & !Kind::Group.bit();
        Member {
            state: instance.router.state(),
            election_won: instance.router.has_won_election(),
            follows_master: instance.router.follows_master(),
            faulty: faults != 0,
        }
    }
}

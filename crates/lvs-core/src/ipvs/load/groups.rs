//! Groups the operations of a load by service and orders the resulting steps.

use std::collections::{HashMap, HashSet};
use std::ops::Range;

use super::{Ops, Step, scheduler};
use crate::ipvs::plan::Op;
use crate::ipvs::table::ServiceKey;

/// Operations grouped by service. Memory use is proportional to the number of services, because the operations of one
/// service are usually consecutive.
#[derive(Default)]
pub(super) struct Groups {
    all: Vec<Group>,
    runs: Vec<Run>,
    /// The index in `all` of each service's group.
    names: HashMap<ServiceKey, u32>,
}

/// Consecutive operations on the same service.
struct Run {
    group: u32,
    indices: Range<usize>,
    /// True if the first operation adds the service. Later operations of a run never do.
    adds_service: bool,
}

/// The operations of one service.
#[derive(Default)]
struct Group {
    /// The index of the operation that adds the service, if it is new.
    added: Option<usize>,
    /// True if the service is new and its scheduler builds a lookup table.
    is_hashed: bool,
    /// The number of added servers, saturating at 255.
    servers: u8,
    /// True if the group has operations other than additions. Such groups are sent last.
    is_sent_last: bool,
    /// The position of the group in the sending order.
    rank: u32,
}

impl Group {
    fn take(&mut self, i: usize, op: &Op) {
        match op {
            Op::AddService(_, service) if self.servers == 0 && !self.is_sent_last => {
                // Adding a service without a scheduler must fail only with EEXIST, which rules out persistence engines.
                self.is_hashed =
                    self.added.is_none() && service.hashing().is_some() && service.engine.is_none();
                self.added.get_or_insert(i);
            }
            Op::AddServer(..) => self.servers = self.servers.saturating_add(1),
            // The service is new, so reordering this edit cannot affect clients.
            Op::EditServer(..) if self.added.is_some() => {}
            _ => self.is_sent_last = true,
        }
    }

    /// Returns true if the service is first added without its scheduler.
    fn defers_scheduler(&self) -> bool {
        self.is_hashed && self.servers > 1 && !self.is_sent_last
    }
}

impl Groups {
    /// Groups the operations. Returns `None` if one is not specific to a service, because then the order must be kept.
    pub(super) fn of(ops: &dyn Ops) -> Option<Self> {
        let mut groups = Self::default();
        let mut before = None;
        for i in 0..ops.count() {
            let op = ops.at(i);
            let (key, adds_service) = (*op.service()?, matches!(op, Op::AddService(..)));
            if before.replace(key) != Some(key) || adds_service {
                let group = *groups.names.entry(key).or_insert_with(|| {
                    groups.all.push(Group::default());
                    groups.all.len() as u32 - 1
                });
                groups.runs.push(Run { group, indices: i..i, adds_service });
            }
            let run = groups.runs.last_mut()?;
            run.indices.end += 1;
            groups.all[run.group as usize].take(i, &op);
        }
        Some(groups)
    }

    /// Returns true if any service is first added without its scheduler.
    pub(super) fn any_defers_scheduler(&self) -> bool {
        self.all.iter().any(Group::defers_scheduler)
    }

    /// Returns one operation index per scheduler: that of the first service which gets this scheduler only after its
    /// real servers.
    pub(super) fn first_of_each_scheduler(&self, ops: &dyn Ops) -> Vec<usize> {
        let deferred =
            self.all.iter().filter(|group| group.defers_scheduler()).filter_map(|group| group.added);
        let mut seen = HashSet::new();
        deferred.filter(|i| seen.insert(scheduler(ops.at(*i)))).collect()
    }

    /// Marks services that use one of `schedulers` to get the scheduler when they are added, instead of after their
    /// real servers, so that the kernel rejects them immediately.
    pub(super) fn disable_deferral(&mut self, schedulers: &HashSet<String>, ops: &dyn Ops) {
        let is_unknown = |i| scheduler(ops.at(i)).is_some_and(|s| schedulers.contains(&s));
        let groups =
            self.all.iter_mut().filter(|group| group.is_hashed && group.added.is_some_and(is_unknown));
        groups.for_each(|group| group.is_hashed = false);
    }

    /// Returns the requests that add the new services, which are sent before all others.
    pub(super) fn services(&self) -> impl Iterator<Item = Step> {
        self.runs.iter().filter(|run| self.comes_first(run)).map(|run| {
            let i = run.indices.start;
            if self.all[run.group as usize].defers_scheduler() {
                Step::WithoutScheduler(i)
            } else {
                Step::Same(i)
            }
        })
    }

    /// Returns true if [`Self::services`] includes the first operation of `run`.
    fn comes_first(&self, run: &Run) -> bool {
        run.adds_service && !self.all[run.group as usize].is_sent_last
    }

    /// Sorts the operations by service, in the reverse of the order in which the kernel lists the services.
    pub(super) fn sort_by_listing(&mut self, listed: &[ServiceKey]) {
        for (rank, key) in (0..).zip(listed.iter().rev()) {
            if let Some(group) = self.names.get(key) {
                self.all[*group as usize].rank = rank;
            }
        }
        self.runs.sort_unstable_by_key(|run| {
            let group = &self.all[run.group as usize];
            // Groups that are sent last keep their original order.
            let rank = if group.is_sent_last { (u32::MAX, 0) } else { (group.rank, run.group) };
            (rank, run.indices.start)
        });
    }

    /// Returns the requests that follow [`Self::services`], in sorted order. `deferred` holds the operations that added a
    /// service without its scheduler. Each such service gets its scheduler after its last server.
    pub(super) fn others(&self, deferred: &HashSet<usize>) -> impl Iterator<Item = Step> {
        self.runs.chunk_by(|a, b| a.group == b.group).flat_map(|runs| {
            let left = runs.iter().flat_map(|run| run.indices.clone().skip(self.comes_first(run).into()));
            let service = self.all[runs[0].group as usize].added.filter(|service| deferred.contains(service));
            left.map(Step::Same).chain(service.map(Step::Schedule))
        })
    }
}

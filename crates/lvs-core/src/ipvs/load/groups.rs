//! The operations of a load by their services, and the steps that follow from that.

use std::collections::{HashMap, HashSet};
use std::ops::Range;

use super::{Ops, Step, scheduler};
use crate::ipvs::plan::Op;
use crate::ipvs::table::ServiceKey;

/// Operations by their services. Its size is that of the services: the operations of one mostly stand together.
#[derive(Default)]
pub(super) struct Groups {
    all: Vec<Group>,
    runs: Vec<Run>,
    /// The group of each service.
    names: HashMap<ServiceKey, u32>,
}

/// Operations of one group that stand together.
struct Run {
    group: u32,
    places: Range<usize>,
    /// The first of them adds the service, and none of the others does.
    adds_service: bool,
}

/// The operations of one service.
#[derive(Default)]
struct Group {
    /// Where the service is added, if it is new.
    added: Option<usize>,
    /// It is new, and its table costs time.
    is_hashed: bool,
    /// How many servers are added, up to 255.
    servers: u8,
    /// More is done to it than that something is added: it waits until all others are done.
    waits: bool,
    /// When it has its turn.
    turn: u32,
}

impl Group {
    fn take(&mut self, i: usize, op: &Op) {
        match op {
            Op::AddService(_, service) if self.servers == 0 && !self.waits => {
                // That it exists already is the only refusal that is to be expected of a service without its scheduler.
                self.is_hashed =
                    self.added.is_none() && service.hashing().is_some() && service.engine.is_none();
                self.added.get_or_insert(i);
            }
            Op::AddServer(..) => self.servers = self.servers.saturating_add(1),
            // Nobody has found the service yet.
            Op::EditServer(..) if self.added.is_some() => {}
            _ => self.waits = true,
        }
    }

    /// Whether the service first comes without its scheduler.
    fn comes_bare(&self) -> bool {
        self.is_hashed && self.servers > 1 && !self.waits
    }
}

impl Groups {
    /// None if an operation concerns all services: then the order counts.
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
                groups.runs.push(Run { group, places: i..i, adds_service });
            }
            let run = groups.runs.last_mut()?;
            run.places.end += 1;
            groups.all[run.group as usize].take(i, &op);
        }
        Some(groups)
    }

    /// Whether a service first comes without its scheduler.
    pub(super) fn any_comes_bare(&self) -> bool {
        self.all.iter().any(Group::comes_bare)
    }

    /// Of the services that come without their scheduler, the first one of each scheduler.
    pub(super) fn first_of_each_scheduler(&self, ops: &dyn Ops) -> Vec<usize> {
        let bare = self.all.iter().filter(|group| group.comes_bare()).filter_map(|group| group.added);
        let mut seen = HashSet::new();
        bare.filter(|i| seen.insert(scheduler(ops.at(*i)))).collect()
    }

    /// Has the services of these schedulers come with them, to be refused at once.
    pub(super) fn leave_out(&mut self, schedulers: &HashSet<String>, ops: &dyn Ops) {
        let is_unknown = |i| scheduler(ops.at(i)).is_some_and(|s| schedulers.contains(&s));
        let groups =
            self.all.iter_mut().filter(|group| group.is_hashed && group.added.is_some_and(is_unknown));
        groups.for_each(|group| group.is_hashed = false);
    }

    /// The new services.
    pub(super) fn services(&self) -> impl Iterator<Item = Step> {
        self.runs.iter().filter(|run| self.comes_first(run)).map(|run| {
            let i = run.places.start;
            if self.all[run.group as usize].comes_bare() { Step::Bare(i) } else { Step::Same(i) }
        })
    }

    /// Whether the first operation of a run is among [`Self::services`].
    fn comes_first(&self, run: &Run) -> bool {
        run.adds_service && !self.all[run.group as usize].waits
    }

    /// Gives each service its turn, by the order in which the kernel lists them.
    pub(super) fn arrange(&mut self, listed: &[ServiceKey]) {
        for (turn, key) in (0..).zip(listed.iter().rev()) {
            if let Some(group) = self.names.get(key) {
                self.all[*group as usize].turn = turn;
            }
        }
        self.runs.sort_unstable_by_key(|run| {
            let group = &self.all[run.group as usize];
            // Those that wait keep the order among them.
            let turn = if group.waits { (u32::MAX, 0) } else { (group.turn, run.group) };
            (turn, run.places.start)
        });
    }

    /// All that is left after [`Self::services`], as it was arranged. The services in `bare` get their schedulers, each after its last
    /// server.
    pub(super) fn others(&self, bare: &HashSet<usize>) -> impl Iterator<Item = Step> {
        self.runs.chunk_by(|a, b| a.group == b.group).flat_map(|runs| {
            let left = runs.iter().flat_map(|run| run.places.clone().skip(self.comes_first(run).into()));
            let service = self.all[runs[0].group as usize].added.filter(|service| bare.contains(service));
            left.map(Step::Same).chain(service.map(Step::Schedule))
        })
    }
}

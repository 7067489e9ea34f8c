//! Bulk loading: applies many operations in the way that takes the kernel the least time.
//!
//! **Order.** Linux keeps deleted servers in one list for two minutes and searches it for each added server. A flush
//! fills that list in the reverse of the service listing order, so servers that are added in that order are found at
//! once.
//!
//! **Deferred scheduler.** With `mh`, the kernel rebuilds a large lookup table for each added server. A new service is
//! therefore created without a scheduler (`none`), gets its servers, and then gets its scheduler, so the table is built
//! once. Until then the kernel refuses its clients, as for a service without servers, so no client is scheduled from a
//! partial table. An existing service keeps its scheduler throughout.

mod groups;

use std::collections::{HashMap, HashSet};

use super::{Ipvs, IpvsError};
use crate::ipvs::load::groups::Groups;
use crate::ipvs::plan::Op;
use crate::ipvs::table::{Service, ServiceKey};

/// The number of operations per netlink write. The default receive queue holds 277 error replies, and larger batches
/// are not measurably faster.
pub const BATCH: usize = 256;

/// The scheduler name that means no scheduler (since Linux 4.3).
const NO_SCHEDULER: &str = "none";
const ENOENT: i32 = 2;
const ESRCH: i32 = 3;

/// A callback that runs before each batch of a bulk load is sent, and returns a reason if the load should stop.
pub type Stop<'a> = &'a mut dyn FnMut() -> Option<String>;

/// An indexed sequence of operations to load.
pub trait Ops {
    /// Returns the number of operations.
    fn count(&self) -> usize;

    /// Returns the operation at an index, which must be below [`Self::count`].
    fn at(&self, index: usize) -> Op;
}

impl<T: AsRef<[Op]>> Ops for T {
    fn count(&self) -> usize {
        self.as_ref().len()
    }

    fn at(&self, index: usize) -> Op {
        self.as_ref()[index].clone()
    }
}

/// The result of a bulk load. Operations are identified by their index.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Loaded {
    /// The operations that the kernel rejected, in index order.
    pub refused: Vec<(usize, IpvsError)>,
    /// If the load stopped early: the operations that were not attempted, in index order, and the reason.
    pub stopped: Option<(Vec<usize>, String)>,
}

/// Applies the operations in their original order.
pub(super) fn in_order(ipvs: &mut (impl Ipvs + ?Sized), ops: &dyn Ops, stop: Stop<'_>) -> Loaded {
    let mut loader = Loader::new(ipvs, ops, stop);
    loader.send((0..ops.count()).map(Step::Same));
    loader.loaded
}

/// Applies the operations in an order that is faster for the kernel, with the same result as applying them in sequence.
pub(crate) fn fast(ipvs: &mut (impl Ipvs + ?Sized), ops: &dyn Ops, stop: Stop<'_>) -> Loaded {
    let is_large = ops.count() > BATCH;
    let groups = Groups::of(ops).filter(|groups| is_large || groups.any_defers_scheduler());
    let Some(mut groups) = groups else { return in_order(ipvs, ops, stop) };

    // First the services. One with an unknown scheduler must fail at once, so its scheduler is not deferred.
    let mut loader = Loader::new(ipvs, ops, stop);
    let unknown = loader.unknown_schedulers(&groups.first_of_each_scheduler(ops));
    groups.disable_deferral(&unknown, ops);
    loader.send(groups.services());

    // Then the servers of each service, followed by its deferred scheduler.
    let kernel_order = if is_large { loader.ipvs.listed() } else { Vec::new() };
    groups.sort_by_listing(&kernel_order);
    let deferred = std::mem::take(&mut loader.deferred);
    loader.send(groups.others(&deferred));
    loader.remove_unscheduled();

    let mut loaded = loader.loaded;
    loaded.refused.sort_unstable_by_key(|(index, _)| *index);
    // A stop request that arrived when only scheduler assignments remained has skipped nothing.
    loaded.stopped.take_if(|(skipped, _)| skipped.is_empty());
    if let Some((skipped, _)) = &mut loaded.stopped {
        skipped.sort_unstable();
    }
    loaded
}

/// A request to send for the operation with the given index.
#[derive(Clone, Copy, Debug)]
enum Step {
    /// The operation, unchanged.
    Same(usize),
    /// Adds the operation's service without a scheduler.
    WithoutScheduler(usize),
    /// Sets the scheduler of a service that was added without one.
    Schedule(usize),
}

impl Step {
    fn index(self) -> usize {
        let (Self::Same(i) | Self::WithoutScheduler(i) | Self::Schedule(i)) = self;
        i
    }

    fn op(self, ops: &dyn Ops) -> Op {
        let bare = |service| Service { scheduler: NO_SCHEDULER.to_owned(), ..service };
        match (self, ops.at(self.index())) {
            (Self::WithoutScheduler(_), Op::AddService(key, service)) => Op::AddService(key, bare(service)),
            (Self::Schedule(_), Op::AddService(key, service)) => Op::EditService(key, service),
            (_, op) => op,
        }
    }
}

/// Sends the requests of a bulk load to the kernel in batches and records their results.
struct Loader<'a, I: ?Sized> {
    ipvs: &'a mut I,
    ops: &'a dyn Ops,
    stop: Stop<'a>,
    loaded: Loaded,
    /// The indices of the operations whose services were added without a scheduler.
    deferred: HashSet<usize>,
    /// The index and errno of each service whose scheduler could not be set.
    unscheduled: Vec<(usize, i32)>,
}

impl<'a, I: Ipvs + ?Sized> Loader<'a, I> {
    fn new(ipvs: &'a mut I, ops: &'a dyn Ops, stop: Stop<'a>) -> Self {
        Self { ipvs, ops, stop, loaded: Loaded::default(), deferred: HashSet::new(), unscheduled: Vec::new() }
    }

    /// Sends requests in batches until a stop is requested. After that, it only sets the schedulers of services that
    /// were added without one.
    fn send(&mut self, steps: impl Iterator<Item = Step>) {
        let mut steps = steps.peekable();
        while steps.peek().is_some() {
            if self.loaded.stopped.is_none() {
                self.loaded.stopped = (self.stop)().map(|why| (Vec::new(), why));
            }
            let batch: Vec<Step> = match &mut self.loaded.stopped {
                None => steps.by_ref().take(BATCH).collect(),
                Some((left, _)) => {
                    let mut must_send = |step: &Step| match step {
                        Step::Same(i) | Step::WithoutScheduler(i) => {
                            left.push(*i);
                            false
                        }
                        Step::Schedule(_) => true,
                    };
                    steps.by_ref().filter(|step| must_send(step)).take(BATCH).collect()
                }
            };
            self.write(&batch);
        }
    }

    fn write(&mut self, steps: &[Step]) {
        let ops: Vec<Op> = steps.iter().map(|step| step.op(self.ops)).collect();
        for (step, result) in steps.iter().zip(self.ipvs.apply(&ops)) {
            match (*step, result) {
                (Step::WithoutScheduler(i), Ok(())) => {
                    self.deferred.insert(i);
                }
                (_, Ok(())) => {}
                (Step::Same(i) | Step::WithoutScheduler(i), Err(e)) => self.loaded.refused.push((i, e)),
                (Step::Schedule(i), Err(e)) => self.unscheduled.push((i, e.errno)),
            }
        }
    }

    /// Returns the schedulers that the kernel lacks, by adding these services and deleting them again. Otherwise every service
    /// of a missing scheduler would be created and filled in vain.
    ///
    /// Removing the scheduler from the added service would save a step, but editing a service away from `mh` is a
    /// use-after-free on older kernels (CVE-2026-53270).
    fn unknown_schedulers(&mut self, services: &[usize]) -> HashSet<String> {
        let mut unknown = HashSet::new();
        for op in services.iter().map(|index| self.ops.at(*index)) {
            match (self.ipvs.apply(std::slice::from_ref(&op)).pop(), op.service()) {
                (Some(Ok(())), Some(key)) => drop(self.ipvs.apply(&[Op::DelService(*key)])),
                (Some(Err(error)), _) if error.errno == ENOENT => unknown.extend(scheduler(op)),
                _ => {}
            }
        }
        unknown
    }

    /// Deletes the services whose scheduler could not be set (out of memory), and reports their operations as if adding
    /// the service had failed.
    fn remove_unscheduled(&mut self) {
        if self.unscheduled.is_empty() {
            return;
        }
        let key = |i: usize| self.ops.at(i).service().copied();
        let failed: HashMap<ServiceKey, (usize, i32)> =
            self.unscheduled.iter().filter_map(|&(i, errno)| Some((key(i)?, (i, errno)))).collect();
        let gone: Vec<Op> = failed.keys().copied().map(Op::DelService).collect();
        gone.chunks(BATCH).for_each(|gone| drop(self.ipvs.apply(gone)));
        let failure = |i: usize| failed.get(&key(i)?);
        self.loaded.stopped.iter_mut().for_each(|(left, _)| left.retain(|i| failure(*i).is_none()));
        let refused = &mut self.loaded.refused;
        refused.retain(|(i, _)| failure(*i).is_none());
        refused.extend((0..self.ops.count()).filter_map(|i| {
            let (service, errno) = failure(i)?;
            Some((i, IpvsError::of(&self.ops.at(i), if i == *service { *errno } else { ESRCH })))
        }));
    }
}

/// Returns the scheduler name if `op` adds a service.
fn scheduler(op: Op) -> Option<String> {
    if let Op::AddService(_, service) = op { Some(service.scheduler) } else { None }
}

#[cfg(test)]
mod tests;

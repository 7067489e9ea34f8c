//! The daemon's cycle on an in-memory kernel, for every test that needs a table.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::fake::Fake;
use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::table::{Server, ServiceKey, Table};
use lvs_core::ipvs::{Ipvs, IpvsError};
use lvs_core::time::Time;

use crate::kernel::reconcile::{Order, Reconciler, RejectedOp};
use crate::monitor::Monitor;
use crate::plan::facts::{Clients, Control, EntryId, Host, lists};
use crate::plan::observation::{Listed, Listings, Observed, Reads};
use crate::plan::table::Layout;
use crate::plan::{Moves, Planner, SysctlPlan};
use crate::scale_out::by_vip::LocalVips;

/// How long the kernel needs to drop the entries of a removed server.
pub(crate) const FLUSH_TIME: Duration = Duration::from_millis(100);

/// An in-memory kernel that a test can read and edit while a reconciler writes it.
#[derive(Clone, Default)]
pub(crate) struct FakeKernel(Rc<RefCell<Fake>>);

impl Ipvs for FakeKernel {
    fn read(&mut self) -> Result<Table, IpvsError> {
        self.0.borrow_mut().read()
    }

    fn apply(&mut self, ops: &[Op]) -> Vec<Result<(), IpvsError>> {
        self.0.borrow_mut().apply(ops)
    }
}

impl FakeKernel {
    pub(crate) fn new(table: Table) -> Self {
        Self(Rc::new(RefCell::new(Fake::new(table))))
    }

    pub(crate) fn table(&self) -> Table {
        self.0.borrow().table.clone()
    }

    /// Returns all operations so far.
    pub(crate) fn log(&self) -> Vec<Op> {
        self.0.borrow().log.clone()
    }

    /// Lists the servers of a service as Linux does, newest first. Those of the initial table are in address order.
    pub(crate) fn list(&self, key: ServiceKey) -> Vec<(Endpoint, Server)> {
        let fake = self.0.borrow();
        let mut unlisted =
            fake.table.services.get(&key).map(|entry| entry.servers.clone()).unwrap_or_default();
        let mut listed = Vec::new();
        for op in fake.log.iter().rev() {
            match op {
                Op::AddServer(service, endpoint, _) if *service == key => {
                    listed.extend(unlisted.remove_entry(endpoint));
                }
                _ => {}
            }
        }
        listed.extend(unlisted.into_iter().rev());
        listed
    }
}

/// A planner and a reconciler, connected as in `daemon/cycle.rs`, with the facts that the daemon would read.
pub(crate) struct Cycle {
    pub planner: Planner,
    pub reconciler: Reconciler<FakeKernel>,
    pub kernel: FakeKernel,
    /// By default, the daemon may change both sysctls, and the kernel is Linux 5.9 or later.
    pub host: Host,
    /// The counters of the servers that have any. A removal clears them if the kernel drops the server's entries.
    pub clients: BTreeMap<EntryId, Clients>,
    pub moves: Moves,
    pub local_vips: Option<LocalVips>,
    pub is_announcing: bool,
    /// The sysctls of the last plan.
    pub sysctls: SysctlPlan,
    /// The log lines of all plans so far.
    pub notes: Vec<String>,
    /// The services whose servers the last cycle has listed.
    pub listed: BTreeSet<ServiceKey>,
    own: BTreeSet<ServiceKey>,
}

impl Cycle {
    pub(crate) fn new(kernel: FakeKernel) -> Self {
        Self {
            planner: Planner::default(),
            reconciler: Reconciler::new(kernel.clone(), kernel.table()),
            kernel,
            host: Host { nodest: Control::Ours, template: Control::Ours, can_flush: true, ..Host::default() },
            clients: BTreeMap::new(),
            moves: Moves::default(),
            local_vips: None,
            is_announcing: false,
            sysctls: SysctlPlan::default(),
            notes: Vec::new(),
            listed: BTreeSet::new(),
            own: BTreeSet::new(),
        }
    }

    /// Observes, plans and writes for the virtual servers that the monitor has settled. Returns the rejected operations.
    pub(crate) fn run(&mut self, monitor: &mut Monitor, changed: Vec<u32>, now: Time) -> Vec<RejectedOp> {
        self.own = monitor.services.all_keys().collect();
        let (gone, table) = (monitor.services.take_gone(), self.reconciler.table());
        self.planner.update(monitor, (changed, gone), &self.moves, |id| lists(table, id), now);

        let reads = self.planner.reads(now);
        let observed = self.observe(&reads);
        let (sysctls, notes) = self.planner.decide(monitor, &reads, &observed, now);
        self.sysctls = sysctls;
        self.notes.extend(notes);

        let layout = Layout {
            listings: self.listings(self.planner.ordered_services(monitor)),
            local_vips: self.local_vips.as_ref(),
            is_announcing: self.is_announcing,
            is_stopping: false,
        };
        self.listed = observed.listings.keys().chain(layout.listings.keys()).copied().collect();
        let wanted = self.planner.take_table(monitor, &layout).unwrap_or_default();

        let sorts = self.is_announcing || monitor.options().is_editable;
        let order = if sorts { Order::ByAddress } else { Order::Appended(monitor.order()) };
        let count = self.kernel.0.borrow().log.len();
        let rejected = self.reconciler.apply(wanted, order);
        if self.kernel.0.borrow().log[count..].iter().any(|op| matches!(op, Op::DelServer(..))) {
            self.host.flush_end = now + FLUSH_TIME;
        }
        if self.host.can_flush && (sysctls.resets_removed || self.host.nodest == Control::On) {
            self.clients.retain(|id, _| lists(self.reconciler.table(), id));
        }
        rejected
    }

    fn observe(&self, reads: &Reads) -> Observed {
        let mut keys = reads.services.clone();
        if reads.all_persistent {
            let services = self.reconciler.table().services.iter();
            keys.extend(
                services.filter(|(_, entry)| entry.service.persistence.is_some()).map(|(key, _)| *key),
            );
        }
        Observed { listings: self.listings(keys), host: self.host, ..Observed::default() }
    }

    /// Lists these services with their counters.
    pub(crate) fn listings(&self, keys: BTreeSet<ServiceKey>) -> Listings {
        let listed = |key: ServiceKey, (endpoint, server): (Endpoint, Server)| Listed {
            endpoint,
            server,
            clients: self.clients.get(&(key, endpoint)).copied().unwrap_or_default(),
            is_own_zero: self.own.contains(&key) && server.weight == 0,
        };
        let list = |key| self.kernel.list(key).into_iter().map(|server| listed(key, server)).collect();
        keys.into_iter().map(|key| (key, list(key))).collect()
    }
}

/// Returns all services as the first plan of a monitor has them, if the kernel lists every server.
pub(crate) fn planned_table(monitor: &Monitor) -> Table {
    let (mut planner, now) = (Planner::default(), Time::ZERO);
    let all = (0..monitor.services().len() as u32).collect();
    planner.update(monitor, (all, BTreeSet::new()), &Moves::default(), |_| true, now);
    planner.decide(monitor, &Reads::default(), &Observed::default(), now);
    planner.whole_table(monitor).services
}

//! The daemon's connection to the kernel. A cycle first looks for the edits of other programs, then observes what the
//! plan needs, and then writes.

use std::collections::BTreeSet;
use std::time::Duration;

use lvs_core::ipvs::Ipvs;
use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::table::{Server, ServiceEntry, ServiceKey, Table};
use lvs_core::runtime::ownership::service_owner::ServiceOwner;
use lvs_core::sys::clock;
use lvs_core::sys::kernel_version::KernelVersion;
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::time::{Time, earliest};
use lvs_protocol::running_table::is_closed_by_checks;

use super::reconcile::{Order, Reconciler, Write};
use super::resync::Resync;
use super::sorting::Sorting;
use super::sysctls::Sysctls;
use super::timeouts::ConfiguredTimeouts;
use super::write_log::{WriteLog, log_rejected};
use super::{hash_order, listings, pause, zero_before_delete};
use crate::config::run_file;
use crate::config::server_order::ServerOrder;
use crate::monitor::Monitor;
use crate::monitor::service::manual_edits::detect::{Edit, ServerEdits};
use crate::plan::SysctlPlan;
use crate::plan::facts::{EntryId, lists};
use crate::plan::observation::{Listings, Observed, Reads};
use crate::plan::table::WantedTable;

/// The upper bound on how long vrrpd sets weights to 0 during a handover.
const MAX_HANDOVER_TIME: Duration = Duration::from_secs(2);
/// The time to the next resync after an error.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// The kernel's IPVS table, in which this process owns the configured services.
pub(crate) struct Kernel {
    reconciler: Reconciler<Client>,
    /// The lock that keeps other daemons from claiming these services.
    pub owner: ServiceOwner,
    own: BTreeSet<ServiceKey>,
    /// True if the servers of hashed services are kept in address order, so that all directors hash alike.
    sorts: bool,
    sorting: Sorting,
    pub resync: Resync,
    /// True if the last resync has found only weights of 0, and left it to the next one to decide whether they are edits.
    awaits_handover: bool,
    sysctls: Sysctls,
    /// True if the next daemon must be told anew which servers may have connections.
    has_other_servers: bool,
    timeouts: ConfiguredTimeouts,
    log: WriteLog,
    /// The services that this cycle has listed so far.
    listings: Listings,
    /// The cached table from before this cycle has replaced it.
    replaced: Option<Table>,
}

impl Kernel {
    /// Takes over the table `found`, which has been read after the claim of `owner`.
    pub(crate) fn new(
        client: Client,
        owner: ServiceOwner,
        found: Table,
        server_edits: ServerEdits,
        resync_interval: Duration,
        is_announcing: bool,
    ) -> std::io::Result<Self> {
        pause::end_pause();
        let mut reconciler = Reconciler::new(client, found);
        reconciler.zeroes_before_delete = zero_before_delete::is_needed(KernelVersion::running());
        reconciler.server_edits = server_edits;
        Ok(Self {
            reconciler,
            sysctls: Sysctls::new(run_file(owner.place, ".servers")?, owner.services_of_others().is_empty()),
            owner,
            own: BTreeSet::new(),
            sorts: is_announcing,
            sorting: Sorting::new(is_announcing),
            resync: Resync::new(resync_interval, clock::now()),
            awaits_handover: false,
            has_other_servers: false,
            timeouts: ConfiguredTimeouts::default(),
            log: WriteLog::default(),
            listings: Listings::new(),
            replaced: None,
        })
    }

    /// Applies the settings of a start or reload. Its services are written by the next cycle.
    pub(crate) fn configure(&mut self, monitor: &Monitor, now: Time) {
        let Reconciler { ipvs: client, mirror, .. } = &mut self.reconciler;
        self.own = monitor.services.all_keys().collect();
        self.has_other_servers = true;
        self.sorts |= monitor.options().is_editable;
        if self.sorts {
            self.sorting.inherit(client, mirror);
        }
        self.timeouts.set(client, monitor.config().global.timeouts.map(|timeouts| *timeouts));

        let resets = monitor.options().resets_connections();
        self.sysctls.configure(resets, client, mirror, now);
        if resets {
            self.sysctls.warn_if_read_only(monitor.moves_sticky_clients());
        }
    }

    /// Returns when a cycle is due for the sake of the sysctls or of a resync.
    pub(crate) fn deadline(&self) -> Option<Time> {
        earliest([self.sysctls.deadline(), Some(self.resync.deadline())])
    }

    /// Returns the table as of the last read or write.
    pub(crate) fn table(&self) -> &Table {
        self.reconciler.table()
    }

    pub(crate) fn has(&self, key: &ServiceKey) -> bool {
        self.table().services.contains_key(key)
    }

    /// Returns true if the table has a server, or lacks it only while ipvsctl rebuilds the table.
    pub(crate) fn lists(&self, id: &EntryId, now: Time) -> bool {
        lists(self.table(), id) || self.sysctls.awaits(id, now)
    }

    /// Records a manual edit that `ipvsctl` reported.
    pub(crate) fn note(&mut self, op: &Op, now: Time) {
        self.resync.record_write();
        match *op {
            Op::DelServer(key, endpoint) if self.own.contains(&key) => {
                self.sysctls.notice_deletions(vec![(key, endpoint)], now);
            }
            _ => {}
        }
        self.reconciler.note(op);
    }

    /// Records a change by `ipvsctl` that the next resync reverts, and gives a script the whole interval until then.
    pub(crate) fn record_cleared(&mut self, op: &Op, now: Time) {
        self.resync.restart(now);
        self.reconciler.record_cleared(op);
    }

    /// Keeps the connections of whatever ipvsctl is about to delete, in case it adds that again.
    pub(crate) fn expect_deletion(&mut self, now: Time) {
        self.sysctls.expect_deletion(now);
    }

    /// Reads the whole table if it may have changed, and returns the edits of other programs. The cycle must adopt them,
    /// or else its write reverts them.
    ///
    /// If `may_be_handover`, a weight of 0 counts only at the second resync that finds it.
    pub(crate) fn resync(&mut self, may_be_handover: impl FnOnce() -> bool, now: Time) -> Vec<Edit> {
        if !self.resync.begin(now) {
            return Vec::new();
        }
        let Some(found) = self.read_table(now) else { return Vec::new() };

        let edits = self.reconciler.edits_in(&found, |key| self.own.contains(key));
        let edits = self.without_restored_zeros(edits);
        let only_closes = !edits.is_empty() && edits.iter().all(Edit::closes_server);
        self.awaits_handover = !self.awaits_handover && only_closes && may_be_handover();
        if self.awaits_handover {
            self.resync.require_by(now + MAX_HANDOVER_TIME);
            return Vec::new();
        }

        // A script may have deleted a server and added it again between two readings.
        self.sorting.review(
            found.services.iter().filter(|(_, entry)| entry.service.hashing().is_some()).map(|(key, _)| *key),
        );
        self.replaced = Some(self.replace(found, now));
        edits
    }

    /// Like [`Self::resync`], after ipvsctl has edited the running table. The result includes its edits.
    pub(crate) fn read_after_edit(&mut self, now: Time) -> Vec<Edit> {
        let Some(found) = self.read_table(now) else { return Vec::new() };
        // A service that ipvsctl has just added is not owned yet.
        let edits = self.reconciler.edits_in(&found, |key| self.own.contains(key) || !self.has(key));
        let edits = self.without_restored_zeros(edits);

        self.replace(found, now);
        self.resync.record_write();
        // Nothing that the write then puts back is another program's doing.
        self.replaced = Some(Table::default());
        edits
    }

    fn replace(&mut self, found: Table, now: Time) -> Table {
        self.follow_changes(&found, |_| true, now);
        self.reconciler.replace(found)
    }

    fn read_table(&mut self, now: Time) -> Option<Table> {
        let client = &mut self.reconciler.ipvs;
        let mut result = client.read();
        // A reloaded IPVS module has a new netlink family number.
        if let Some(reopened) = result.is_err().then(Client::open).and_then(Result::ok) {
            *client = reopened;
            result = client.read();
            self.timeouts.repeat(client);
        }

        self.log.record_read(result.as_ref().err());
        if result.is_err() {
            // The differences that the next reading finds may be those of ipvsctl.
            self.reconciler.record_cleared(&Op::Flush);
            self.resync.require_by(now + RETRY_DELAY);
        }
        result.ok()
    }

    /// Returns true if this cycle has read the whole table.
    pub(crate) fn has_read_all(&self) -> bool {
        self.replaced.is_some()
    }

    /// Reads these services without replacing the cached ones. Returns them with the edits of other programs.
    pub(crate) fn read_services(&mut self, keys: BTreeSet<ServiceKey>) -> (Table, Vec<Edit>) {
        let mut found = Table::default();
        for key in keys {
            let Ok(Some(state)) = self.reconciler.ipvs.service(&key) else { continue };
            self.list(key);
            let Some(listed) = self.listings.get(&key) else { continue };
            let servers = listed.iter().map(|found| (found.endpoint, found.server)).collect();
            found.services.insert(key, ServiceEntry { service: state.service, servers });
        }
        let edits = self.reconciler.edits_in(&found, |key| self.has(key));
        (found, self.without_restored_zeros(edits))
    }

    /// Drops the edits that may only have copied the weight 0 of a failed server.
    ///
    /// `ipvsadm -S` omits the mark of such a server, so a restored table looks like `ipvsadm -e -w 0`. Only the server's
    /// counter of connections tells them apart, because a new service starts at zero. In doubt, the server must return.
    fn without_restored_zeros(&mut self, mut edits: Vec<Edit>) -> Vec<Edit> {
        edits.retain(|edit| match (&edit.op, edit.before) {
            (Op::EditServer(key, endpoint, Server { weight: 0, .. }), Some(old))
                if is_closed_by_checks(&old) =>
            {
                listings::has_had_clients(&mut self.reconciler.ipvs, key, *endpoint)
            }
            _ => true,
        });
        edits
    }

    /// Replaces some services of the cached table, whose edits the cycle has adopted.
    pub(crate) fn accept(&mut self, found: Table, now: Time) {
        self.follow_changes(&found, |key| found.services.contains_key(key), now);
        self.reconciler.mirror.services.extend(found.services);
        self.resync.record_write();
    }

    /// Notices which servers have left or joined the services that have been read.
    fn follow_changes(&mut self, found: &Table, is_read: impl Fn(&ServiceKey) -> bool, now: Time) {
        let (known, mut deleted) = (self.reconciler.table(), Vec::new());
        for key in self.own.iter().filter(|key| is_read(key)) {
            if found.services.get(key) != known.services.get(key) {
                deleted.extend(servers_of(known, *key).filter(|id| !lists(found, id)));
            }
        }
        self.sysctls.notice_deletions(deleted, now);
        self.has_other_servers = true;

        let grown = found
            .services
            .iter()
            .filter(|(key, entry)| hash_order::has_grown(known.services.get(key), entry));
        self.sorting.review(grown.map(|(key, _)| *key));
    }

    fn list(&mut self, key: ServiceKey) {
        let Reconciler { ipvs: client, mirror, .. } = &mut self.reconciler;
        if !self.listings.contains_key(&key) {
            let written = mirror.services.get(&key).filter(|_| self.own.contains(&key));
            self.listings.extend(listings::read(client, &key, written).map(|listed| (key, listed)));
        }
    }

    /// Reads what a plan needs.
    pub(crate) fn observe(&mut self, reads: &Reads, now: Time) -> Observed {
        let began = clock::now();
        let persistent =
            self.table().services.iter().filter(|(_, entry)| entry.service.persistence.is_some());
        let persistent: Vec<_> =
            persistent.map(|(key, _)| *key).take_while(|_| reads.all_persistent).collect();
        for key in reads.services.iter().copied().chain(persistent) {
            self.list(key);
        }

        let listings = std::mem::take(&mut self.listings);
        // Another program may have given clients to a failed server, or weight 0 for good.
        if !self.has_read_all() && self.has_edited_zero(&listings) {
            self.resync.require_by(now);
        }
        let host = self.sysctls.observe(reads.addresses.iter().copied(), now);
        Observed { listings, host, cost: clock::now().since(began) }
    }

    fn has_edited_zero(&self, listings: &Listings) -> bool {
        listings.iter().any(|(key, listed)| {
            let written = |endpoint| self.table().services.get(key)?.servers.get(&endpoint);
            listed.iter().filter(|found| found.is_own_zero).any(|found| {
                found.server.weight > 0
                    || written(found.endpoint).is_some_and(|s| s.upper != found.server.upper)
            })
        })
    }

    /// Sorts the services that need it. Returns the lists of `keys`, in the order that the next write starts from.
    pub(crate) fn orders(&mut self, keys: BTreeSet<ServiceKey>) -> Listings {
        let is_sorted = |key: &ServiceKey| self.sorts && self.own.contains(key);
        for key in self.sorting.sort(&mut self.reconciler.ipvs, &self.reconciler.mirror, is_sorted) {
            // A server could not be added again, so the resync must restore it.
            self.reconciler.record_cleared(&Op::DelService(key));
            self.resync.require_by(clock::now());
        }

        for key in keys {
            if self.has(&key) {
                self.list(key);
            } else {
                self.listings.insert(key, Vec::new());
            }
        }
        std::mem::take(&mut self.listings)
    }

    /// Writes the wanted services and the sysctls, in the order in which no client moves without need: the template sysctl
    /// goes off, servers get weights, both sysctls go on, and other servers lose their weights or leave.
    pub(crate) fn write(&mut self, wanted: WantedTable, order: &ServerOrder, plan: SysctlPlan, now: Time) {
        let order = if self.sorts { Order::ByAddress } else { Order::Appended(order) };
        let mut write = self.reconciler.prepare(wanted, order);

        self.sysctls.before_opening(plan);
        if write.opening.ops.iter().any(|op| matches!(op, Op::DelServer(..))) {
            pause::without_expiry(|| self.reconciler.send(&mut write.opening));
        } else {
            self.reconciler.send(&mut write.opening);
        }
        let removed = self.removed_by(&write);
        self.has_other_servers |= !removed.is_empty();
        self.sysctls.before_closing(plan, removed, &mut self.reconciler.ipvs, now);
        self.reconciler.send(&mut write.closing);

        if let Some(previous) = self.replaced.take().filter(|previous| !previous.services.is_empty()) {
            self.log.record_restored(&previous, write.done(), now);
        }
        if !write.is_empty() {
            self.resync.record_write();
        }
        let rejected = self.reconciler.finish(write);
        log_rejected(&rejected);
        if !rejected.is_empty() {
            self.resync.require_by(now + RETRY_DELAY);
        }

        let Reconciler { ipvs: client, mirror, .. } = &mut self.reconciler;
        self.sysctls.after_write(plan, client, mirror, &self.own, now);
        if std::mem::take(&mut self.has_other_servers) {
            self.sysctls.save(self.own.iter().flat_map(|key| servers_of(mirror, *key)));
        }
    }

    fn removed_by(&self, write: &Write) -> Vec<EntryId> {
        let mut removed = Vec::new();
        for op in write.closing.ops.iter() {
            match op {
                Op::DelServer(key, endpoint) => removed.push((key, endpoint)),
                Op::DelService(key) => removed.extend(servers_of(self.table(), key)),
                _ => {}
            }
        }
        removed
    }

    /// Leaves the table to the next daemon, with the sysctls that its servers still need.
    pub(crate) fn leave(&mut self) {
        self.sysctls.end_hold();
    }

    /// Removes the daemon's services at a stop. With `includes_others`, it removes all except those of other tcpcheck daemons.
    pub(crate) fn clear(&mut self, includes_others: bool, now: Time) {
        // With the sysctls off, the connections come back if the next daemon starts soon.
        self.sysctls.clear();
        let mut gone = self.own.clone();
        if let Some(found) = includes_others.then(|| self.read_table(now)).flatten() {
            for key in
                &(&found.services.keys().copied().collect() - &self.owner.services_of_others()) - &self.own
            {
                log::warn!("lvs_flush_on_stop: {}, which was not ours", Op::DelService(key));
                gone.insert(key);
            }
            self.reconciler.replace(found);
        }

        let rejected =
            self.reconciler.apply(WantedTable { gone, ..WantedTable::default() }, Order::ByAddress);
        log_rejected(&rejected);
        self.timeouts.set(&mut self.reconciler.ipvs, None);
    }
}

fn servers_of(table: &Table, key: ServiceKey) -> impl Iterator<Item = EntryId> + Clone {
    let servers = table.services.get(&key).into_iter().flat_map(|entry| entry.servers.keys());
    servers.map(move |endpoint| (key, *endpoint))
}

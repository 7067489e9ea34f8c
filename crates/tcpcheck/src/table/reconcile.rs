//! Reconciles an IPVS table with its desired state by tracking its contents and sending the difference.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;

use lvs_core::ipvs::load::Ops;
use lvs_core::ipvs::op_list::OpList;
use lvs_core::ipvs::plan::{Op, Scope, changes, step};
use lvs_core::ipvs::table::{Forward, Server, ServiceEntry, ServiceKey, Table, Tunnel};
use lvs_core::ipvs::{Ipvs, IpvsError};

use super::zero_before_delete::ZeroBeforeDelete;
use crate::config::server_order::ServerOrder;
use crate::monitor::service::manual_edits::detect::{self, ServerEdits};
use crate::scale_out::mh_order::{IdleWeights, order_for_mh};

/// An IPVS table with a cached copy of its contents.
pub(crate) struct Reconciler<I> {
    ipvs: I,
    /// The contents of the table according to the last read and the writes since.
    mirror: Table,
    /// Services that must be removed but still exist.
    to_remove: BTreeSet<ServiceKey>,
    /// The configured weights of servers with weight 0. Set only if `mh` tables must match across directors.
    idle_weights: Option<IdleWeights>,
    /// The order in which servers are added otherwise.
    pub(super) order: Arc<ServerOrder>,
    pub(super) server_edits: ServerEdits,
    /// Services that were deleted, flushed or unreadable. Their next state does not count as a manual edit.
    cleared: BTreeSet<ServiceKey>,
    /// True if the last resync found servers that another program had set to weight 0, and left it to the next resync
    /// to decide whether that is a manual edit.
    is_decision_deferred: bool,
    /// True if the kernel silently replaces other tunnel types with IPIP, as Linux before 5.3 does.
    has_only_ipip: bool,
    /// True if a server gets weight 0 just before it is deleted. These edits are neither counted nor returned.
    pub(crate) zeroes_before_delete: bool,
}

/// A callback that receives the detected manual edits. It returns the new desired table, or `None` to revert them all.
pub(crate) type Keep<'a> = &'a mut dyn FnMut(&[Op]) -> Option<Table>;

/// An operation that the kernel rejected, with its error.
pub(crate) type RejectedOp = (Op, IpvsError);

impl<I: Ipvs> Reconciler<I> {
    /// Creates a reconciler for a table whose current contents are `mirror`.
    pub(crate) fn new(ipvs: I, mirror: Table) -> Self {
        Self {
            ipvs,
            mirror,
            to_remove: BTreeSet::new(),
            idle_weights: None,
            order: Arc::default(),
            server_edits: ServerEdits::default(),
            cleared: BTreeSet::new(),
            is_decision_deferred: false,
            has_only_ipip: false,
            zeroes_before_delete: false,
        }
    }

    /// Brings the services in `want` to their desired state and removes those in `gone`. Returns the number of operations
    /// and those that were rejected. After a rejection, the caller should resync.
    pub(crate) fn apply(&mut self, want: Table, gone: &BTreeSet<ServiceKey>) -> (usize, Vec<RejectedOp>) {
        let ops = self.difference(&want, gone);
        let refused = self.load(&ops);
        if !refused.is_empty() {
            return (ops.count(), self.record_results(&ops, refused).1);
        }
        // Move `want` into the mirror. Replaying the operations would build a second table of the same size.
        self.to_remove.iter().for_each(|key| drop(self.mirror.services.remove(key)));
        self.mirror.services.extend(if self.has_only_ipip { with_ipip(&want) } else { want }.services);
        (ops.count(), Vec::new())
    }

    fn difference(&mut self, want: &Table, gone: &BTreeSet<ServiceKey>) -> OpList {
        let want = &if self.has_only_ipip { Cow::Owned(with_ipip(want)) } else { Cow::Borrowed(want) };
        self.to_remove.extend(gone);
        // A removed service is no longer owned. If it is added again manually, it stays.
        self.to_remove.retain(|k| self.mirror.services.contains_key(k) && !want.services.contains_key(k));
        let scope = Scope::Services(self.to_remove.clone());
        // Without its fallback flag, a hashing scheduler refuses the clients of a server whose weight is not yet restored.
        let mut fallback_ends = Vec::new();
        let ops = changes(&self.mirror, want, &scope).filter(|op| {
            let is_deferred = ends_fallback(&self.mirror, op);
            if is_deferred {
                fallback_ends.push(op.clone());
            }
            !is_deferred
        });
        let mut ops = match &self.idle_weights {
            Some(idle_weights) => order_for_mh(ops, &self.mirror, want, idle_weights),
            None => self.order.arrange(ops),
        };
        fallback_ends.into_iter().for_each(|op| ops.push(op));
        ops
    }

    /// Sets the configured weights of the servers that have weight 0, so that later writes produce the same `mh` table
    /// as on other directors.
    pub(crate) fn set_idle_weights(&mut self, idle_weights: IdleWeights) {
        self.idle_weights = Some(idle_weights);
    }

    /// Reads the table and reverts outside changes to the services in `want`, except those that `keep` adopts. Returns the
    /// applied and the rejected operations.
    ///
    /// A weight of 0 counts only at the second resync that finds it, because vrrpd sets it briefly during a handover.
    pub(crate) fn resync(
        &mut self,
        want: &Table,
        gone: &BTreeSet<ServiceKey>,
        keep: Keep<'_>,
    ) -> Result<(Vec<Op>, Vec<RejectedOp>), IpvsError> {
        let mut known = std::mem::replace(&mut self.mirror, self.ipvs.read()?);
        let mut ops = self.difference(want, gone);
        let waits =
            !self.is_decision_deferred && !ops.is_empty() && ops.iter().all(|op| self.ends_weight_0(&op));
        self.is_decision_deferred = waits;
        if waits {
            self.mirror = known;
            return Ok(Default::default());
        }
        std::mem::take(&mut self.cleared).iter().for_each(|key| drop(known.services.remove(key)));
        let edits = detect::changes(&known, &self.mirror, want, self.server_edits);
        if let Some(want) =
            Some(edits).filter(|changes| !changes.is_empty()).and_then(|changes| keep(&changes))
        {
            ops = self.difference(&want, gone);
        }
        let (mut done, refused) = self.send(&ops);
        if done.iter().any(is_other_tunnel) {
            self.mirror = self.ipvs.read()?;
            if done.iter().any(|op| is_other_tunnel(op) && self.became_ipip(op)) {
                log::warn!(
                    "this kernel supports only IPIP tunnels and uses them instead of 'type gue' and 'type gre', which need Linux 5.3"
                );
                self.has_only_ipip = true;
                done.retain(|op| !is_other_tunnel(op));
            }
        }
        Ok((done, refused))
    }

    /// Returns the edits that other programs have made in the services of `found` since the last read or write.
    pub(crate) fn outside_edits(&self, found: &Table) -> Vec<Op> {
        let mut edits = detect::changes(&self.mirror, found, &self.mirror, self.server_edits);
        edits.retain(|op| op.service().is_some_and(|key| !self.cleared.contains(key)));
        edits
    }

    fn became_ipip(&self, op: &Op) -> bool {
        let (Op::AddServer(key, endpoint, _) | Op::EditServer(key, endpoint, _)) = op else { return false };
        let now = self.mirror.services.get(key).and_then(|entry| entry.servers.get(endpoint));
        now.is_some_and(|server| server.forward == IPIP)
    }

    /// Returns true if another resync should follow soon, to decide whether a weight of 0 that the last one found is a
    /// manual edit.
    pub(crate) fn is_decision_deferred(&self) -> bool {
        self.is_decision_deferred
    }

    fn ends_weight_0(&self, op: &Op) -> bool {
        let Op::EditServer(key, endpoint, server) = op else { return false };
        let now = self.mirror.services.get(key).and_then(|entry| entry.servers.get(endpoint));
        now == Some(&Server { weight: 0, ..*server })
    }

    /// Removes all services except `keep`, regardless of their owner. Returns the applied and the rejected operations.
    pub(crate) fn clear(
        &mut self,
        keep: &BTreeSet<ServiceKey>,
    ) -> Result<(Vec<Op>, Vec<RejectedOp>), IpvsError> {
        self.mirror = self.ipvs.read()?;
        let all = self.mirror.services.keys().filter(|key| !keep.contains(key)).copied().collect();
        let ops = changes(&self.mirror, &Table::default(), &Scope::Services(all)).collect();
        Ok(self.send(&ops))
    }

    /// Replaces the cached table. If the read fails, it returns false, and the next resync finds no manual edits.
    pub(crate) fn reread(&mut self) -> bool {
        let Ok(table) = self.ipvs.read() else {
            self.ignore_next_edits();
            return false;
        };
        self.mirror = table;
        true
    }

    /// Replaces one service of the cached table.
    pub(crate) fn replace_service(&mut self, key: ServiceKey, entry: ServiceEntry) {
        self.mirror.services.insert(key, entry);
    }

    /// Updates the cached table with an operation that has already been applied.
    pub(crate) fn note(&mut self, op: &Op) {
        step(&mut self.mirror, op);
    }

    /// Records that another program deleted a service or flushed the table.
    pub(crate) fn record_cleared(&mut self, op: &Op) {
        match op {
            Op::Flush => self.ignore_next_edits(),
            Op::DelService(key) => drop(self.cleared.insert(*key)),
            _ => {}
        }
    }

    /// Keeps the next resync from taking any difference from the cached table for a manual edit.
    fn ignore_next_edits(&mut self) {
        self.cleared.extend(self.mirror.services.keys());
    }

    /// Returns true if the cached table has this service.
    pub(crate) fn has(&self, key: &ServiceKey) -> bool {
        self.mirror.services.contains_key(key)
    }

    /// Returns the services of the cached table.
    pub(crate) fn keys(&self) -> impl Iterator<Item = ServiceKey> {
        self.mirror.services.keys().copied()
    }

    /// Sends an operation that does not affect services, such as setting the timeouts.
    pub(crate) fn execute(&mut self, op: Op) -> Result<(), IpvsError> {
        self.ipvs.apply(&[op]).pop().unwrap_or(Ok(()))
    }

    /// Returns the connection to the table, and the cached table.
    pub(crate) fn parts(&mut self) -> (&mut I, &Table) {
        (&mut self.ipvs, &self.mirror)
    }

    pub(crate) fn ipvs(&self) -> &I {
        &self.ipvs
    }

    fn send(&mut self, ops: &OpList) -> (Vec<Op>, Vec<RejectedOp>) {
        let refused = self.load(ops);
        self.record_results(ops, refused)
    }

    /// Sends the operations, and returns the index and the error of each rejected one.
    fn load(&mut self, ops: &OpList) -> Vec<(usize, IpvsError)> {
        if !self.zeroes_before_delete {
            return self.ipvs.load(ops, &mut || None).refused;
        }
        let extended = ZeroBeforeDelete::new(ops, &self.mirror);
        extended.original_refusals(self.ipvs.load(&extended.ops, &mut || None).refused)
    }

    /// Records the successful operations in the cached table. Returns the applied and the rejected operations.
    fn record_results(
        &mut self,
        ops: &OpList,
        refused: Vec<(usize, IpvsError)>,
    ) -> (Vec<Op>, Vec<RejectedOp>) {
        let done = ops.without(&refused);
        done.iter().for_each(|op| self.note(op));
        (done, refused.into_iter().map(|(place, e)| (ops.at(place), e)).collect())
    }
}

const IPIP: Forward = Forward::Tunnel(Tunnel::Ipip);

/// Returns true if an operation gives a real server a tunnel type other than IPIP.
fn is_other_tunnel(op: &Op) -> bool {
    let (Op::AddServer(.., server) | Op::EditServer(.., server)) = op else { return false };
    matches!(server.forward, Forward::Tunnel(_)) && server.forward != IPIP
}

fn with_ipip(table: &Table) -> Table {
    let mut table = table.clone();
    let servers = table.services.values_mut().flat_map(|entry| entry.servers.values_mut());
    servers.filter(|s| matches!(s.forward, Forward::Tunnel(_))).for_each(|s| s.forward = IPIP);
    table
}

/// Returns true if an operation does nothing but clear a service's fallback flag.
fn ends_fallback(table: &Table, op: &Op) -> bool {
    let Op::EditService(key, service) = op else { return false };
    let mut with_fallback = service.clone();
    with_fallback.enable_fallback();
    table.services.get(key).is_some_and(|entry| entry.service == with_fallback)
}

#[cfg(test)]
mod tests;

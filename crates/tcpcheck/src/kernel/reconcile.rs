//! Keeps a copy of an IPVS table, finds the edits of other programs, and sends the difference to a wanted table.

use std::collections::BTreeSet;

use lvs_core::ipvs::load::Ops;
use lvs_core::ipvs::op_list::OpList;
use lvs_core::ipvs::plan::{Op, Scope, changes, step};
use lvs_core::ipvs::table::{Forward, Server, ServiceKey, Table, Tunnel};
use lvs_core::ipvs::{Ipvs, IpvsError};

use super::hash_order;
use super::zero_before_delete::ZeroBeforeDelete;
use crate::config::server_order::ServerOrder;
use crate::monitor::service::manual_edits::detect::{self, Edit, ServerEdits};
use crate::plan::table::WantedTable;

/// An IPVS table with a cached copy of its contents.
pub(crate) struct Reconciler<I> {
    pub(super) ipvs: I,
    /// The contents of the table according to the last read and the writes since.
    pub(super) mirror: Table,
    /// Services that must be removed but still exist.
    to_remove: BTreeSet<ServiceKey>,
    pub(super) server_edits: ServerEdits,
    /// Services that were deleted, flushed or unreadable. Their next state does not count as a manual edit.
    cleared: BTreeSet<ServiceKey>,
    /// True if the kernel silently replaces other tunnel types with IPIP, as Linux before 5.3 does.
    has_only_ipip: bool,
    has_tested_tunnel: bool,
    /// True if a server gets weight 0 just before it is deleted. These edits are not part of a [`Batch`].
    pub(super) zeroes_before_delete: bool,
}

/// Where a write puts the servers that it adds.
#[derive(Clone, Copy)]
pub(crate) enum Order<'a> {
    /// At the head of the kernel's list, in this order.
    Appended(&'a ServerOrder),
    /// In hashed services, at their places by address.
    ByAddress,
}

/// An operation that the kernel rejected, with its error.
pub(crate) type RejectedOp = (Op, IpvsError);

/// Operations that are sent together.
#[derive(Default)]
pub(crate) struct Batch {
    pub ops: OpList,
    refused: Vec<(usize, IpvsError)>,
}

/// The operations that lead to a wanted table. Servers get clients before others lose them.
pub(crate) struct Write {
    want: Table,
    pub opening: Batch,
    pub closing: Batch,
}

impl Write {
    pub(crate) fn is_empty(&self) -> bool {
        self.opening.ops.is_empty() && self.closing.ops.is_empty()
    }

    /// Iterates over the operations that the kernel has accepted.
    pub(super) fn done(&self) -> impl Iterator<Item = Op> {
        [&self.opening, &self.closing].into_iter().flat_map(|batch| batch.ops.without(&batch.refused))
    }
}

impl<I: Ipvs> Reconciler<I> {
    /// Creates a reconciler for a table whose current contents are `mirror`.
    pub(crate) fn new(ipvs: I, mirror: Table) -> Self {
        Self {
            ipvs,
            mirror,
            to_remove: BTreeSet::new(),
            server_edits: ServerEdits::default(),
            cleared: BTreeSet::new(),
            has_only_ipip: false,
            has_tested_tunnel: false,
            zeroes_before_delete: false,
        }
    }

    /// Writes the wanted services in one go. Returns the rejected operations.
    pub(crate) fn apply(&mut self, wanted: WantedTable, order: Order<'_>) -> Vec<RejectedOp> {
        let mut write = self.prepare(wanted, order);
        self.send(&mut write.opening);
        self.send(&mut write.closing);
        self.finish(write)
    }

    /// Computes the operations for the wanted services. The caller sends both batches, and then finishes the write.
    pub(super) fn prepare(&mut self, wanted: WantedTable, order: Order<'_>) -> Write {
        let WantedTable { services, gone, idle_weights } = wanted;
        let want = if self.has_only_ipip { with_ipip(services) } else { services };
        self.to_remove.extend(gone);
        // A removed service is no longer owned. If it is added again manually, it stays.
        self.to_remove.retain(|k| self.mirror.services.contains_key(k) && !want.services.contains_key(k));

        let scope = Scope::Services(self.to_remove.clone());
        let (mut closing, mut fallback_ends) = (OpList::default(), Vec::new());
        let opening = changes(&self.mirror, &want, &scope).filter_map(|op| {
            if closes(&self.mirror, &op) {
                closing.push(op);
            } else if ends_fallback(&self.mirror, &op) {
                fallback_ends.push(op);
            } else {
                return Some(op);
            }
            None
        });
        let opening = match order {
            Order::Appended(order) => order.arrange(opening),
            Order::ByAddress => hash_order::arrange(opening, &self.mirror, &want, &idle_weights),
        };
        // Without its flag, a hashing scheduler refuses the clients of any server that still has weight 0.
        fallback_ends.into_iter().for_each(|op| closing.push(op));

        let batch = |ops| Batch { ops, refused: Vec::new() };
        Write { want, opening: batch(opening), closing: batch(closing) }
    }

    pub(super) fn send(&mut self, batch: &mut Batch) {
        if batch.ops.is_empty() {
            return;
        }
        batch.refused = if self.zeroes_before_delete {
            let extended = ZeroBeforeDelete::new(&batch.ops, &self.mirror);
            extended.original_refusals(self.ipvs.load(&extended.ops, &mut || None).refused)
        } else {
            self.ipvs.load(&batch.ops, &mut || None).refused
        };
    }

    /// Records a write in the cached table. Returns the rejected operations, after which the caller should resync.
    pub(super) fn finish(&mut self, write: Write) -> Vec<RejectedOp> {
        let sent_tunnel =
            write.opening.ops.iter().take_while(|_| !self.has_tested_tunnel).find(is_other_tunnel);
        let mut rejected = Vec::new();
        if write.opening.refused.is_empty() && write.closing.refused.is_empty() {
            // Replaying the operations would build a second table of the same size.
            self.to_remove.iter().for_each(|key| drop(self.mirror.services.remove(key)));
            self.mirror.services.extend(write.want.services);
        } else {
            write.done().for_each(|op| self.note(&op));
            for Batch { ops, refused } in [write.opening, write.closing] {
                rejected.extend(refused.into_iter().map(|(index, e)| (ops.at(index), e)));
            }
        }

        if let Some(op) = sent_tunnel {
            self.test_tunnel(&op);
        }
        rejected
    }

    /// Finds out whether the kernel has kept the tunnel type that `op` has set.
    fn test_tunnel(&mut self, op: &Op) {
        let (Op::AddServer(key, endpoint, _) | Op::EditServer(key, endpoint, _)) = op else { return };
        let Ok(found) = self.ipvs.read() else { return };
        let Some(server) = found.services.get(key).and_then(|entry| entry.servers.get(endpoint)) else {
            return;
        };

        (self.has_tested_tunnel, self.has_only_ipip) = (true, server.forward == IPIP);
        if self.has_only_ipip {
            log::warn!(
                "this kernel supports only IPIP tunnels and uses them instead of 'type gue' and 'type gre', which need Linux 5.3"
            );
            self.mirror = with_ipip(std::mem::take(&mut self.mirror));
        }
    }

    /// Returns the edits that other programs have made in these services of `found` since the last read or write.
    pub(crate) fn edits_in(&self, found: &Table, is_selected: impl Fn(&ServiceKey) -> bool) -> Vec<Edit> {
        let mut edits = Vec::new();
        for (key, entry) in &found.services {
            if is_selected(key) && !self.cleared.contains(key) {
                edits.extend(detect::edits(*key, self.mirror.services.get(key), entry, self.server_edits));
            }
        }
        edits
    }

    /// Replaces the cached table, and returns the previous one.
    pub(crate) fn replace(&mut self, found: Table) -> Table {
        self.cleared.clear();
        std::mem::replace(&mut self.mirror, found)
    }

    /// Updates the cached table with an operation that has already been applied.
    pub(super) fn note(&mut self, op: &Op) {
        step(&mut self.mirror, op);
    }

    /// Records that another program deleted a service or flushed the table.
    pub(super) fn record_cleared(&mut self, op: &Op) {
        match op {
            Op::Flush => self.cleared.extend(self.mirror.services.keys()),
            Op::DelService(key) => drop(self.cleared.insert(*key)),
            _ => {}
        }
    }

    /// Returns the cached table.
    pub(crate) fn table(&self) -> &Table {
        &self.mirror
    }
}

const IPIP: Forward = Forward::Tunnel(Tunnel::Ipip);

/// Returns true if an operation gives a real server a tunnel type other than IPIP.
fn is_other_tunnel(op: &Op) -> bool {
    let (Op::AddServer(.., server) | Op::EditServer(.., server)) = op else { return false };
    matches!(server.forward, Forward::Tunnel(_)) && server.forward != IPIP
}

fn with_ipip(mut table: Table) -> Table {
    let servers = table.services.values_mut().flat_map(|entry| entry.servers.values_mut());
    servers.filter(|s| matches!(s.forward, Forward::Tunnel(_))).for_each(|s| s.forward = IPIP);
    table
}

/// Returns true if an operation takes a server of `table` out of service.
fn closes(table: &Table, op: &Op) -> bool {
    match op {
        Op::EditServer(key, endpoint, Server { weight: 0, .. }) => {
            let server = table.services.get(key).and_then(|entry| entry.servers.get(endpoint));
            server.is_some_and(|server| server.weight > 0)
        }
        other => matches!(other, Op::DelServer(..) | Op::DelService(_)),
    }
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

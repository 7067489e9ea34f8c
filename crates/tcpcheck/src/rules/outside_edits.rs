//! Decides which changes in the kernel's table are the admin's edits of the running table. No I/O.

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::plan::{Op, step};
use lvs_core::ipvs::table::{Server, ServiceKey, Table};
use lvs_protocol::running_table::is_closed_by_checks;

use crate::monitor::service::manual_edits::detect::Edit;
use crate::monitor::service::manual_edits::edit::same_options;

/// Which changes on this host can be the admin's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Trust {
    All,
    /// vrrpd sets weights to 0 during a handover.
    AllButWeight0,
    /// A competing program such as keepalived runs here.
    None,
}

/// The changes that a reading of the kernel's table has found.
pub(crate) struct OutsideEdits<'a> {
    pub edits: Vec<Edit>,
    /// This is called only if there is an edit, because it scans all processes.
    pub trust: &'a dyn Fn() -> Trust,
}

impl OutsideEdits<'_> {
    pub(super) fn without(mut self, is_excluded: impl Fn(&Op) -> bool) -> Self {
        self.edits.retain(|edit| !is_excluded(&edit.op));
        self
    }

    /// Returns the operations that change the `running` table as the admin has changed the kernel's.
    pub(super) fn for_running_table(self, running: &Table) -> Vec<Op> {
        let mut ops: Vec<_> = self.edits.iter().filter_map(|edit| as_edit_of(running, edit)).collect();
        if ops.is_empty() {
            return ops;
        }

        match (self.trust)() {
            Trust::All => {}
            Trust::AllButWeight0 => ops.retain(|op| !takes_weight(running, op)),
            Trust::None => ops.clear(),
        }
        ops
    }
}

fn server_in(table: &Table, key: &ServiceKey, endpoint: &Endpoint) -> Option<Server> {
    table.services.get(key)?.servers.get(endpoint).copied()
}

fn takes_weight(running: &Table, op: &Op) -> bool {
    let Op::EditServer(key, endpoint, server) = op else { return false };
    server.weight == 0 && server_in(running, key, endpoint).is_some_and(|own| own.weight > 0)
}

/// Returns the change of the `running` table that an edit in the kernel stands for, if any.
fn as_edit_of(running: &Table, edit: &Edit) -> Option<Op> {
    let service = &running.services.get(edit.op.service()?)?.service;
    let (key, endpoint, found) = match &edit.op {
        Op::EditService(_, found) => return (!same_options(found, service)).then(|| edit.op.clone()),
        Op::DelServer(key, endpoint) => return server_in(running, key, endpoint).map(|_| edit.op.clone()),
        Op::AddServer(key, endpoint, found) | Op::EditServer(key, endpoint, found) => {
            (*key, *endpoint, *found)
        }
        _ => return None,
    };

    // The running table has an added server already if only its checks or a drain had removed it.
    let Some(own) = server_in(running, &key, &endpoint) else {
        return Some(Op::AddServer(key, endpoint, found));
    };
    // A weight that has stayed may be that of a drain or a slow start. But a weight of 0 that has lost its mark is the admin's.
    let keeps_weight =
        edit.before.is_some_and(|old| old.weight == found.weight && !is_closed_by_checks(&old));
    let server = if keeps_weight { Server { weight: own.weight, ..found } } else { found };
    (server != own && !is_closed_by_checks(&found)).then_some(Op::EditServer(key, endpoint, server))
}

/// Returns true if ipvsctl may have left this difference from the `running` table, because it gives no clients to a withheld server.
pub(super) fn may_come_from_ipvsctl(
    op: &Op,
    running: &Table,
    is_withheld: impl Fn(&ServiceKey, Endpoint) -> bool,
) -> bool {
    match op {
        Op::DelServer(key, endpoint) => is_withheld(key, *endpoint),
        Op::AddServer(key, endpoint, server) | Op::EditServer(key, endpoint, server) => {
            server.weight == 0 && is_withheld(key, *endpoint)
        }
        Op::EditService(key, found) => running.services.get(key).is_some_and(|entry| {
            let mut with_fallback = entry.service.clone();
            with_fallback.enable_fallback();
            same_options(found, &with_fallback)
        }),
        _ => false,
    }
}

/// Adopts the weights that another program has given to servers with weight 0 while no daemon was running. Returns true if
/// there are any.
///
/// Any other difference may be the work of the previous daemon, but that never gives clients to such a server.
pub(super) fn adopt_restored_weights(running: &mut Table, found: &Table) -> bool {
    let mut ops = Vec::new();
    for (key, entry) in &running.services {
        for (endpoint, own) in entry.servers.iter().filter(|(_, own)| own.weight == 0) {
            let weight = server_in(found, key, endpoint).map_or(0, |server| server.weight);
            ops.extend((weight > 0).then_some(Op::EditServer(*key, *endpoint, Server { weight, ..*own })));
        }
    }

    for op in &ops {
        step(running, op);
    }
    !ops.is_empty()
}

#[cfg(test)]
mod tests;

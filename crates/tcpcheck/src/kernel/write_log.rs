//! Logs what goes wrong with the table, and which changes of other programs a write has reverted.

use std::collections::BTreeSet;

use lvs_core::ipvs::IpvsError;
use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::table::Table;
use lvs_core::rate_limit::RateLimiter;
use lvs_core::text::pluralize;
use lvs_core::time::Time;

use super::competitors::competitors;
use super::reconcile::RejectedOp;

/// The maximum number of operations logged for one write.
const MAX_LOGGED_CHANGES: usize = 20;

/// What keeps the log from repeating itself.
#[derive(Default)]
pub(super) struct WriteLog {
    is_unreadable: bool,
    /// Scanning all processes is slow, and two competing programs change the table continually.
    competitor_scan: RateLimiter,
}

impl WriteLog {
    /// Logs the first of consecutive errors, and their end.
    pub(super) fn record_read(&mut self, error: Option<&IpvsError>) {
        match (error, std::mem::replace(&mut self.is_unreadable, error.is_some())) {
            (Some(e), false) => log::error!("the IPVS table cannot be read: {e}; trying again every second"),
            (None, true) => log::warn!("the IPVS table can be read again"),
            _ => {}
        }
    }

    /// Logs those of the operations that have brought back a part of the `previous` table.
    pub(super) fn record_restored(&mut self, previous: &Table, done: impl Iterator<Item = Op>, now: Time) {
        let (mut restored, mut deleted) = (Vec::new(), BTreeSet::new());
        for op in done {
            if let Op::DelServer(key, endpoint) = op {
                deleted.insert((key, endpoint));
            }
            let is_reordered =
                matches!(op, Op::AddServer(key, endpoint, _) if deleted.contains(&(key, endpoint)));
            if !is_reordered && restores(previous, &op) {
                restored.push(op);
            }
        }
        if restored.is_empty() {
            return;
        }

        let changes = pluralize(restored.len(), "change");
        log::warn!("the IPVS table was changed by another process; {changes} to restore it:");
        restored.iter().take(MAX_LOGGED_CHANGES).for_each(|op| log::warn!("restored: {op}"));
        if let Some(who) = self.competitor_scan.pass(now).and_then(|_| competitors()) {
            log::warn!(
                "{who} runs here, too: if it manages this table, remove these services from one of the two programs"
            );
        }
    }
}

pub(super) fn log_rejected(refused: &[RejectedOp]) {
    for (op, e) in refused.iter().take(MAX_LOGGED_CHANGES) {
        log::error!("'{op}' was refused: {e}");
    }
    if refused.len() > MAX_LOGGED_CHANGES {
        log::error!("... and {} more rejected operations", refused.len() - MAX_LOGGED_CHANGES);
    }
}

fn restores(previous: &Table, op: &Op) -> bool {
    let Some(entry) = op.service().and_then(|key| previous.services.get(key)) else { return false };
    match op {
        Op::AddService(_, service) | Op::EditService(_, service) => entry.service == *service,
        Op::AddServer(_, endpoint, server) | Op::EditServer(_, endpoint, server) => {
            entry.servers.get(endpoint) == Some(server)
        }
        Op::DelServer(_, endpoint) => !entry.servers.contains_key(endpoint),
        _ => false,
    }
}

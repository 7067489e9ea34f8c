//! Invariants about how daemons exit and what they leave behind.

use lvs_core::ipvs::plan::DaemonRole;
use lvs_core::ipvs::table::Table;

use super::{Expected, Invariant, Snapshot, Violation};
use crate::storm::plan::topology::ALL_VIPS;
use crate::storm::plan::{Layout, Software};

const DEFAULT_CONN_REUSE_MODE: i32 = 1;

/// The events in the life of a daemon that justify an exit.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ExitContext {
    pub(crate) terminated: bool,
    pub(crate) killed: bool,
    /// The configuration file was corrupt at some time before the daemon first answered.
    pub(crate) started_with_corrupt_file: bool,
    /// The interface was deleted at some time before the daemon first answered.
    pub(crate) started_without_interface: bool,
}

pub(crate) fn check_exit(name: &str, context: ExitContext, status: i32, log: &str) -> Option<Violation> {
    let is_justified = match status {
        _ if context.killed => true,
        0 => context.terminated,
        1 => context.started_without_interface,
        2 => context.started_with_corrupt_file,
        _ => false,
    };
    let panic = log.lines().find(|line| line.contains("panicked"));
    Invariant::Daemon.require(is_justified && panic.is_none(), || {
        format!("{name} exited with status {status}: {}", panic.or(log.lines().last()).unwrap_or_default())
    })
}

/// Checks a director whose daemons have stopped. `nft_tables` is the output of `nft list tables`.
pub(crate) fn check_stopped(
    expected: &Expected,
    table_before: &Table,
    snapshot: &Snapshot,
    nft_tables: &str,
) -> Option<Violation> {
    let Snapshot { director, table, .. } = snapshot;
    // A director that is also a real server keeps its receiver, so that `backup_only` still prevents forwarding loops.
    let may_stay = |role: &DaemonRole| {
        expected.settings.layout() == Layout::Local && *role == DaemonRole::Backup
            || expected.may_disown_sync(*director)
    };
    let mut left: Vec<String> = nft_tables.lines().map(str::to_owned).collect();
    left.extend(
        ALL_VIPS.iter().filter(|vip| !snapshot.placements(**vip).is_empty()).map(ToString::to_string),
    );
    left.extend(snapshot.vmacs.iter().map(|(name, _)| format!("interface {name}")));
    left.extend(snapshot.routes_and_rules());
    left.extend(
        snapshot
            .sync_daemons
            .iter()
            .filter(|role| !may_stay(role))
            .map(|role| format!("{role:?} sync daemon")),
    );
    let changed_mode = snapshot.conn_reuse_mode.filter(|mode| *mode != DEFAULT_CONN_REUSE_MODE);
    left.extend(changed_mode.map(|mode| format!("conn_reuse_mode {mode}")));
    // Like keepalived, the drop-in removes its services.
    let is_drop_in = expected.settings.software(*director) == Software::DropIn;
    let wanted = if is_drop_in { &Table::default() } else { table_before };
    left.extend((table != wanted).then(|| format!("the table {table:?} instead of {wanted:?}")));
    Invariant::Stopped.require(left.is_empty(), || format!("{director} has {}", left.join(", ")))
}

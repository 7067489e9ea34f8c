//! Notifies running tcpcheck daemons of manual changes to the table, and updates the saved drain weights.

use std::io::{IsTerminal, stderr};
use std::time::Duration;

use lvs_core::ipvs::plan::Op;
use lvs_core::sys::run_dir;
use lvs_protocol::tcpcheck::{Client, ClientError, Request};
use nix::errno::Errno;
use nix::unistd::{AccessFlags, access};

use crate::drain_saved_weights::SavedWeights;
use crate::ipvsadm::program_name::ProgramName;
use crate::output::print_error;

/// How long to wait for a daemon's response. A daemon that misses a notification detects the change later.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);
/// The limit on individually reported changes. The daemon detects larger batches when it next reads the table.
const MAX_REPORTED_OPS: usize = 16;

/// Updates the saved drain weights and notifies the tcpcheck daemons after `ops` were applied.
pub(super) fn changed(program: ProgramName, ops: &[Op]) {
    // Without the run directory there are no drains or daemons. Looking for them would cost a tenth of the run time.
    if access(run_dir::LVS.path(), AccessFlags::F_OK) != Err(Errno::ENOENT) {
        SavedWeights::forget_changed(ops);
        notify_daemons(program, ops);
    }
}

/// Sends the changes to every `tcpcheck watch` of this table. Responses are shown only on a terminal and never when
/// invoked as ipvsadm, so that scripts see no extra output.
fn notify_daemons(program: ProgramName, ops: &[Op]) {
    let mut ops: Vec<&Op> = ops.iter().filter(|op| affects_daemons(op)).collect();
    if ops.len() > MAX_REPORTED_OPS {
        // Still report service-level changes, so that the servers they remove do not look individually deleted.
        ops.retain(|op| matches!(op, Op::EditService(..) | Op::DelService(_) | Op::Flush));
    }
    if ops.is_empty() {
        return;
    }
    let mut daemons: Vec<_> = Client::all(RESPONSE_TIMEOUT).collect();
    for op in ops {
        // Drop a daemon that does not respond, to wait for it only once.
        daemons.retain(|daemon| match daemon.send(&Request::Typed(op.clone())) {
            Ok(note) => {
                if !note.trim_end().is_empty() && !program.emulates_ipvsadm() && stderr().is_terminal() {
                    print_error(program.name(), format!("tcpcheck manages this table: {}", note.trim_end()));
                }
                true
            }
            Err(e) => matches!(e, ClientError::Rejected(_)),
        });
    }
}

/// Returns true if `op` may change something that a tcpcheck daemon manages.
fn affects_daemons(op: &Op) -> bool {
    match op {
        Op::AddService(..) | Op::Zero(_) | Op::SetTimeouts(_) | Op::StartDaemon(_) | Op::StopDaemon(..) => {
            false
        }
        Op::EditService(..)
        | Op::DelService(_)
        | Op::AddServer(..)
        | Op::EditServer(..)
        | Op::DelServer(..)
        | Op::Flush => true,
    }
}

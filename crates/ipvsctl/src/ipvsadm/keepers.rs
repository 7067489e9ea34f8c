//! Who keeps the table hears of a change by hand at once, and says what becomes of it.

use std::io::{IsTerminal, stderr};
use std::time::Duration;

use lvs_core::ipvs::plan::Op;
use lvs_core::sys::daemon::line_server;
use lvs_core::sys::ownership::{keeper, owner};
use nix::errno::Errno;
use nix::unistd::{AccessFlags, access};

use crate::ipvsadm::persona::Persona;
use crate::output::complain;
use crate::saved_weights::SavedWeights;

/// The longest time that a watch may take to answer. One that does not hear of a change finds it by itself.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);
/// The most changes of real servers that are told one by one. Of those in larger files a watch hears at its next look, all at once.
const TYPED: usize = 16;

/// Lets drains and watches know what has been done to the table.
pub(super) fn changed(persona: Persona, ops: &[Op]) {
    // Where a script alone keeps the table, rule by rule, there are none, and to look for each would take a tenth of its time.
    if access(owner::RUN, AccessFlags::F_OK) != Err(Errno::ENOENT) {
        SavedWeights::forget_changed(ops);
        tell(persona, ops);
    }
}

/// Tells every `tcpcheck watch` of this table what has changed. Its answer is for people: a script's output stays as it is, and
/// ipvsadm says nothing.
fn tell(persona: Persona, ops: &[Op]) {
    let mut ops: Vec<&Op> = ops.iter().filter(|op| matters(op)).collect();
    if ops.len() > TYPED {
        // What is missing then must not look as if somebody had taken it out.
        ops.retain(|op| matches!(op, Op::EditService(..) | Op::DelService(_) | Op::Flush));
    }
    if ops.is_empty() {
        return;
    }
    let mut sockets: Vec<_> = keeper::sockets().collect();
    for op in ops {
        // Who does not answer is not waited for again.
        sockets.retain(|socket| {
            let Ok(answer) = line_server::ask(socket, &format!("typed {op}"), ANSWER_TIMEOUT) else {
                return false;
            };
            let said = answer.strip_prefix("ok\n").map(str::trim_end).filter(|said| !said.is_empty());
            if let Some(said) = said.filter(|_| !persona.exact() && stderr().is_terminal()) {
                complain(persona.name(), format!("tcpcheck keeps this table: {said}"));
            }
            true
        });
    }
}

/// Whether a watch may keep what an operation changes.
fn matters(op: &Op) -> bool {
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

//! Adds ipvsadm's own words to an error, because its one exit status makes programs search for them.
//!
//! The phrases are those that ipvsadm 1.31 prints. The side-by-side test of the lab compares them.

use std::io;

use lvs_core::ipvs::IpvsError;
use lvs_core::ipvs::plan::Op;
use nix::libc::{EEXIST, EINVAL, ENOENT, ESRCH};

/// The phrase for a missing service, except in a command for one of its real servers.
pub(super) const NO_SUCH_SERVICE: &str = "No such service";

/// Returns the message for an operation that was refused.
pub(super) fn message(op: &Op, error: &IpvsError) -> String {
    match phrase(op, error.errno) {
        Some(phrase) => format!("{op}: {error} [{phrase}]"),
        None => format!("{op}: {error}"),
    }
}

/// Returns `None` for an error that does not come from the kernel, and that ipvsadm therefore does not have.
fn phrase(op: &Op, errno: i32) -> Option<String> {
    let phrase = match (errno, op) {
        (0, _) => return None,
        (EEXIST, Op::AddService(..)) => "Service already exists",
        (EEXIST, Op::AddServer(..)) => "Destination already exists",
        (EEXIST, Op::StartDaemon(_)) => "Daemon has already run",
        (ESRCH, Op::AddServer(..) | Op::EditServer(..) | Op::DelServer(..)) => "Service not defined",
        (ESRCH, Op::StopDaemon(..)) => "No daemon is running",
        (ESRCH, _) => NO_SUCH_SERVICE,
        (ENOENT, Op::AddService(..) | Op::EditService(..)) => "Scheduler or persistence engine not found",
        (ENOENT, Op::EditServer(..) | Op::DelServer(..)) => "No such destination",
        (EINVAL, _) => "Invalid operation.  Possibly wrong module version, address not unicast, ...",
        _ => return Some(strerror(errno)),
    };
    Some(phrase.to_owned())
}

/// Returns the C library's text for an error number.
fn strerror(errno: i32) -> String {
    let text = io::Error::from_raw_os_error(errno).to_string();
    text.trim_end_matches(&format!(" (os error {errno})")).to_owned()
}

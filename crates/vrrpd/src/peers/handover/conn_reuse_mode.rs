//! Changes `conn_reuse_mode` during a handover, so that a connection that reuses a client port is scheduled normally.
//!
//! By default the kernel sends it to the previous real server regardless of weights, unless it saw the previous
//! connection close completely. With direct routing it never does.

use lvs_core::sys::sysctl::{self, Key, SysctlError};

/// The bit that reschedules connections of which only the client's FIN was seen.
const FIN_WAIT: i32 = 2;
/// Bits that the kernel ignores. They mark the change as vrrpd's, so that it can be undone after a crash.
const MARK: i32 = 0x7000;

/// Sets the `FIN_WAIT` bit until [`restore`] is called, unless it is already set or the kernel lacks the sysctl.
pub(in crate::peers) fn change() -> Result<(), SysctlError> {
    match sysctl::read(&key())? {
        Some(mode) if mode & FIN_WAIT == 0 => sysctl::write(&key(), mode | FIN_WAIT | MARK),
        _ => Ok(()),
    }
}

/// Undoes the change of this run or an earlier one. A value that someone else has set stays.
pub(in crate::peers) fn restore() {
    let Ok(Some(mode)) = sysctl::read(&key()) else { return };
    if mode & MARK != MARK {
        return;
    }
    if let Err(e) = sysctl::write(&key(), mode & !(FIN_WAIT | MARK)) {
        log::warn!("after the handover: {e}");
    }
}

fn key() -> Key {
    Key::path("net/ipv4/vs/conn_reuse_mode")
}

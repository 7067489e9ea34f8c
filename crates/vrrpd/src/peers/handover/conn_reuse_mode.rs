//! Changes `conn_reuse_mode` during a handover, so that a connection that reuses a client port is scheduled normally.
//!
//! By default the kernel sends it to the previous real server regardless of weights, unless it saw the previous
//! connection close completely. With direct routing it never does.

use lvs_core::sys::sysctl::SysctlError;
use lvs_protocol::ipvs_sysctl::IpvsSysctl::ConnReuseMode;

/// The bit that reschedules connections of which only the client's FIN was seen.
const FIN_WAIT: i32 = 2;
/// Bits that the kernel ignores. They mark the change as vrrpd's, so that it can be undone after a crash.
const MARK: i32 = 0x7000;

/// Sets the `FIN_WAIT` bit until [`restore`] is called, unless it is already set or the kernel lacks the sysctl.
pub(in crate::peers) fn change() -> Result<(), SysctlError> {
    match ConnReuseMode.read()? {
        Some(mode) if mode & FIN_WAIT == 0 => ConnReuseMode.write(mode | FIN_WAIT | MARK),
        _ => Ok(()),
    }
}

/// Undoes the change of this run or an earlier one. A value that someone else has set stays.
pub(in crate::peers) fn restore() {
    let Ok(Some(mode)) = ConnReuseMode.read() else { return };
    if mode & MARK != MARK {
        return;
    }
    if let Err(e) = ConnReuseMode.write(mode & !(FIN_WAIT | MARK)) {
        log::warn!("after the handover: {e}");
    }
}

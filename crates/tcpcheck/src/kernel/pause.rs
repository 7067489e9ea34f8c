//! Turns `expire_nodest_conn` off while the daemon deletes a healthy server only to add it again.
//!
//! The kernel would otherwise drop that server's connections, if it happens to run between the two operations.

use std::io;
use std::path::PathBuf;

use anyhow::Result;
use lvs_core::sys::file::{self, Open};
use lvs_protocol::ipvs_sysctl::{BORROWED, IpvsSysctl};

use crate::config::run_file;

const SYSCTL: IpvsSysctl = IpvsSysctl::ExpireNodestConn;

/// Runs `write` with the sysctl off.
pub(super) fn without_expiry<T>(write: impl FnOnce() -> T) -> T {
    let Some(value) = SYSCTL.value().filter(|value| *value != 0) else { return write() };

    if let Err(e) = turn_off(value) {
        log::warn!(
            "cannot turn {SYSCTL} off while servers are sorted, which may reset their connections: {e}"
        );
    }
    let result = write();
    restore(value);
    result
}

/// Gives the admin's value back, if a killed daemon has turned it off.
pub(super) fn end_pause() {
    if marker_file().is_ok_and(|marker| marker.exists()) {
        restore(1);
    }
}

fn turn_off(value: i32) -> Result<()> {
    // The next daemon would find out by itself whether it needs a borrowed value.
    if value != BORROWED {
        Open::write().create(0o600).open(&marker_file()?)?;
    }
    Ok(SYSCTL.write(0)?)
}

fn restore(value: i32) {
    if SYSCTL.is_off() {
        if let Err(e) = SYSCTL.write(value) {
            log::error!("cannot turn {SYSCTL} on again: {e}; run: sysctl -w {SYSCTL}={value}");
        }
    }
    _ = marker_file().and_then(file::remove);
}

fn marker_file() -> io::Result<PathBuf> {
    run_file(1, ".sorting")
}

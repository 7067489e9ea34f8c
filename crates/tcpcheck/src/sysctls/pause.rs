//! Turns `expire_nodest_conn` off while the daemon deletes a healthy server only to add it again.
//!
//! The kernel would otherwise drop that server's connections, if it happens to run between the two operations.

use std::io;
use std::path::PathBuf;

use anyhow::Result;
use lvs_core::sys::file::{self, Open};
use lvs_protocol::ipvs_sysctl::{BORROWED, IpvsSysctl};

use super::loan;
use crate::config::run_file;

const SYSCTL: IpvsSysctl = IpvsSysctl::ExpireNodestConn;

/// Runs `write` with the sysctl off.
pub(super) fn without_expiry<T>(write: impl FnOnce() -> T) -> T {
    let Some(value) = SYSCTL.value().filter(|value| *value != 0) else { return write() };

    if let Err(e) = turn_off() {
        log::warn!(
            "cannot turn {SYSCTL} off while servers are sorted, which may reset their connections: {e}"
        );
    }
    let result = write();
    restore(value);
    result
}

/// Turns the sysctl on again, if a killed daemon has turned it off.
pub(crate) fn end_pause() {
    restore(if loan::exists(SYSCTL) { BORROWED } else { 1 });
}

fn restore(value: i32) {
    let Ok(marker) = marker_file() else { return };
    if !marker.exists() {
        return;
    }

    if SYSCTL.is_off() {
        if let Err(e) = SYSCTL.write(value) {
            log::error!("cannot turn {SYSCTL} on again: {e}; run: sysctl -w {SYSCTL}={value}");
        }
    }
    _ = file::remove(&marker);
}

fn turn_off() -> Result<()> {
    Open::write().create(0o600).open(&marker_file()?)?;
    Ok(SYSCTL.write(0)?)
}

fn marker_file() -> io::Result<PathBuf> {
    run_file(1, ".sorting")
}

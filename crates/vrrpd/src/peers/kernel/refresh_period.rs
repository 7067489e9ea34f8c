//! Limits how often a master's kernel reports a persistence template.
//!
//! By default, every packet of a client renews its template on the backup, so a stale one could never expire
//! there. A file in /run marks the change as vrrpd's, so that it can be undone after a crash.

use std::io;
use std::path::PathBuf;

use lvs_core::sys::{file, netns, run_dir};
use lvs_protocol::ipvs_sysctl::IpvsSysctl::SyncRefreshPeriod;

/// Differs from the 4 that the manual suggests, so that an administrator's later setting is recognized.
pub(in crate::peers) const SECONDS: i32 = 5;

/// Keeps `sync_refresh_period` set while it is needed, and at most until this value is dropped.
#[derive(Default)]
pub(in crate::peers) struct RefreshPeriod {
    is_needed: bool,
}

impl RefreshPeriod {
    /// Sets or restores the sysctl. A value other than 0 that the administrator has chosen stays.
    pub(in crate::peers) fn update(&mut self, is_needed: bool) {
        let was_needed = std::mem::replace(&mut self.is_needed, is_needed);
        if is_needed {
            if let (Err(e), false) = (change(), was_needed) {
                log::warn!(
                    "lvs_sync_daemon: busy sticky clients may return to a former real server in a failover: \
                     {e}; run: sysctl net.ipv4.vs.sync_refresh_period=4"
                );
            }
        } else if was_needed {
            restore();
        }
    }
}

impl Drop for RefreshPeriod {
    fn drop(&mut self) {
        self.update(false);
    }
}

fn change() -> io::Result<()> {
    if SyncRefreshPeriod.read().map_err(io::Error::other)? != Some(0) {
        return Ok(());
    }
    if !is_marked() {
        file::replace_run_file(&marker()?, b"")?;
    }
    SyncRefreshPeriod.write(SECONDS).map_err(io::Error::other)
}

/// Undoes the change of this run or an earlier one. A value that someone else has set stays.
pub(in crate::peers) fn restore() {
    if is_ours() {
        if let Err(e) = SyncRefreshPeriod.write(0) {
            log::warn!("cannot restore net.ipv4.vs.sync_refresh_period: {e}");
            return;
        }
    }
    // The file is usually missing.
    let _ = marker().and_then(file::remove);
}

/// Returns true if this module has set the sysctl's current value.
pub(super) fn is_ours() -> bool {
    is_marked() && SyncRefreshPeriod.value() == Some(SECONDS)
}

fn is_marked() -> bool {
    marker().and_then(file::read_state).is_ok()
}

fn marker() -> io::Result<PathBuf> {
    Ok(run_dir::VRRPD.path().join(format!("sync-refresh-{}", netns::name()?)))
}

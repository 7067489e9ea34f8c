//! Borrows a sysctl that the administrator has left off, and gives it back.
//!
//! The [marker file](IpvsSysctl::marker_file) lets any later process finish that after a kill, also one of an earlier
//! release.

use std::fs::File;
use std::io;

use anyhow::{Context, Result};
use lvs_core::sys::file::{self, Open};
use lvs_core::sys::sysctl::SysctlError;
use lvs_protocol::ipvs_sysctl::{BORROWED, IpvsSysctl};

/// The sysctls that can be borrowed.
pub(super) const SYSCTLS: [IpvsSysctl; 2] =
    [IpvsSysctl::ExpireNodestConn, IpvsSysctl::ExpireQuiescentTemplate];

/// Returns true if the sysctl has been borrowed and not given back. The administrator may have set it since.
pub(super) fn exists(sysctl: IpvsSysctl) -> bool {
    sysctl.marker_file().is_ok_and(|marker| marker.exists())
}

/// Turns the sysctl on, unless the administrator has done that.
///
/// The clients need the sysctl even if /run is full, so the inner result tells whether the loan is recorded.
pub(super) fn begin(sysctl: IpvsSysctl) -> Result<io::Result<()>, SysctlError> {
    let value = sysctl.read()?;
    let is_recorded = value == Some(BORROWED) && is_complete(sysctl);
    if is_recorded || sysctl.admin_value() != Some(0) {
        return Ok(Ok(()));
    }

    let existed = exists(sysctl);
    let marker = open_marker(sysctl);
    if value != Some(BORROWED) {
        if let Err(e) = sysctl.write(BORROWED) {
            if !existed {
                _ = sysctl.marker_file().and_then(file::remove);
            }
            return Err(e);
        }
        log::debug!("{sysctl} is now {BORROWED}, for as long as it is needed");
    }
    Ok(marker.and_then(|marker| complete(&marker)))
}

/// Records the loan again, after its marker has been deleted.
pub(super) fn restore_marker(sysctl: IpvsSysctl) -> io::Result<()> {
    complete(&open_marker(sysctl)?)
}

/// Turns the sysctl off again, unless the administrator has set it meanwhile.
pub(super) fn end(sysctl: IpvsSysctl) -> Result<()> {
    let marker = sysctl.marker_file()?;
    if sysctl.is_temporary() {
        if let Err(e) = sysctl.write(0) {
            anyhow::bail!(
                "cannot restore a sysctl: {e}; run: sysctl -w {sysctl}=0 && rm -f {}",
                marker.display()
            );
        }
        log::debug!("{sysctl} is 0 again");
    }

    if !exists(sysctl) {
        return Ok(());
    }
    file::remove(&marker).with_context(|| marker.display().to_string())
}

fn open_marker(sysctl: IpvsSysctl) -> io::Result<File> {
    Open::write().create(0o600).open(sysctl.marker_file()?)
}

/// Gives the marker a length but no data, so that it fits on a full file system.
fn complete(marker: &File) -> io::Result<()> {
    marker.set_len(1)
}

fn is_complete(sysctl: IpvsSysctl) -> bool {
    sysctl.marker_file().and_then(|marker| marker.metadata()).is_ok_and(|marker| marker.len() > 0)
}

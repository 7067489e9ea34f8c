//! The file that a director keeps through a reboot. A lab host boots with an empty /var.

use std::fs;

use nix::mount::{MsFlags, mount};

use crate::Host;

pub(super) const STATE_DIRECTORY: &str = "/var/lib/lvs";
const DRAINS_FILE: &str = "/var/lib/lvs/drains.json";

/// The stored drains. The default is the disk of a new host.
#[derive(Default)]
pub(super) struct Disk(Option<String>);

impl Disk {
    pub(super) fn read(host: &Host) -> Self {
        Self(host.try_read(DRAINS_FILE))
    }

    /// Mounts the directory as a separate file system, so that it stays writable while /run is full.
    pub(super) fn mount(&self, host: &Host) {
        host.in_mounts(|| {
            fs::create_dir_all(STATE_DIRECTORY)?;
            mount(Some("disk"), STATE_DIRECTORY, Some("tmpfs"), MsFlags::empty(), Some("mode=755"))?;
            Ok(self.0.as_ref().map_or(Ok(()), |drains| fs::write(DRAINS_FILE, drains))?)
        });
    }
}

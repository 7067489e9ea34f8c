//! Records beside each copy which installed file it was meant to replace.
//!
//! The printed command that applies a kept copy may run much later. It must not undo what was installed in between.

use std::io;
use std::path::{Path, PathBuf};

use lvs_core::sys::file;
use lvs_protocol::checksums::Checksum;
use serde::{Deserialize, Serialize};

use super::copies::{PRIVATE_MODE, checksum};

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Provenance {
    /// The checksum of the installed file when the copy was made, or last installed.
    replaces: Checksum,
    /// True if the copy comes from the editor.
    pub(super) is_edit: bool,
}

impl Provenance {
    pub(super) fn new(installed: Option<&[u8]>, is_edit: bool) -> Self {
        Self { replaces: checksum(installed), is_edit }
    }

    /// Returns `None` for a file that is not the copy of an earlier run.
    pub(super) fn read(copy: &Path) -> Option<Self> {
        serde_json::from_slice(&file::read(path_for(copy)?).ok()?).ok()
    }

    pub(super) fn write(self, copy: &Path) -> io::Result<()> {
        let path = path_for(copy).ok_or(io::ErrorKind::InvalidInput)?;
        file::replace_file(&path, &serde_json::to_vec(&self)?, PRIVATE_MODE)
    }

    pub(super) fn replaces(self, installed: Option<&[u8]>) -> bool {
        self.replaces == checksum(installed)
    }
}

fn path_for(copy: &Path) -> Option<PathBuf> {
    Some(copy.with_file_name(format!(".{}.provenance", copy.file_name()?.to_str()?)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn provenance_of_0_9_0_matches_its_file() {
        let text = include_str!("../../../lvs-protocol/tests/released/v0_9_0/lvs-apply-provenance.json");
        let options = include_bytes!("../../../lvs-protocol/tests/released/v0_9_0/lvs-apply-old-options");

        let provenance: Provenance = serde_json::from_str(text).unwrap();

        assert!(provenance.replaces(Some(options)) && !provenance.is_edit);
    }
}

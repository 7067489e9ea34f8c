//! Validates a keepalived.conf for a user who may not read all of its includes.

use std::collections::HashMap;
use std::io::ErrorKind;

use lvs_core::compatibility::Compatibility;
use lvs_core::conf::{Config, Diag, IncludeError, Loader, MAX_FILE_BYTES};
use lvs_core::runtime::config::{Disk, validate_text};
use lvs_core::sys::file;
use nix::unistd::geteuid;

/// The codes of the findings that the contents of a skipped file may resolve.
const DEFINED_ELSEWHERE: [&str; 6] = [
    "missing-file",
    "missing-interface",
    "missing-process",
    "missing-script",
    "missing-vrid",
    "unknown-name",
];

/// Validates a file, without the findings about includes that this user may not read, and about whatever those may define.
pub(super) fn validate_readable_part(path: &str) -> Result<(Config, Vec<Diag>), IncludeError> {
    let mut loader = SkippingLoader::default();
    let text = loader.disk.read(path)?;
    let (config, mut findings) = validate_text(Compatibility::Native, path, &text, &mut loader);
    if loader.has_skipped {
        findings.retain(|finding| !DEFINED_ELSEWHERE.contains(&finding.code));
    }
    Ok((config, findings))
}

/// Reads includes from the disk, and treats a private one as empty.
#[derive(Default)]
struct SkippingLoader {
    disk: Disk,
    has_skipped: bool,
}

impl Loader for SkippingLoader {
    fn find(&mut self, from: &str, pattern: &str) -> Result<Vec<String>, IncludeError> {
        self.disk.find(from, pattern)
    }

    fn read(&mut self, path: &str) -> Result<Vec<u8>, IncludeError> {
        match self.disk.read(path) {
            Err(IncludeError::Unreadable(_)) if is_private(path) => {
                self.has_skipped = true;
                Ok(Vec::new())
            }
            result => result,
        }
    }

    fn variables(&self) -> HashMap<String, String> {
        self.disk.variables()
    }

    fn folder(&self, path: &str) -> String {
        self.disk.folder(path)
    }
}

/// Returns true if this user lacks the permission to read a file, which the daemon reads as root.
fn is_private(path: &str) -> bool {
    !geteuid().is_root()
        && file::read_input(path, MAX_FILE_BYTES).is_err_and(|e| e.kind() == ErrorKind::PermissionDenied)
}

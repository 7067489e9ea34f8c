//! Lets the next run report an installation that has ended between its two files.
//!
//! The journal is on disk, so that it outlasts a power loss. It counts only while the first file is new and the second
//! one is old, so a leftover needs no cleanup.

use std::path::{Path, PathBuf};

use lvs_core::sys::file;
use lvs_protocol::checksums::Checksum;
use serde::{Deserialize, Serialize};

use super::CandidateError;
use super::copies::{Candidate, PRIVATE_MODE, checksum, command_for, read_installed};

const PATH: &str = "/etc/default/.lvs-apply.journal";

#[derive(Serialize, Deserialize)]
struct Journal {
    /// The first file, with the checksum of its new contents.
    installed: (PathBuf, Checksum),
    /// The second file, with the checksum of its old contents.
    missing: (PathBuf, Checksum),
    /// The command that installs the second file.
    command: String,
}

/// Records that two candidates are about to be installed in this order.
pub(super) fn begin(first: &Candidate, second: &Candidate) -> Result<(), CandidateError> {
    let journal = Journal {
        installed: (first.target.clone(), checksum(Some(&first.new))),
        missing: (second.target.clone(), checksum(second.old.as_deref())),
        command: command_for([(second.kind, second.copy.clone())]),
    };

    let write = || file::replace_file(Path::new(PATH), &serde_json::to_vec(&journal)?, PRIVATE_MODE);
    write().map_err(CandidateError::io("write", Path::new(PATH)))
}

/// Deletes the journal, unless it still describes the installed files.
pub(super) fn end() {
    if missing_step().is_none() {
        _ = file::remove(PATH);
    }
}

/// Describes what an interrupted installation has left undone.
pub(crate) fn missing_step() -> Option<String> {
    let Journal { installed, missing, command } = serde_json::from_slice(&file::read(PATH).ok()?).ok()?;
    for (path, expected) in [&installed, &missing] {
        if checksum(read_installed(path).ok()?.as_deref()) != *expected {
            return None;
        }
    }

    let (installed, missing) = (installed.0.display(), missing.0.display());
    Some(format!(
        "an interrupted run has installed {installed}, but not {missing}; to finish it, run: {command}"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn journal_of_0_9_0_matches_its_files() {
        let text = include_str!("../../../lvs-protocol/tests/released/v0_9_0/lvs-apply-journal.json");
        let rules = include_bytes!("../../../lvs-protocol/tests/released/v0_9_0/lvs-apply-new-rules");
        let options = include_bytes!("../../../lvs-protocol/tests/released/v0_9_0/lvs-apply-old-options");

        let Journal { installed, missing, command } = serde_json::from_str(text).unwrap();

        assert_eq!(installed, ("/etc/lvs/rules".into(), checksum(Some(rules))));
        assert_eq!(missing, ("/etc/default/lvs-tools".into(), checksum(Some(options))));
        assert!(command.starts_with("lvs-apply --options /var/tmp/"), "{command}");
    }

    #[test]
    fn missing_file_has_a_fixed_checksum() {
        assert_eq!(String::from(checksum(None)), "e3b0c44298fc1c14");
    }
}

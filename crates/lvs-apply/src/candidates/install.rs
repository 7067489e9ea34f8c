//! Replaces the installed files with the candidates, and puts the old ones back.

use std::fmt::Display;
use std::io;
use std::path::{Path, PathBuf};

use lvs_core::sys::lock::Lock;
use lvs_core::sys::{file, run_dir};

use super::copies::{Candidate, PRIVATE_MODE, command_for};
use super::{CandidateError, Candidates, journal};

/// Waits until no other run installs or applies files.
pub(crate) fn lock() -> Result<Lock, CandidateError> {
    let directory = run_dir::LVS.path();
    let path = directory.join("apply.lock");
    run_dir::prepare(directory).and_then(|()| Lock::take(&path)).map_err(CandidateError::io("lock", &path))
}

/// The candidates that have replaced their targets.
pub(crate) struct Installation<'a>(Vec<&'a Candidate>);

impl<'a> Installation<'a> {
    /// Installs the candidates that differ from their targets, each of which stays as `FILE~`. The caller holds the [`lock`].
    ///
    /// After an error, the targets have their old contents, or else the journal says which one has not.
    pub(crate) fn perform(candidates: &'a Candidates) -> Result<Self, CandidateError> {
        let changed: Vec<_> = candidates.files.iter().filter(|candidate| candidate.differs()).collect();
        for candidate in &changed {
            let backup = backup_of(&candidate.target);
            let kept = match &candidate.old {
                Some(old) => file::replace_file(&backup, old, PRIVATE_MODE),
                None => file::create_dirs(candidate.target.parent().unwrap_or(Path::new("/"))),
            };
            kept.map_err(CandidateError::io("write", &backup))?;
        }
        if let [first, second] = changed[..] {
            journal::begin(first, second)?;
        }

        let mut installation = Self(Vec::new());
        for candidate in changed {
            if let Err(e) = file::replace_contents(&candidate.target, &candidate.new) {
                let error = CandidateError::io("replace", &candidate.target)(e);
                installation.undo(&error)?;
                return Err(error);
            }
            installation.0.push(candidate);
        }

        journal::end();
        Ok(installation)
    }

    /// Restores the old files after the error `cause`. An interruption leaves the same state as one of [`Self::perform`].
    pub(crate) fn undo(self, cause: &impl Display) -> Result<(), CandidateError> {
        if let [first, second] = self.0[..] {
            // A full disk must not prevent the attempt.
            _ = journal::begin(first, second);
        }
        for candidate in self.0.iter().rev() {
            if let Err(e) = restore(candidate) {
                let restore = CandidateError::io("restore", &candidate.target)(e).into();
                return Err(CandidateError::NotRestored { cause: cause.to_string(), restore });
            }
        }

        journal::end();
        Ok(())
    }

    pub(crate) fn paths(&self) -> Vec<PathBuf> {
        self.0.iter().map(|candidate| candidate.target.clone()).collect()
    }

    /// Returns the command that applies the old files, if there were any.
    pub(crate) fn undo_command(&self) -> Option<String> {
        let mut replaced = self.0.iter().filter(|candidate| candidate.old.is_some()).peekable();
        replaced.peek()?;
        Some(command_for(replaced.map(|candidate| (candidate.kind, backup_of(&candidate.target)))))
    }
}

fn restore(candidate: &Candidate) -> io::Result<()> {
    match &candidate.old {
        Some(old) => file::replace_contents(&candidate.target, old),
        None => file::remove(&candidate.target),
    }
}

fn backup_of(target: &Path) -> PathBuf {
    let mut path = target.as_os_str().to_owned();
    path.push("~");
    path.into()
}

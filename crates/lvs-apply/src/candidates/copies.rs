//! The private copies of the candidates, and the installed files as they were when the run began.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::{env, iter};

use lvs_core::shell;
use lvs_core::sys::file;
use lvs_protocol::candidates::{EDIT_MARKER, Kind};
use lvs_protocol::checksums::Checksum;
use lvs_protocol::config_source::DEFAULT_RULES_FILE;
use lvs_protocol::options_file;

use super::args::{Selection, Sources};
use super::provenance::Provenance;
use super::{CandidateError, annotations, editor, host, templates};
use crate::mode::Origin;
use crate::unsaved_edits;

/// Unlike /tmp and /run, this outlasts a reboot. The system removes old files from it.
const PARENT_DIRECTORY: &str = "/var/tmp";
/// The files can hold passwords and tokens.
pub(super) const PRIVATE_MODE: u32 = 0o600;
const STANDARD_INPUT: &str = "-";

/// One file that may be installed.
#[derive(Debug)]
pub(super) struct Candidate {
    pub(super) kind: Kind,
    /// Where it would be installed.
    pub(super) target: PathBuf,
    /// The contents of the target, or `None` if it does not exist.
    pub(super) old: Option<Vec<u8>>,
    /// The contents of the copy.
    pub(super) new: Vec<u8>,
    pub(super) copy: PathBuf,
    /// True if it comes from a pipe, whose writer may have failed halfway.
    is_streamed: bool,
    /// True if it comes from the editor, in this run or in the one that has kept it.
    is_edit: bool,
    /// The copy of an earlier run from which it comes.
    kept_source: Option<PathBuf>,
}

impl Candidate {
    pub(super) fn differs(&self) -> bool {
        self.old.as_deref().unwrap_or_default() != self.new
    }

    fn is_unedited_template(&self) -> bool {
        self.old.is_none() && self.new == templates::of(self.kind)
    }

    fn write_copy(&self, contents: &[u8]) -> Result<(), CandidateError> {
        file::replace_file(&self.copy, contents, PRIVATE_MODE)
            .map_err(CandidateError::io("write", &self.copy))
    }

    /// Takes over what the editor has saved, without the annotations.
    fn read_copy(&mut self) -> Result<(), CandidateError> {
        let before = self.new.clone();
        // An unreadable copy counts as an edit.
        self.new.push(0);
        let edited = read_source_bytes(self.kind, &self.copy)?;

        self.new = annotations::remove(&edited, &before);
        if self.new == edited { Ok(()) } else { self.write_copy(&self.new) }
    }
}

/// The candidates of a run, with the rules first.
#[derive(Debug)]
pub(crate) struct Candidates {
    directory: PathBuf,
    pub(super) files: Vec<Candidate>,
    editor: Option<String>,
}

/// A file that the command line names.
struct Input {
    bytes: Vec<u8>,
    is_streamed: bool,
    provenance: Option<Provenance>,
    kept_source: Option<PathBuf>,
}

impl Input {
    fn of_editor(bytes: Vec<u8>) -> Self {
        Self { bytes, is_streamed: false, provenance: None, kept_source: None }
    }
}

impl Candidates {
    /// Copies the sources to a new private directory. For an edit, those are the installed files, or else the templates.
    pub(crate) fn copy(sources: &Sources) -> Result<Self, CandidateError> {
        if [&sources.rules, &sources.options]
            .iter()
            .all(|path| path.as_deref() == Some(STANDARD_INPUT.as_ref()))
        {
            return Err(CandidateError::InputUsedTwice);
        }
        let read =
            |kind, path: &Option<PathBuf>| path.as_deref().map(|path| read_source(kind, path)).transpose();
        let (mut rules, mut options) =
            (read(Kind::Rules, &sources.rules)?, read(Kind::Options, &sources.options)?);
        let mut rules_file = host::rules_file(options.as_ref().map(|input| input.bytes.as_slice()))?;
        let editor = sources.edit.map(|_| editor::select()).transpose()?;

        if rules_file.is_none() && host::lacks_both_files() {
            match sources.edit {
                Some(Selection::Both) => {
                    let template = |kind| Some(Input::of_editor(templates::of(kind).to_vec()));
                    (rules, options) = (template(Kind::Rules), template(Kind::Options));
                    rules_file = Some(DEFAULT_RULES_FILE.into());
                }
                Some(Selection::Rules) => return Err(CandidateError::NoFiles),
                Some(Selection::Options) | None => {}
            }
        }

        let mut candidates = Self { directory: create_directory()?, files: Vec::new(), editor };
        let added = candidates.add(Kind::Rules, rules_file, rules, sources.edit).and_then(|()| {
            candidates.add(Kind::Options, Some(options_file::PATH.into()), options, sources.edit)
        });
        match added {
            Ok(()) => Ok(candidates),
            Err(e) => {
                candidates.discard();
                Err(e)
            }
        }
    }

    fn add(
        &mut self,
        kind: Kind,
        target: Option<PathBuf>,
        input: Option<Input>,
        edit: Option<Selection>,
    ) -> Result<(), CandidateError> {
        if input.is_none() && !edit.is_some_and(|selection| selection.includes(kind)) {
            return Ok(());
        }

        let target = target.ok_or(CandidateError::NoRulesFile)?;
        let old = read_installed(&target)?;
        let Input { bytes: new, is_streamed, provenance, kept_source } =
            input.unwrap_or_else(|| Input::of_editor(old.clone().unwrap_or_default()));
        if provenance.is_some_and(|kept| !kept.replaces(old.as_deref())) && old.as_ref() != Some(&new) {
            return Err(CandidateError::Outdated { target, edit_command: edit_command_for(&[kind]) });
        }

        let is_edit = edit.is_some() || provenance.is_some_and(|kept| kept.is_edit);
        let copy = self.directory.join(kind.name());
        file::replace_file(&copy, &new, PRIVATE_MODE).map_err(CandidateError::io("write", &copy))?;
        Provenance::new(old.as_deref(), is_edit).write(&copy).map_err(CandidateError::io("write", &copy))?;
        if kind == Kind::Rules && is_edit {
            let marker = self.directory.join(EDIT_MARKER);
            file::replace_file(&marker, b"", PRIVATE_MODE).map_err(CandidateError::io("write", &marker))?;
        }

        self.files.push(Candidate { kind, target, old, new, copy, is_streamed, is_edit, kept_source });
        Ok(())
    }

    /// Lets the admin edit the copies. Even after an error, [`Self::differ`] tells whether there is an edit to keep.
    pub(crate) fn edit(&mut self) -> Result<(), CandidateError> {
        let Some(editor) = &self.editor else { return Ok(()) };
        for candidate in self.files.iter().filter(|file| file.kind == Kind::Rules) {
            if let Some(annotated) =
                annotations::add(&candidate.new, &unsaved_edits::missing_from(&candidate.new))
            {
                candidate.write_copy(&annotated)?;
            }
        }

        let result = editor::run(editor, &Vec::from_iter(self.files.iter().map(|file| file.copy.as_path())));
        for candidate in &mut self.files {
            candidate.read_copy()?;
        }
        result?;

        if let Some(empty) = self.files.iter().find(|file| file.differs() && file.new.trim_ascii().is_empty())
        {
            return Err(CandidateError::Empty(empty.kind.name()));
        }
        if self.files.iter().all(Candidate::is_unedited_template) {
            return Err(CandidateError::UneditedTemplates);
        }
        if let [rules, options] = &self.files[..] {
            if host::rules_file(Some(&options.new))?.ok_or(CandidateError::NoRulesFile)? != rules.target {
                return Err(CandidateError::MovedRulesFile);
            }
        }
        self.check_targets()
    }

    /// Fails if another program has changed one of the installed files since they were copied.
    pub(crate) fn check_targets(&self) -> Result<(), CandidateError> {
        for Candidate { target, old, .. } in &self.files {
            if read_installed(target)? != *old {
                return Err(CandidateError::Changed(target.clone()));
            }
        }
        Ok(())
    }

    /// Records that the installed files now come from these copies, so that a correction of a copy undoes nobody's work.
    pub(crate) fn record_installation(&self) {
        for Candidate { target, new, copy, is_edit, kept_source, .. } in &self.files {
            // An undo that has failed halfway has restored one of the files.
            if file::read(target).ok().as_ref() != Some(new) {
                continue;
            }

            for path in iter::once(copy).chain(kept_source) {
                // After a failure, the copy counts as outdated, which is safe.
                _ = Provenance::new(Some(new), *is_edit).write(path);
            }
        }
    }

    /// Returns true if a copy no longer has the contents that would be installed.
    pub(crate) fn have_changed(&self) -> bool {
        self.files.iter().any(|candidate| file::read(&candidate.copy).ok().as_ref() != Some(&candidate.new))
    }

    /// Returns true if a copy differs both from its installed file and from the template.
    pub(crate) fn differ(&self) -> bool {
        self.files.iter().any(|file| file.differs() && !file.is_unedited_template())
    }

    /// Returns true if there are rules to apply. Those that the editor has left unchanged do not count.
    pub(crate) fn has_rules(&self) -> bool {
        self.have_given_rules() || self.changed_rules().is_some()
    }

    /// Returns true if the rules come from a file or a pipe, and so replace the running table even if they are the loaded ones.
    pub(crate) fn have_given_rules(&self) -> bool {
        self.files.iter().any(|file| file.kind == Kind::Rules && !file.is_edit)
    }

    /// Returns the copy of the rules, if it differs from the installed file.
    pub(crate) fn changed_rules(&self) -> Option<&Path> {
        let rules = self.files.iter().find(|file| file.kind == Kind::Rules && file.differs())?;
        Some(&rules.copy)
    }

    /// Returns the installed files that an installation would replace.
    pub(crate) fn differing_targets(&self) -> Vec<PathBuf> {
        self.files.iter().filter(|file| file.differs()).map(|file| file.target.clone()).collect()
    }

    pub(crate) fn directory(&self) -> &Path {
        &self.directory
    }

    pub(crate) fn paths(&self) -> Vec<PathBuf> {
        self.files.iter().map(|candidate| candidate.copy.clone()).collect()
    }

    pub(crate) fn origin(&self) -> Origin {
        let has_streamed_rules = self.files.iter().any(|file| file.kind == Kind::Rules && file.is_streamed);
        if has_streamed_rules { Origin::Stream } else { Origin::Copy }
    }

    /// Returns true if the copies may be the only place that has the change.
    pub(crate) fn are_originals(&self) -> bool {
        self.editor.is_some() || self.files.iter().any(|file| file.is_streamed)
    }

    /// Iterates over the names of the streams that end within a line.
    pub(crate) fn unterminated(&self) -> impl Iterator<Item = &'static str> {
        let streams = self.files.iter().filter(|file| file.is_streamed && file.differs());
        streams.filter(|file| !file.new.ends_with(b"\n")).map(|file| file.kind.name())
    }

    /// Returns the command that tests and installs the copies.
    pub(crate) fn command(&self) -> String {
        command_for(self.files.iter().map(|candidate| (candidate.kind, candidate.copy.clone())))
    }

    /// Returns the command that opens new copies of the same files.
    pub(crate) fn edit_command(&self) -> String {
        edit_command_for(&Vec::from_iter(self.files.iter().map(|candidate| candidate.kind)))
    }

    /// Deletes the copies, with any backups that the editor has put beside them. A leftover is still private.
    pub(crate) fn discard(&self) {
        for name in file::list_dir(&self.directory).into_iter().flatten() {
            _ = file::remove(self.directory.join(name));
        }
        _ = file::remove_dir(&self.directory);
    }
}

/// Returns the command that tests and installs these files.
pub(super) fn command_for(files: impl IntoIterator<Item = (Kind, PathBuf)>) -> String {
    let options = files.into_iter().map(|(kind, path)| format!("--{} {}", kind.name(), shell::path(path)));
    iter::once("lvs-apply".to_owned()).chain(options).collect::<Vec<_>>().join(" ")
}

fn edit_command_for(kinds: &[Kind]) -> String {
    let selection = match kinds {
        [Kind::Rules] => "",
        [Kind::Options] => " options",
        _ => " both",
    };
    format!("lvs-apply --edit{selection}")
}

/// Creates a directory with mode 0700.
fn create_directory() -> Result<PathBuf, CandidateError> {
    let parent = if Path::new(PARENT_DIRECTORY).is_dir() { PARENT_DIRECTORY.into() } else { env::temp_dir() };
    let created = nix::unistd::mkdtemp(&parent.join("lvs-apply.XXXXXX"));
    created.map_err(|e| CandidateError::io("create a directory in", &parent)(e.into()))
}

fn read_source(kind: Kind, path: &Path) -> Result<Input, CandidateError> {
    let bytes = read_source_bytes(kind, path)?;
    if bytes.trim_ascii().is_empty() {
        return Err(CandidateError::Empty(kind.name()));
    }

    let is_streamed = path == Path::new(STANDARD_INPUT) || !path.is_file();
    let provenance = Provenance::read(path);
    Ok(Input { bytes, is_streamed, provenance, kept_source: provenance.map(|_| path.to_owned()) })
}

fn read_source_bytes(kind: Kind, path: &Path) -> Result<Vec<u8>, CandidateError> {
    if path == Path::new(STANDARD_INPUT) {
        let bytes = file::read_limited(io::stdin(), kind.max_bytes());
        return bytes.map_err(|e| CandidateError::Unreadable("standard input".into(), e));
    }
    file::read_input(path, kind.max_bytes()).map_err(|e| CandidateError::Unreadable(path.to_owned(), e))
}

/// Returns the contents of an installed file, or `None` if it does not exist.
pub(super) fn read_installed(path: &Path) -> Result<Option<Vec<u8>>, CandidateError> {
    match file::read(path) {
        Err(e) if e.kind() == ErrorKind::NotFound => Ok(None),
        result => result.map(Some).map_err(CandidateError::io("read", path)),
    }
}

pub(super) fn checksum(contents: Option<&[u8]>) -> Checksum {
    Checksum::of(&String::from_utf8_lossy(contents.unwrap_or_default()))
}

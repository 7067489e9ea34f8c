//! Why a candidate is not tested or not installed.

use std::io;
use std::path::{Path, PathBuf};
use std::process::ExitStatus;

use lvs_protocol::options_file::QueryError;

#[derive(Debug, thiserror::Error)]
pub(crate) enum CandidateError {
    #[error(
        "this host is configured by {}, which this option does not install\n\
         help: edit that file, and run 'lvs-apply'", .0.display()
    )]
    KeepalivedConf(PathBuf),
    #[error(
        "this host would start the keepalived command, which reads neither file\n\
         help: to use the separate units, first run 'systemctl enable lvs-director.target'"
    )]
    DropIn,
    #[error(
        "the options name no rules file\nhelp: give TCPCHECK_OPTIONS the option --rules with an absolute path, in a line without '#'"
    )]
    NoRulesFile,
    #[error("this host has no files yet\nhelp: to write both, run: lvs-apply --edit both")]
    NoFiles,
    #[error(
        "the templates are unchanged\n\
         help: to set up this director, repeat the command, and remove the '#' before the rules and the options"
    )]
    UneditedTemplates,
    #[error("the options now name another rules file\nhelp: install both copies with --rules and --options")]
    MovedRulesFile,
    #[error("only one of --rules and --options can read standard input")]
    InputUsedTwice,
    #[error("cannot read {}: {}", .0.display(), .1)]
    Unreadable(PathBuf, io::Error),
    #[error("the new {0} are empty\nhelp: if another command wrote them, see whether it has failed")]
    Empty(&'static str),
    #[error("cannot {action} {}: {source}", path.display())]
    Io { action: &'static str, path: PathBuf, source: io::Error },
    #[error("there is no terminal for an editor\nhelp: set EDITOR, or use --rules or --options")]
    NoEditor,
    #[error("the editor '{0}' has failed with {1}")]
    Editor(String, ExitStatus),
    #[error("{} has changed meanwhile", .0.display())]
    Changed(PathBuf),
    #[error(
        "{} has changed since this copy was made, so installing the copy would undo that\n\
         help: repeat your change on the new file: {edit_command}", target.display()
    )]
    Outdated { target: PathBuf, edit_command: String },
    #[error("{cause}\n{restore}")]
    NotRestored { cause: String, restore: Box<Self> },
    #[error(transparent)]
    Query(#[from] QueryError),
}

impl CandidateError {
    /// Returns a function that describes a failed `action` on a file.
    pub(super) fn io(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Self {
        let path = path.to_owned();
        move |source| Self::Io { action, path, source }
    }

    /// Returns true if the command line or an input is at fault.
    pub(crate) fn is_invalid_input(&self) -> bool {
        matches!(self, Self::InputUsedTwice | Self::Unreadable(..) | Self::Empty(_))
    }
}

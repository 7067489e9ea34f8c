//! Runs the admin's editor, and asks whether to run it again.

use std::env;
use std::io::{self, IsTerminal};
use std::os::fd::AsFd;
use std::path::Path;
use std::process::Command;

use lvs_core::sys::output::{Results, stdout};

use super::CandidateError;

/// The variables that name the editor, in the order in which visudo reads them.
const VARIABLES: [&str; 3] = ["SUDO_EDITOR", "VISUAL", "EDITOR"];
/// Debian's link to the editor that the admin has selected.
const SYSTEM_EDITOR: &str = "/usr/bin/editor";

/// Returns the editor as a shell command, which may have arguments.
pub(super) fn select() -> Result<String, CandidateError> {
    for name in VARIABLES {
        if let Some(editor) = env::var(name).ok().filter(|editor| !editor.trim().is_empty()) {
            return Ok(editor);
        }
    }

    if !io::stdin().is_terminal() {
        return Err(CandidateError::NoEditor);
    }
    Ok(if Path::new(SYSTEM_EDITOR).exists() { SYSTEM_EDITOR } else { "vi" }.to_owned())
}

/// Opens the files, and waits until the editor has exited.
pub(super) fn run(editor: &str, files: &[&Path]) -> Result<(), CandidateError> {
    let shell = Path::new("/bin/sh");
    let status =
        Command::new(shell).arg("-c").arg(format!("{editor} \"$@\"")).arg(editor).args(files).status();

    match status.map_err(CandidateError::io("run", shell))? {
        status if status.success() => Ok(()),
        status => Err(CandidateError::Editor(editor.to_owned(), status)),
    }
}

/// On a terminal, asks whether to correct the edit. Returns true if the admin wants to.
pub(crate) fn offers_another_edit() -> bool {
    if !io::stdin().is_terminal() || !stdout().as_fd().is_terminal() {
        return false;
    }

    Results::draw("Edit again? [Y/n] ");
    let mut answer = String::new();
    let has_answered = io::stdin().read_line(&mut answer).is_ok_and(|length| length > 0);
    has_answered && matches!(answer.trim().to_lowercase().as_str(), "" | "y" | "yes")
}

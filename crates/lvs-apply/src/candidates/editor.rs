//! Runs the admin's editor.

use std::env;
use std::io::{self, IsTerminal};
use std::path::Path;
use std::process::Command;

use lvs_core::sys::keyboard_signals::without_keyboard_signals;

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
    // The terminal sends the signals of the editor's keys to this process and to the shell too.
    let script = format!("trap : INT QUIT; {editor} \"$@\"");
    let status = without_keyboard_signals(|| {
        Command::new(shell).arg("-c").arg(script).arg(editor).args(files).status()
    });

    match status.map_err(CandidateError::io("run", shell))? {
        status if status.success() => Ok(()),
        status => Err(CandidateError::Editor(editor.to_owned(), status)),
    }
}

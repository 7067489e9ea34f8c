//! The rules by which every command exits.

use std::process::ExitCode;

use crate::sys::output::{Results, print_error};
use crate::sys::poll::redeliver_ctrl_c;

/// Returns the exit status of a command that has finished with `status`. Every `main` ends with this call.
///
/// A failure to write the [`Results`] is reported, and turns success into status 1. After a Ctrl-C, the process dies
/// of SIGINT instead of returning, because a shell continues its script after any exit status.
pub fn finish(tool: &str, mut status: ExitCode) -> ExitCode {
    if let Some(error) = Results::error() {
        print_error(tool, format_args!("standard output: {error}"));
        if status == ExitCode::SUCCESS {
            status = ExitCode::FAILURE;
        }
    }
    // If this fails, the status still shows whether the command completed.
    let _ = redeliver_ctrl_c();
    status
}

//! The rules by which every command exits.

use std::process::ExitCode;

use crate::sys::output::{Results, print_error};

/// Returns the exit status of a command that has finished with `status`. Every `main` ends with this call.
///
/// A failure to write the [`Results`] is reported, and turns success into status 1.
pub fn finish(tool: &str, mut status: ExitCode) -> ExitCode {
    if let Some(error) = Results::error() {
        print_error(tool, format_args!("standard output: {error}"));
        if status == ExitCode::SUCCESS {
            status = ExitCode::FAILURE;
        }
    }
    status
}

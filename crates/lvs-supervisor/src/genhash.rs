//! Passes `genhash` and `keepalived --genhash` on to tcpcheck, which has the HTTP client.

use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, ExitCode};

use lvs_core::sys::output::print_error;
use lvs_core::sys::process::sibling;

/// The program name that selects the command.
pub(super) const NAME: &str = "genhash";

/// Returns genhash's own arguments if this command line runs it.
pub(super) fn arguments(args: &[OsString]) -> Option<&[OsString]> {
    let is_long_option = |word: &str| word.starts_with("--g") && "--genhash".starts_with(word);
    match args {
        [_, option, rest @ ..] if option == "-T" || option.to_str().is_some_and(is_long_option) => Some(rest),
        [program, rest @ ..] if Path::new(program).ends_with(NAME) => Some(rest),
        _ => None,
    }
}

/// Replaces this process with genhash. Returns only if that fails.
pub(super) fn run(arguments: &[OsString]) -> ExitCode {
    let error = Command::new(sibling::program("tcpcheck")).arg0(NAME).args(arguments).exec();
    print_error(NAME, format_args!("cannot run tcpcheck: {error}"));
    ExitCode::FAILURE
}

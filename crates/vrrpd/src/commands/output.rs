//! Writes errors to standard error.

use std::fmt::Display;
use std::io::Write;

use lvs_core::sys::output::stderr;

/// Prints an error and its causes. Each line gets the program's name, unless it is indented.
pub(super) fn print_error(error: impl Display) {
    let (mut err, text) = (stderr(), format!("{error:#}"));
    let _ = text.lines().try_for_each(|line| {
        if line.starts_with(' ') { writeln!(err, "{line}") } else { writeln!(err, "vrrpd: {line}") }
    });
}

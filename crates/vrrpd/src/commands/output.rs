//! Writes errors to standard error.

use std::fmt::Display;
use std::io::Write;

use lvs_core::sys::output::stderr;

/// Prints an error and its causes. Each line gets the program's name, unless it is indented or a hint.
pub(super) fn print_error(error: impl Display) {
    let (mut err, text) = (stderr(), format!("{error:#}"));
    let _ = text.lines().try_for_each(|line| {
        let is_detail = line.starts_with(' ') || line.starts_with("help: ");
        if is_detail { writeln!(err, "{line}") } else { writeln!(err, "vrrpd: {line}") }
    });
}

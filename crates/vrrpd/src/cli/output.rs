//! Writes results to standard output and errors to standard error.

use std::fmt::Display;
use std::io::{self, Write};

use lvs_core::sys::output::{stderr, stdout};

/// Writes to standard output and flushes it. A closed pipe is returned as an error, so that loops can end.
pub(super) fn print(text: &str) -> io::Result<()> {
    let mut out = stdout();
    out.write_all(text.as_bytes())?;
    out.flush()
}

/// Prints an error and its causes. Each line gets the program's name, unless it is indented.
pub(super) fn print_error(error: impl Display) {
    let (mut err, text) = (stderr(), format!("{error:#}"));
    let _ = text.lines().try_for_each(|line| {
        if line.starts_with(' ') { writeln!(err, "{line}") } else { writeln!(err, "vrrpd: {line}") }
    });
}

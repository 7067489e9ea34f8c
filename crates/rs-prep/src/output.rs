//! Prints results to standard output and notices to standard error.

use std::fmt::Display;
use std::io::{self, Write};

use lvs_core::sys::output;
use lvs_protocol::findings::Finding;

/// The output streams of one invocation.
pub(crate) struct Output {
    out: output::Results,
    quiet: bool,
}

impl Output {
    /// Creates the output. `quiet` suppresses success messages.
    pub(crate) fn new(quiet: bool) -> Self {
        Self { out: output::Results::stream(), quiet }
    }

    /// Prints a line, even with `--quiet`.
    ///
    /// # Errors
    /// Fails only if `text` cannot be formatted. A write error is reported when the command exits.
    pub(crate) fn line(&mut self, text: impl Display) -> io::Result<()> {
        writeln!(self.out, "{text}")
    }

    /// Prints a success message, unless `--quiet` is set.
    ///
    /// # Errors
    /// As [`Output::line`].
    pub(crate) fn done(&mut self, text: impl Display) -> io::Result<()> {
        if self.quiet { Ok(()) } else { self.line(text) }
    }

    /// Prints each finding with its remedies.
    ///
    /// # Errors
    /// Fails if standard output cannot be written. A closed pipe is ignored.
    pub(crate) fn findings(&self, findings: &[Finding]) -> io::Result<()> {
        let mut text = String::new();
        for finding in findings {
            text += &format!("{} [{}] {}\n", finding.severity, finding.code, finding.sentence);
            for remedy in finding.commands.iter().chain(&finding.advice) {
                text += &format!("    fix: {remedy}\n");
            }
        }
        if output::Results::is_closed() { Ok(()) } else { output::print_findings(&text) }
    }

    /// Prints each note with its remedies, unless `--quiet` is set.
    ///
    /// # Errors
    /// As [`Output::findings`].
    pub(crate) fn notes(&self, notes: &[Finding]) -> io::Result<()> {
        if self.quiet { Ok(()) } else { self.findings(notes) }
    }

    /// Prints a notice to standard error, unless `--quiet` is set.
    pub(crate) fn remark(&self, text: impl Display) {
        if !self.quiet {
            print_notice(text);
        }
    }

    /// Prints a notice to standard error, even with `--quiet`.
    pub(crate) fn notice(&self, text: impl Display) {
        print_notice(text);
    }
}

/// Prints a message to standard error, prefixed with the program name. Write errors are ignored.
pub(crate) fn print_notice(text: impl Display) {
    output::print_error("rs-prep", text);
}

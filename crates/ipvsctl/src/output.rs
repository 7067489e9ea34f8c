//! Buffered standard output. A closed pipe, as with `| head`, is not an error.

use std::fmt;
use std::io::{self, Stdout, Write};

use lvs_core::sys::output::{Output, stdout};
use lvs_core::sys::terminal;
use lvs_core::text::wrap;

pub(crate) use lvs_core::sys::output::{Results, print_error};

use crate::error::Failure;

/// The amount of buffered text that triggers a write, so that a listing is never in memory as a whole.
const FLUSH_BYTES: usize = 64 * 1024;

/// A buffer for standard output that remembers the first write error.
pub(crate) struct OutputBuffer {
    text: String,
    to: Output<Stdout>,
    failed: Option<io::Error>,
}

impl OutputBuffer {
    pub(crate) fn new() -> Self {
        Self { text: String::with_capacity(FLUSH_BYTES + 256), to: stdout(), failed: None }
    }

    /// Returns the buffer to append to. Call [`Self::flush_if_full`] regularly.
    pub(crate) fn text(&mut self) -> &mut String {
        &mut self.text
    }

    /// Flushes the buffer if it is full.
    pub(crate) fn flush_if_full(&mut self) {
        if self.text.len() >= FLUSH_BYTES {
            self.flush();
        }
    }

    /// Writes the buffered text.
    pub(crate) fn flush(&mut self) {
        if self.failed.is_none() {
            let done = self.to.write_all(self.text.as_bytes()).and_then(|()| self.to.flush());
            self.failed = done.err();
        }
        self.text.clear();
    }

    /// Returns true if a write has failed, for example on a closed pipe or a full disk.
    pub(crate) fn has_failed(&self) -> bool {
        self.failed.is_some()
    }

    /// Flushes the buffer and returns the first write error, unless it was a broken pipe.
    pub(crate) fn finish(&mut self) -> io::Result<()> {
        self.flush();
        match self.failed.take() {
            Some(e) if e.kind() != io::ErrorKind::BrokenPipe => Err(e),
            _ => Ok(()),
        }
    }
}

impl fmt::Write for OutputBuffer {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        self.text.push_str(text);
        self.flush_if_full();
        Ok(())
    }
}

/// Converts an error of writing to standard output.
pub(crate) fn written(result: io::Result<()>) -> Result<(), Failure> {
    result.map_err(|e| Failure::File("standard output".to_owned(), e))
}

/// Wraps a line if standard output is a terminal, and appends a newline. Further rows begin with `indent` spaces.
pub(crate) fn fit_line(line: &str, indent: usize) -> String {
    match terminal::size(stdout()) {
        Some((columns, _)) => wrap(line, columns.into(), indent).join("\n") + "\n",
        None => format!("{line}\n"),
    }
}

/// Like [`fit_line`], but help has at most 80 columns, also in a pipe.
pub(crate) fn help_line(line: &str, indent: usize) -> String {
    let columns = terminal::size(stdout()).map_or(80, |(columns, _)| columns.min(80));
    wrap(line, columns.into(), indent).join("\n") + "\n"
}

/// Writes a value as one line of JSON.
pub(crate) fn json_line(out: &mut impl Write, value: &impl serde::Serialize) -> io::Result<()> {
    serde_json::to_writer(&mut *out, value)?;
    writeln!(out)
}

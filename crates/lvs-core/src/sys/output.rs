//! Standard output and standard error. All commands print through this module, so that text from files, the network or
//! scripts cannot send control sequences to the terminal.

use std::env;
use std::ffi::OsString;
use std::fmt::Display;
use std::io::{self, IsTerminal, Stderr, Stdout, Write};
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::OnceLock;

use super::terminal::Screen;
use crate::text::{coloured, plain_lines, printable};

/// A stream that escapes control characters; see [`printable`].
///
/// A program's own sequences for the terminal go through [`Screen::write`](super::terminal::Screen::write).
#[derive(Debug)]
pub struct Output<W>(W);

/// Returns standard output, with control characters escaped.
pub fn stdout() -> Output<Stdout> {
    Output(io::stdout())
}

/// Returns standard error, with control characters escaped.
pub fn stderr() -> Output<Stderr> {
    Output(io::stderr())
}

/// Writes `text` to standard output and flushes it. A closed pipe (`| head`) is not an error.
///
/// # Errors
/// The write fails, for example on a full disk.
pub fn print(text: &str) -> io::Result<()> {
    let mut out = stdout();
    match out.write_all(text.as_bytes()).and_then(|()| out.flush()) {
        Err(e) if e.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        done => done,
    }
}

/// Returns true if standard output is a terminal, unless `NO_COLOR` is set to a non-empty value or `TERM` is `dumb`.
pub fn use_color() -> bool {
    io::stdout().is_terminal() && allows_color(env::var_os("NO_COLOR"), env::var_os("TERM"))
}

fn allows_color(no_color: Option<OsString>, term: Option<OsString>) -> bool {
    no_color.is_none_or(|value| value.is_empty()) && term.is_none_or(|term| term != "dumb")
}

/// Like [`print()`], and colors findings if [`use_color`] returns true.
///
/// # Errors
/// See [`print()`].
pub fn print_findings(text: &str) -> io::Result<()> {
    if !use_color() {
        return print(text);
    }
    // Escape first, so that only the colour sequences reach the terminal.
    Screen::write(coloured(&printable(text)).as_bytes())
}

/// Writes a message to standard error, under the name of the tool.
pub fn print_error(tool: &str, text: impl Display) {
    let text = format!("{tool}: {}\n", plain_lines(text.to_string().trim_end()));
    let _ = stderr().write_all(text.as_bytes()); // There is nowhere to report a failure.
}

/// Prints clap's output: errors through [`print_error`], help and version to standard output.
pub fn usage(tool: &str, text: &str, is_error: bool) {
    if is_error {
        print_error(tool, text.strip_prefix("error: ").unwrap_or(text));
    } else {
        Results::print(text);
    }
}

/// The first error of writing [`Results`].
static WRITE_ERROR: OnceLock<io::Error> = OnceLock::new();

/// Standard output for the results of a command, with control characters escaped.
///
/// Writing never fails, so it can neither change a verdict nor stop a change halfway. After an error, the rest of the
/// output is discarded. The error is reported when the command exits, unless it is a closed pipe.
#[derive(Debug)]
pub struct Results;

impl Results {
    /// Returns the stream.
    pub fn stream() -> Self {
        Self
    }

    /// Writes `text` and flushes it.
    pub fn print(text: &str) {
        Self::attempt(|| stdout().write_all(text.as_bytes()));
        Self::attempt(|| stdout().flush());
    }

    /// Writes text with terminal sequences. It is not escaped, so it must not contain untrusted input.
    pub fn draw(text: &str) {
        Self::attempt(|| Screen::write(text.as_bytes()));
    }

    /// Returns true if further output is discarded, so that a loop that only prints can end.
    pub fn is_closed() -> bool {
        WRITE_ERROR.get().is_some()
    }

    /// Returns the first write error, unless the reader has only closed the pipe.
    pub fn error() -> Option<&'static io::Error> {
        WRITE_ERROR.get().filter(|error| error.kind() != io::ErrorKind::BrokenPipe)
    }

    pub(crate) fn attempt(write: impl FnOnce() -> io::Result<()>) {
        if Self::is_closed() {
            return;
        }
        if let Err(error) = write() {
            WRITE_ERROR.get_or_init(|| error);
        }
    }
}

impl Write for Results {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        Self::attempt(|| stdout().write_all(bytes));
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Self::attempt(|| stdout().flush());
        Ok(())
    }
}

impl<W: Write> Write for Output<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        // Fast path: printable ASCII needs no escaping and no copy.
        if bytes.iter().all(|b| matches!(b, b' '..=b'~' | b'\n' | b'\t')) {
            return self.0.write(bytes);
        }
        self.0.write_all(printable(&String::from_utf8_lossy(bytes)).as_bytes())?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

impl<W: AsFd> AsFd for Output<W> {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_color_and_dumb_terminals_disable_color() {
        for (no_color, term, expected) in [
            (None, Some("xterm"), true),
            (None, None, true),
            (Some(""), Some("xterm"), true),
            (Some("1"), Some("xterm"), false),
            (None, Some("dumb"), false),
        ] {
            let allowed = allows_color(no_color.map(Into::into), term.map(Into::into));
            assert_eq!(allowed, expected, "{no_color:?} {term:?}");
        }
    }

    #[test]
    fn escaping_keeps_json_valid() {
        let mut out = Output(Vec::new());
        let name = "größer\u{1b}[2J\u{9b}31m\u{7f}\u{202e}\u{2028}";
        serde_json::to_writer(&mut out, name).unwrap();
        write!(out, "\n\t{name}\n").unwrap();
        out.write_all(b"\x9b31m").unwrap();
        let text = String::from_utf8(out.0).unwrap();
        let (json, rest) = text.split_once('\n').unwrap();
        assert_eq!(serde_json::from_str::<String>(json).unwrap(), name);
        assert_eq!(rest, "\tgrößer\\u001b[2J\\u009b31m\\u007f\\u202e\\u2028\n\u{fffd}31m");
        assert!(!json.contains(char::is_control));
    }
}

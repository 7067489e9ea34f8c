//! The demo's output. Steps and results go to stdout. Details go to the log file, and to stdout with `--verbose`.

use std::collections::HashMap;
use std::fmt;
use std::fs::File;
use std::io::{self, Write};

use lab::{Daemon, Host, Output};
use lvs_core::sys::clock;
use lvs_core::time::Time;

/// The number of columns of the report, the headings and the explanations.
pub(crate) const WIDTH: usize = 80;
/// Puts commands and their output below the title of their step.
const INDENT: &str = "           ";

/// A text style on a terminal.
#[derive(Clone, Copy)]
pub(crate) enum Paint {
    Plain,
    Dim,
    Bold,
    Good,
    Bad,
    Tool,
}

/// How much is printed to stdout.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Verbosity {
    Silent,
    #[default]
    Steps,
    Details,
}

/// Writes the demo's output to stdout and to an optional log file.
pub(crate) struct Console {
    start: Time,
    colour: bool,
    verbosity: Verbosity,
    log: Option<File>,
    /// The number of lines already logged for each daemon.
    lines_logged: HashMap<String, usize>,
}

impl Console {
    pub(crate) fn new(colour: bool, verbosity: Verbosity, log: Option<File>) -> Self {
        Self { start: clock::now(), colour, verbosity, log, lines_logged: HashMap::new() }
    }

    /// Returns a console that discards all output.
    pub(crate) fn silent() -> Self {
        Self::new(false, Verbosity::Silent, None)
    }

    /// Applies a style to `text` if colour is enabled.
    pub(crate) fn paint(&self, paint: Paint, text: impl fmt::Display) -> String {
        let code = match paint {
            Paint::Plain => return text.to_string(),
            Paint::Dim => "2",
            Paint::Bold => "1",
            Paint::Good => "32",
            Paint::Bad => "1;31",
            Paint::Tool => "36",
        };
        if self.colour { format!("\x1b[{code}m{text}\x1b[0m") } else { text.to_string() }
    }

    /// Prints a line without a timestamp.
    pub(crate) fn line(&self, text: impl fmt::Display) {
        self.write(Verbosity::Steps, &text.to_string());
    }

    /// Prints `text` after `prefix`, wrapped with a hanging indent.
    pub(crate) fn paragraph(&self, paint: Paint, prefix: &str, text: &str) {
        self.wrapped(paint, prefix, text).iter().for_each(|line| self.line(line));
    }

    /// Returns the lines of [`Console::paragraph`].
    pub(crate) fn wrapped(&self, paint: Paint, prefix: &str, text: &str) -> Vec<String> {
        let indent = " ".repeat(prefix.len());
        let prefixes = std::iter::once(prefix).chain(std::iter::repeat(indent.as_str()));
        let lines = prefixes.zip(wrap(text, WIDTH - prefix.len()));
        lines.map(|(prefix, line)| format!("{prefix}{}", self.paint(paint, line))).collect()
    }

    /// Logs lines without a timestamp as details.
    pub(crate) fn details(&self, lines: &[String]) {
        lines.iter().for_each(|line| self.write(Verbosity::Details, line));
    }

    /// Prints a timestamped line.
    pub(crate) fn status(&self, paint: Paint, text: &str) {
        self.timestamped(Verbosity::Steps, clock::now(), &self.paint(paint, text));
    }

    /// Prints the line that announces a step of the simulation.
    pub(crate) fn step(&self, title: &str) {
        self.write(Verbosity::Details, "");
        self.status(Paint::Bold, title);
    }

    /// Prints a section heading.
    pub(crate) fn heading(&self, title: &str) {
        let rule = "─".repeat(WIDTH.saturating_sub(title.chars().count() + 4));
        let title = self.paint(Paint::Bold, format_args!("── {title}"));
        self.line(format_args!("\n{title} {}", self.paint(Paint::Dim, rule)));
    }

    /// Logs a timestamped detail.
    pub(crate) fn detail(&self, paint: Paint, text: &str) {
        self.timestamped(Verbosity::Details, clock::now(), &self.paint(paint, text));
    }

    /// Prints a command as if it had been typed on `host`.
    pub(crate) fn prompt(&self, level: Verbosity, host: &Host, line: &str) {
        let line = line.replace('\n', &format!("\n{INDENT}"));
        self.write(
            level,
            &self.paint(Paint::Tool, format_args!("{INDENT}{}# {}", host.name(), line.trim_end())),
        );
    }

    /// Runs a command, and prints it and its output.
    pub(crate) fn command(&self, level: Verbosity, host: &Host, line: &str) -> Output {
        let output = host.run(line);
        self.prompt(level, host, line);
        for text in output.stdout.lines().chain(output.stderr.lines()) {
            self.output(level, text);
        }
        output
    }

    /// Prints a line of a command's output.
    pub(crate) fn output(&self, level: Verbosity, text: &str) {
        self.write(level, &format!("{INDENT}{text}"));
    }

    /// Logs a daemon's output since the previous call as details, with the original timestamps.
    pub(crate) fn daemon_log(&mut self, host: &str, tool: &str, daemon: &Daemon) {
        let count = self.lines_logged.entry(format!("{host} {tool} {}", daemon.pid())).or_default();
        let new = daemon.lines_after(*count);
        *count += new.len();
        for line in new {
            let source = self.paint(Paint::Tool, format_args!("{host} {tool:<10}"));
            self.timestamped(Verbosity::Details, line.at, &format!("{source} {}", line.text));
        }
    }

    fn timestamped(&self, level: Verbosity, time: Time, text: &str) {
        let seconds = format!("{:7.2}", time.since(self.start).as_secs_f64());
        self.write(level, &format!("{}  {text}", self.paint(Paint::Dim, seconds)));
    }

    /// Write errors are ignored, so that the simulation finishes and the exit status gives its result.
    fn write(&self, level: Verbosity, text: &str) {
        if level <= self.verbosity {
            let _ = writeln!(io::stdout().lock(), "{text}");
        }
        if let Some(mut log) = self.log.as_ref() {
            let _ = log.write_all((without_colour(text) + "\n").as_bytes());
        }
    }
}

fn without_colour(text: &str) -> String {
    let mut parts = text.split("\x1b[");
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |plain, part| plain + part.split_once('m').map_or(part, |(_, rest)| rest))
}

/// Splits `text` at whitespace into lines of at most `width` bytes. A longer word gets its own line.
fn wrap(text: &str, width: usize) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for word in text.split_whitespace() {
        match lines.last_mut() {
            Some(line) if line.len() + 1 + word.len() <= width => line.extend([" ", word]),
            _ => lines.push(word.to_owned()),
        }
    }
    lines
}

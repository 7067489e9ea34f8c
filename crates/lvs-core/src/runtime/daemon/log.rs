//! A logger that never blocks the daemon.
//!
//! A line is formatted by the caller and handed to a queue of fixed length; one thread writes the queue to standard
//! error. When the reader of standard error stalls (a full pipe, a slow console, a stuck journal) the queue fills
//! and further lines are dropped and counted. The count is logged when the reader resumes. `O_NONBLOCK` is not an
//! option, because it would also affect the shell or terminal that shares the open file.
//!
//! Lines are `TIME tool: message`, or `<N>message` when standard error is the journal, which adds time and name.

use std::fmt;
use std::io::{self, Write};
use std::os::fd::AsFd;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, UNIX_EPOCH};

use log::{Level, LevelFilter, Log, Metadata, Record};
use nix::sys::time::TimeSpec;
use nix::time::{ClockId, clock_gettime};

use crate::compatibility::Compatibility;
use crate::runtime::daemon::line_queue::LineQueue;
use crate::text::printable;

/// At 100 bytes per line, this bounds the queue to about 100 KiB.
const MAX_QUEUED_LINES: u64 = 1024;
/// Longer lines are truncated, so that network input cannot control memory use.
const MAX_LINE_BYTES: usize = 2048;

/// The log target of the lines in keepalived's format.
const KEEPALIVED: &str = "keepalived-format";

/// The format of a line's prefix.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Style {
    /// `2026-11-22T18:22:13.123Z tool: `.
    Plain,
    /// `<6>`, the priority as systemd's journal reads it from a service's standard error.
    Journal,
}

struct Logger {
    tool: &'static str,
    level: LevelFilter,
    style: Style,
    compatibility: Compatibility,
    queue: LineQueue,
    /// Lines dropped since the last report.
    dropped: Arc<AtomicU64>,
}

/// Sends the program's log (`log::info!` and the others, up to `level`) to standard error under the name `tool`.
///
/// Call it once, before other threads start.
///
/// # Errors
/// When the writing thread cannot be started, or a logger is installed already.
pub fn init(compatibility: Compatibility, tool: &'static str, level: LevelFilter) -> io::Result<()> {
    let logger = Logger { compatibility, ..Logger::start(tool, level, style_of_stderr(), io::stderr())? };
    log::set_boxed_logger(Box::new(logger)).map_err(io::Error::other)?;
    log::set_max_level(level);
    Ok(())
}

/// Logs a line in keepalived's wording and under the name of its child process, if this daemon runs under the `keepalived`
/// command. Alerts and scripts search for these lines.
pub fn keepalived_line(text: fmt::Arguments<'_>) {
    log::info!(target: KEEPALIVED, "{text}");
}

impl Logger {
    /// Creates a logger that writes to `out` from its own thread. The thread exits when the logger is dropped.
    ///
    /// # Errors
    /// When the thread cannot be started.
    fn start(
        tool: &'static str,
        level: LevelFilter,
        style: Style,
        out: impl Write + Send + 'static,
    ) -> io::Result<Self> {
        let dropped = Arc::new(AtomicU64::new(0));
        let lost = Arc::clone(&dropped);
        let queue = LineQueue::start("log", MAX_QUEUED_LINES, true, out, move |out| {
            report_dropped_lines(out, &lost, style, tool);
        })?;
        Ok(Self { tool, level, style, compatibility: Compatibility::Native, queue, dropped })
    }
}

impl Log for Logger {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.level() <= self.level
            && (metadata.target() != KEEPALIVED || self.compatibility.logs_keepalived_lines())
    }

    fn log(&self, record: &Record<'_>) {
        if !self.enabled(record.metadata()) {
            return;
        }
        let mut line = if record.target() == KEEPALIVED {
            let child = if self.tool == "vrrpd" { "vrrp" } else { "healthcheckers" };
            prefix(self.style, &format!("Keepalived_{child}[{}]", std::process::id()), record.level())
        } else {
            prefix(self.style, self.tool, record.level())
        };
        let start = line.len();
        line.push_str(&record.args().to_string());
        sanitize(&mut line, start);
        if self.queue.send(line).is_err() {
            self.dropped.fetch_add(1, Ordering::Relaxed);
        }
    }

    fn flush(&self) {
        self.queue.flush();
    }
}

/// Truncates and escapes a message, so that control characters from a file or the network cannot forge a second line.
fn sanitize(line: &mut String, start: usize) {
    if line.len() > MAX_LINE_BYTES {
        let end = (0..=MAX_LINE_BYTES).rev().find(|&i| line.is_char_boundary(i)).unwrap_or(0);
        line.truncate(end);
        line.push_str("...");
    }
    let clean = printable(&line[start..]).replace('\n', " ");
    line.replace_range(start.., &clean);
    line.push('\n');
}

fn report_dropped_lines(out: &mut impl Write, lost: &AtomicU64, style: Style, tool: &str) {
    let lost = lost.swap(0, Ordering::Relaxed);
    if lost > 0 {
        let prefix = prefix(style, tool, Level::Warn);
        drop(writeln!(out, "{prefix}{lost} log lines lost: the reader of the log was too slow"));
    }
}

fn prefix(style: Style, tool: &str, level: Level) -> String {
    match style {
        Style::Journal => format!("<{}>", syslog_priority(level)),
        Style::Plain => format!("{} {tool}: {}", wall_clock(), mark(level)),
    }
}

/// syslog(3): 3 error, 4 warning, 6 informational, 7 debug. Notice (5) has no level in the `log` facade.
fn syslog_priority(level: Level) -> u8 {
    match level {
        Level::Error => 3,
        Level::Warn => 4,
        Level::Info => 6,
        Level::Debug | Level::Trace => 7,
    }
}

fn mark(level: Level) -> &'static str {
    match level {
        Level::Error => "error: ",
        Level::Warn => "warning: ",
        Level::Info | Level::Debug | Level::Trace => "",
    }
}

/// Returns the current UTC time in RFC 3339 format, with milliseconds.
pub fn wall_clock() -> String {
    let now = clock_gettime(ClockId::CLOCK_REALTIME).unwrap_or(TimeSpec::new(0, 0));
    utc(now.into())
}

/// Formats a Unix time as `2026-11-22T18:22:13.123Z`. Linux keeps its clock within the years that this format allows.
fn utc(time: Duration) -> String {
    humantime::format_rfc3339_millis(UNIX_EPOCH + time).to_string()
}

/// Selects the journal format if standard error is connected to systemd's journal. `JOURNAL_STREAM` is inherited even
/// if standard error is redirected, so the device and inode in it are compared with those of standard error.
fn style_of_stderr() -> Style {
    let named = std::env::var("JOURNAL_STREAM").ok();
    let actual =
        nix::sys::stat::fstat(io::stderr().as_fd()).ok().map(|s| format!("{}:{}", s.st_dev, s.st_ino));
    if named.is_some() && named == actual { Style::Journal } else { Style::Plain }
}

#[cfg(test)]
mod tests;

//! `--events`: prints events on standard output as text, JSON or rule lines. A slow reader never blocks the daemon.

use std::collections::BTreeSet;
use std::io::{self, Write};

use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::table::{ServiceKey, Table};
use lvs_core::ipvs::{Ipvs, IpvsError};
use lvs_core::runtime::daemon::line_queue::{LineQueue, SendError};
use lvs_core::runtime::daemon::log;
use lvs_core::sys::output::stdout;
use serde::Serialize;

use crate::checks::outcome::Reason;
use crate::config::server_order::ServerOrder;
use crate::kernel::reconcile::{Order, Reconciler};
use crate::monitor::event::{Event, EventKind, seconds};
use crate::plan::table::WantedTable;

/// The output format of `--events`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Events {
    /// One line of text per event
    Text,
    /// One line of JSON per event
    Json,
    /// Rule lines for ipvsctl -R or ipvsadm -R, the whole table first
    Rules,
}

/// The `--events` output in one of its formats.
pub(crate) enum EventOutput {
    /// One line of text per event.
    Text(StdoutWriter),
    /// One line of JSON per event.
    Json(StdoutWriter),
    /// Changes of the table as rule lines.
    Rules {
        /// Tracks the table that the reader has received.
        reconciler: Reconciler<StdoutWriter>,
        writer: StdoutWriter,
        /// True if the reader has missed lines, so the next update must cover the whole table.
        incomplete: bool,
    },
}

impl EventOutput {
    /// Opens the output for `--events`. Without that flag, only a daemon that does not manage the table prints its
    /// events, as text.
    pub(crate) fn open(format: Option<Events>, manages_table: bool) -> io::Result<Option<Self>> {
        let Some(format) = format.or((!manages_table).then_some(Events::Text)) else { return Ok(None) };
        let writer = StdoutWriter::start(stdout())?;
        Ok(Some(match format {
            Events::Text => Self::Text(writer),
            Events::Json => Self::Json(writer),
            Events::Rules => Self::Rules {
                reconciler: Reconciler::new(writer.clone(), Table::default()),
                writer,
                incomplete: true,
            },
        }))
    }

    pub(crate) fn writer(&self) -> &StdoutWriter {
        match self {
            Self::Text(writer) | Self::Json(writer) | Self::Rules { writer, .. } => writer,
        }
    }

    /// Prints an event in the text and JSON formats. Fails if the reader is too slow or has closed the pipe.
    pub(crate) fn print(&self, event: &Event) -> Result<(), SendError> {
        match self {
            Self::Text(lines) => lines.send(format!("{} {event}", log::wall_clock())),
            Self::Json(lines) => lines.send(event.json(&log::wall_clock())),
            Self::Rules { .. } => Ok(()),
        }
    }

    /// Prints table changes in the rules format. `whole` supplies the full table for a reader that missed lines.
    pub(crate) fn print_table(
        &mut self,
        part: Table,
        gone: BTreeSet<ServiceKey>,
        whole: impl FnOnce() -> Table,
    ) {
        if let Self::Rules { reconciler, incomplete, .. } = self {
            let services = if *incomplete { whole() } else { part };
            let wanted = WantedTable { services, gone, ..WantedTable::default() };
            *incomplete = !reconciler.apply(wanted, Order::Appended(&ServerOrder::default())).is_empty();
        }
    }
}

/// The maximum number of lines buffered for a slow reader, enough for a table of 10,000 servers.
const MAX_QUEUED_LINES: u64 = 16_384;

/// Writes to standard output from a background thread.
#[derive(Clone)]
pub(crate) struct StdoutWriter(LineQueue);

impl StdoutWriter {
    /// Starts the thread that writes to `out`.
    pub(crate) fn start(out: impl Write + Send + 'static) -> io::Result<Self> {
        LineQueue::start("events", MAX_QUEUED_LINES, false, out, |_| {}).map(Self)
    }

    /// Queues a line and appends the newline. Fails if the reader is too slow or has closed the pipe.
    pub(crate) fn send(&self, mut line: String) -> Result<(), SendError> {
        line.push('\n');
        self.0.send(line)
    }

    /// Returns true if the reader has closed the pipe.
    pub(crate) fn is_closed(&self) -> bool {
        self.0.is_closed()
    }

    /// Waits briefly for all queued lines to be written.
    pub(crate) fn flush(&self) {
        self.0.flush();
    }
}

/// Prints operations as rule lines, for a reader such as `ipvsadm -R` that starts with an empty table.
///
/// A dropped line counts as a failed operation, so that the [`Reconciler`] sends it again.
impl Ipvs for StdoutWriter {
    /// Returns an empty table, because the reader cannot be queried. The [`Reconciler`] tracks what was sent.
    fn read(&mut self) -> Result<Table, IpvsError> {
        Ok(Table::default())
    }

    fn apply(&mut self, ops: &[Op]) -> Vec<Result<(), IpvsError>> {
        let lost = |_| IpvsError { errno: 0, text: "the reader of the rule lines is too slow".to_owned() };
        let mut incomplete = false;
        let mut one = |op: &Op| {
            // Once a line is dropped, the following ones would not apply to the reader's table.
            let sent = if incomplete { Err(SendError::Full) } else { self.send(op.to_string()) };
            incomplete |= sent.is_err();
            sent.map_err(lost)
        };
        ops.iter().map(&mut one).collect()
    }
}

/// An event as a line of JSON.
#[derive(Serialize)]
struct JsonLine<'a> {
    time: &'a str,
    event: &'static str,
    service: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    server: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    detail: Option<String>,
}

impl Event {
    /// Returns the stable name of the event for JSON output.
    fn code(&self) -> &'static str {
        match self.kind {
            EventKind::Up(..) | EventKind::Found(..) => "up",
            EventKind::Down(..) => "down",
            EventKind::Held(..) => "held",
            EventKind::QuorumGained => "quorum-gained",
            EventKind::QuorumLost(_) => "quorum-lost",
            EventKind::Braked(_) | EventKind::FailedOpen(_) => "braked",
            EventKind::Released => "released",
            EventKind::Drained(..) => "drained",
            EventKind::Removed(..) => "removed",
            EventKind::Resumed(..) => "resumed",
            EventKind::Suspected(..) => "suspected",
            EventKind::Cleared(..) => "cleared",
            EventKind::Left(..) => "left",
            EventKind::QuorumLeft => "quorum-left",
        }
    }

    /// Formats the event as JSON without a newline. `time` is the wall-clock timestamp.
    fn json(&self, time: &str) -> String {
        let (server, reason) = match &self.kind {
            EventKind::Up(_, e)
            | EventKind::Found(_, e)
            | EventKind::Held(_, e, _)
            | EventKind::Drained(_, e)
            | EventKind::Removed(_, e)
            | EventKind::Resumed(_, e)
            | EventKind::Cleared(_, e)
            | EventKind::Left(_, e) => (Some(e), None),
            EventKind::Down(_, e, why) | EventKind::Suspected(_, e, why, _) => (Some(e), Some(why)),
            _ => (None, None),
        };
        let line = JsonLine {
            time,
            event: self.code(),
            service: &self.service,
            server: server.map(ToString::to_string),
            reason: reason.map(Reason::code),
            detail: match &self.kind {
                EventKind::Held(_, _, rest) => Some(format!("held down for {} more", seconds(*rest))),
                _ => reason.map(ToString::to_string),
            },
        };
        // Serializing a struct of strings cannot fail.
        serde_json::to_string(&line).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::{Receiver, Sender, channel};

    use super::*;

    /// An output that blocks until the test releases it.
    struct Stuck(Receiver<()>, Sender<Vec<u8>>);

    impl Write for Stuck {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            let _ = self.0.recv();
            let _ = self.1.send(bytes.to_vec());
            Ok(bytes.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn rule_lines_fail_while_reader_is_blocked() {
        let ((go, stop), (out, seen)) = (channel(), channel());
        let mut lines = StdoutWriter::start(Stuck(stop, out)).unwrap();
        (0..MAX_QUEUED_LINES).for_each(|i| lines.send(i.to_string()).unwrap());
        assert_eq!(lines.send("x".to_owned()), Err(SendError::Full));
        assert!(lines.apply(&[Op::Flush])[0].is_err());
        drop(go);
        let all: String = (0..MAX_QUEUED_LINES).map(|i| format!("{i}\n")).collect();
        let mut text = Vec::new();
        while text.len() < all.len() {
            text.extend(seen.recv().unwrap());
        }
        assert_eq!(String::from_utf8(text), Ok(all));
        lines.flush();
        assert_eq!(lines.apply(&[Op::Flush]), [Ok(())]);
    }
}

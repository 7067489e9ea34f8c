//! `--events`: prints events on standard output. A slow reader never blocks the daemon.

use std::collections::BTreeSet;
use std::io::{self, Write};

use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::table::{ServiceKey, Table};
use lvs_core::ipvs::{Ipvs, IpvsError};
use lvs_core::runtime::daemon::line_queue::{LineQueue, SendError};
use lvs_core::runtime::daemon::log;

use crate::monitor::event::Event;
use crate::table::reconcile::Reconciler;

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
        gone: &BTreeSet<ServiceKey>,
        whole: impl FnOnce() -> Table,
    ) {
        if let Self::Rules { reconciler, incomplete, .. } = self {
            let (_, refused) = reconciler.apply(if *incomplete { whole() } else { part }, gone);
            *incomplete = !refused.is_empty();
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

//! `--events`: events on standard output. A slow reader never holds up the watch.

use std::collections::BTreeSet;
use std::io::{self, Write};

use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::table::{ServiceKey, Table};
use lvs_core::ipvs::{Ipvs, IpvsError};
use lvs_core::sys::daemon::log;
use lvs_core::sys::daemon::outbox::{Outbox, Refused};

use crate::monitor::event::Event;
use crate::table::reconcile::Reconciler;

/// Where and how events are printed.
pub(crate) enum EventOutput {
    /// A sentence each.
    Text(StdoutWriter),
    /// A line of JSON each.
    Json(StdoutWriter),
    /// Changes of the table as rule lines.
    Rules {
        /// Knows the table of the reader.
        reconciler: Reconciler<StdoutWriter>,
        /// Standard output.
        writer: StdoutWriter,
        /// The reader lacks some lines, and gets the whole table next.
        incomplete: bool,
    },
}

impl EventOutput {
    /// Standard output.
    pub(crate) fn writer(&self) -> &StdoutWriter {
        match self {
            Self::Text(writer) | Self::Json(writer) | Self::Rules { writer, .. } => writer,
        }
    }

    /// Prints an event, unless rule lines are wanted.
    ///
    /// # Errors
    /// The reader is too slow or gone.
    pub(crate) fn print(&self, event: &Event) -> Result<(), Refused> {
        match self {
            Self::Text(lines) => lines.send(format!("{} {event}", log::wall_clock())),
            Self::Json(lines) => lines.send(event.json(&log::wall_clock())),
            Self::Rules { .. } => Ok(()),
        }
    }

    /// Prints the changes of the table, if rule lines are wanted. `whole` gives the whole table for a reader that missed lines.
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

/// The most lines that wait for a slow reader: enough for a table of 10,000 servers.
const QUEUE: u64 = 16_384;

/// Standard output, written by a thread of its own.
#[derive(Clone)]
pub(crate) struct StdoutWriter(Outbox);

impl StdoutWriter {
    /// Starts the thread that writes to `out`.
    ///
    /// # Errors
    /// The thread cannot be started.
    pub(crate) fn start(out: impl Write + Send + 'static) -> io::Result<Self> {
        Outbox::start("events", QUEUE, false, out, |_| {}).map(Self)
    }

    /// Prints a line, which comes without its end.
    ///
    /// # Errors
    /// The reader is too slow or gone.
    pub(crate) fn send(&self, mut line: String) -> Result<(), Refused> {
        line.push('\n');
        self.0.send(line)
    }

    /// Whether the reader is gone.
    pub(crate) fn is_closed(&self) -> bool {
        self.0.is_closed()
    }

    /// Waits a moment until all is written.
    pub(crate) fn flush(&self) {
        self.0.flush();
    }
}

/// Prints operations as rule lines, for a reader such as `ipvsadm -R` that starts with an empty table.
///
/// A line that the reader is too slow for counts as refused, so that the [`Reconciler`] sends it again.
impl Ipvs for StdoutWriter {
    /// Nobody can ask the reader: the [`Reconciler`] knows what was sent.
    fn read(&mut self) -> Result<Table, IpvsError> {
        Ok(Table::default())
    }

    fn apply(&mut self, ops: &[Op]) -> Vec<Result<(), IpvsError>> {
        let lost = |_| IpvsError { errno: 0, text: "the reader of the rule lines is too slow".to_owned() };
        let mut incomplete = false;
        let mut one = |op: &Op| {
            // After one is lost the others would not fit the reader's table.
            let sent = if incomplete { Err(Refused::Full) } else { self.send(op.to_string()) };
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

    /// A reader that takes nothing until it is let go.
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
    fn rule_lines_for_a_stuck_reader_count_as_refused_until_it_moves() {
        let ((go, stop), (out, seen)) = (channel(), channel());
        let mut lines = StdoutWriter::start(Stuck(stop, out)).unwrap();
        (0..QUEUE).for_each(|i| lines.send(i.to_string()).unwrap());
        assert_eq!(lines.send("x".to_owned()), Err(Refused::Full));
        assert!(lines.apply(&[Op::Flush])[0].is_err());
        drop(go);
        let all: String = (0..QUEUE).map(|i| format!("{i}\n")).collect();
        let mut text = Vec::new();
        while text.len() < all.len() {
            text.extend(seen.recv().unwrap());
        }
        assert_eq!(String::from_utf8(text), Ok(all));
        lines.flush();
        assert_eq!(lines.apply(&[Op::Flush]), [Ok(())]);
    }
}

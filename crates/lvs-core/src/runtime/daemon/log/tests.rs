use std::sync::Mutex;
use std::sync::mpsc::{Sender, channel};
use std::time::Duration;

use super::*;

/// Collects the output. Each write signals `entered` and then blocks while `gate` is locked.
#[derive(Clone, Default)]
struct Sink {
    entered: Option<Sender<()>>,
    gate: Arc<Mutex<()>>,
    text: Arc<Mutex<Vec<u8>>>,
}

impl Sink {
    fn text(&self) -> String {
        String::from_utf8(self.text.lock().unwrap().clone()).unwrap()
    }
}

impl Write for Sink {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        // The test stops receiving after the first write.
        let _ = self.entered.as_ref().map(|c| c.send(()));
        let _open = self.gate.lock().unwrap();
        self.text.lock().unwrap().extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn emit(logger: &Logger, level: Level, text: &str) {
    logger.log(&Record::builder().level(level).args(format_args!("{text}")).build());
}

#[test]
fn prefix_depends_on_style() {
    for (style, want) in [(Style::Journal, "<3>it broke\n"), (Style::Plain, "Z vrrpd: error: it broke\n")] {
        let sink = Sink::default();
        let logger = Logger::start("vrrpd", LevelFilter::Info, style, sink.clone()).unwrap();
        emit(&logger, Level::Error, "it broke");
        emit(&logger, Level::Debug, "below the log level");
        logger.flush();
        assert!(sink.text().ends_with(want), "{}", sink.text());
        assert_eq!(sink.text().lines().count(), 1);
    }
}

#[test]
fn stalled_reader_drops_and_counts_lines() {
    let (entered, written) = channel();
    let sink = Sink { entered: Some(entered), ..Sink::default() };
    let logger = Logger::start("vrrpd", LevelFilter::Info, Style::Journal, sink.clone()).unwrap();
    let closed = sink.gate.lock().unwrap();
    // Block the writer thread on the first line before flooding the queue.
    emit(&logger, Level::Info, "line");
    written.recv_timeout(Duration::from_secs(20)).unwrap();
    let total = MAX_QUEUED_LINES + 500;
    let (done_tx, done_rx) = channel();
    std::thread::scope(|scope| {
        scope.spawn(|| {
            for i in 0..total {
                emit(&logger, Level::Info, &format!("line {i}"));
            }
            done_tx.send(()).unwrap();
        });
        // Logging must finish while the writer thread is still blocked.
        done_rx.recv_timeout(Duration::from_secs(20)).unwrap();
    });
    let lost = logger.dropped.load(Ordering::Relaxed);
    assert_eq!(lost, 501, "the line being written occupies a slot too");
    drop(closed);
    logger.flush();
    let text = sink.text();
    assert!(text.contains(&format!("{lost} log lines lost")), "{text}");
    assert_eq!(text.lines().filter(|l| l.contains(">line")).count() as u64 + lost, 1 + total);
}

#[test]
fn a_message_cannot_forge_a_second_line() {
    let sink = Sink::default();
    let logger = Logger::start("vrrpd", LevelFilter::Info, Style::Journal, sink.clone()).unwrap();
    emit(&logger, Level::Info, "name \"a\n<3>b\u{1b}[2J\"");
    emit(&logger, Level::Info, &"ä".repeat(4000));
    logger.flush();
    let text = sink.text();
    assert_eq!(text.lines().count(), 2, "{text}");
    assert!(text.starts_with("<6>name \"a <3>b\\u001b[2J\"\n"), "{text}");
    assert!(text.len() < 2 * MAX_LINE_BYTES);
}

#[test]
fn dates_agree_with_the_calendar() {
    for (seconds, text) in [
        (0, "1970-01-01T00:00:00.007Z"),
        (951_782_400, "2000-02-29T00:00:00.007Z"),
        (1_795_371_733, "2026-11-22T18:22:13.007Z"),
        (4107542399, "2100-02-28T23:59:59.007Z"),
        (4107542400, "2100-03-01T00:00:00.007Z"),
        (1_735_689_599, "2024-12-31T23:59:59.007Z"),
    ] {
        assert_eq!(utc(Duration::new(seconds, 7_000_000)), text);
    }
}

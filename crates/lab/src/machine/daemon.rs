//! Background processes on a host, with their captured output.

use std::io::{BufRead, BufReader, Read};
use std::process::Child;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;
use std::time::Duration;

use lvs_core::sys::clock;
use lvs_core::time::Time;
pub use nix::sys::signal::Signal;
use nix::sys::signal::kill;
use nix::sys::wait::{Id, WaitPidFlag, waitid};
use nix::unistd::Pid;

use crate::machine::command::status;
use crate::machine::wait::{Deadline, SECONDS, fail, pause, wait};

/// A timestamped line of a daemon's stdout or stderr.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Line {
    /// The time at which the line was read, on the monotonic clock that all hosts share.
    pub at: Time,
    /// The line without its terminator.
    pub text: String,
}

/// How long to wait for the remaining output after a daemon exits. Its children may keep the pipes open forever.
const OUTPUT_DRAIN_TIMEOUT: Duration = SECONDS;
/// How much of each daemon's output a failed test shows.
const LINES_ON_FAILURE: usize = 15;

#[derive(Default)]
struct Log {
    lines: Mutex<Vec<Line>>,
    grown: Condvar,
}

/// A background process on a host. Dropping this value kills the process.
pub struct Daemon {
    name: String,
    child: Mutex<Child>,
    log: Arc<Log>,
    readers: Vec<JoinHandle<()>>,
}

impl Daemon {
    pub(crate) fn new(name: String, mut child: Child) -> Self {
        let log = Arc::new(Log::default());
        let readers = [follow(child.stdout.take(), &log), follow(child.stderr.take(), &log)];
        Self { name, child: Mutex::new(child), log, readers: readers.into_iter().flatten().collect() }
    }

    /// Returns everything that the process has written to stdout and stderr so far.
    pub fn log(&self) -> String {
        self.lines().iter().map(|l| l.text.clone() + "\n").collect()
    }

    /// Returns all output lines so far, with their timestamps.
    pub fn lines(&self) -> Vec<Line> {
        lock(&self.log.lines).clone()
    }

    /// Returns the output lines after the first `known` ones.
    pub fn lines_after(&self, known: usize) -> Vec<Line> {
        lock(&self.log.lines).get(known..).unwrap_or_default().to_vec()
    }

    /// Returns the first output line that contains `part`, waiting for it if necessary. On timeout, panics with the log.
    #[track_caller]
    pub fn wait_for_line(&self, part: &str, deadline: Duration) -> Line {
        self.wait_for_line_after(Time::ZERO, part, deadline)
    }

    /// Like [`Daemon::wait_for_line`], for lines written after `start`.
    #[track_caller]
    pub fn wait_for_line_after(&self, start: Time, part: &str, deadline: Duration) -> Line {
        let mut end = Deadline::new(deadline);
        let mut lines = lock(&self.log.lines);
        loop {
            if let Some(line) = lines.iter().find(|l| l.at >= start && l.text.contains(part)) {
                return line.clone();
            }
            let left = end.time();
            if left.is_zero() {
                let text: Vec<_> = lines.iter().map(|l| l.text.as_str()).collect();
                fail(&format!("{}: no line with {part:?} in {deadline:?}:\n{}", self.name, text.join("\n")));
            }
            lines = self
                .log
                .grown
                .wait_timeout(lines, left)
                .map_or_else(|e| e.into_inner().0, |(lines, _)| lines);
        }
    }

    /// Sends a signal to the process, unless it has exited.
    pub fn signal(&self, signal: Signal) {
        if self.running() {
            if signal == Signal::SIGKILL {
                // User-mode Linux 6.12 crashes if SIGKILL interrupts `fork`.
                let _ = kill(self.pid(), Signal::SIGSTOP);
                let _ = waitid(
                    Id::Pid(self.pid()),
                    WaitPidFlag::WSTOPPED | WaitPidFlag::WEXITED | WaitPidFlag::WNOWAIT,
                );
            }
            // The process may exit between the check and the signal.
            let _ = kill(self.pid(), signal);
        }
    }

    /// Sends SIGKILL and waits for the process to exit.
    pub fn kill(&self) {
        self.signal(Signal::SIGKILL);
        self.wait_for_exit(Duration::from_secs(10));
    }

    /// Sends SIGTERM and returns the exit status. Panics if the process does not exit within `deadline`.
    #[track_caller]
    pub fn stop(&self, deadline: Duration) -> i32 {
        self.signal(Signal::SIGTERM);
        self.wait_for_exit(deadline)
    }

    /// Waits until the process has exited and its output has been read. Returns the exit status, or 128 plus the signal
    /// number.
    #[track_caller]
    pub fn wait_for_exit(&self, deadline: Duration) -> i32 {
        let mut end = None;
        wait(deadline, &format!("the exit of {}; its log:\n{}", self.name, self.log()), || {
            end = self.ended();
            end.is_some()
        });
        let mut left = Deadline::new(OUTPUT_DRAIN_TIMEOUT);
        while self.readers.iter().any(|reader| !reader.is_finished()) && !left.is_over() {
            pause(Duration::from_millis(1));
        }
        end.unwrap_or_default()
    }

    /// Returns true if the process is still running.
    pub fn running(&self) -> bool {
        self.ended().is_none()
    }

    /// Returns the process ID as seen from outside the host's PID namespace.
    pub fn pid(&self) -> Pid {
        Pid::from_raw(i32::try_from(lock(&self.child).id()).unwrap_or(i32::MAX))
    }

    fn ended(&self) -> Option<i32> {
        lock(&self.child).try_wait().expect("the status of a child").map(status)
    }
}

impl Drop for Daemon {
    #[allow(clippy::print_stderr, reason = "the test harness attributes only this output to a test")]
    fn drop(&mut self) {
        if std::thread::panicking() {
            let lines = self.lines();
            eprintln!("the last lines of {}:", self.name);
            for line in &lines[lines.len().saturating_sub(LINES_ON_FAILURE)..] {
                eprintln!("  {:.3} s ago: {}", (clock::now() - line.at).as_secs_f64(), line.text);
            }
        }
        self.signal(Signal::SIGKILL);
        // An error means that the process has already exited.
        let _ = lock(&self.child).wait();
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    // The data stays valid if a test thread panics while it holds the lock.
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn follow(pipe: Option<impl Read + Send + 'static>, log: &Arc<Log>) -> Option<JoinHandle<()>> {
    let (pipe, log) = (pipe?, Arc::clone(log));
    Some(std::thread::spawn(move || {
        let mut pipe = BufReader::new(pipe);
        let mut bytes = Vec::new();
        while pipe.read_until(b'\n', &mut bytes).is_ok_and(|n| n > 0) {
            let text = String::from_utf8_lossy(&bytes).trim_end_matches(['\n', '\r']).to_owned();
            lock(&log.lines).push(Line { at: clock::now(), text });
            log.grown.notify_all();
            bytes.clear();
        }
    }))
}

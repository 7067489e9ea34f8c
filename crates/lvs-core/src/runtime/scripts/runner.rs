//! Runs programs for a daemon without blocking it.
//!
//! A separate thread starts them, because loading a program from disk can be slow. Their exits arrive as events on
//! descriptors. Each program leads a process group, so signals also reach its children. If a program was signalled, its
//! whole group is killed when it exits.

use std::collections::BTreeMap;
use std::fmt;
use std::io::{self, Read, Write};
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::ExitStatusExt;
use std::process::{Child, ExitStatus};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Duration;

use nix::errno::Errno;
use nix::sys::signal::Signal;

use crate::runtime::scripts::job::{self, Job};
use crate::runtime::scripts::stderr::{LastLine, StderrPipe};
use crate::sys::clock;
use crate::sys::poll::{Event, Interest, Poll};
use crate::sys::process::{child, privileged_launcher, thread};
use crate::time::Time;

/// The poll token of the thread that starts programs. Each program uses its number as its token.
const WAKE_TOKEN: u64 = u64::MAX - 1;
/// The stack size of the thread that starts programs. It is small because `mlockall` locks the whole stack in memory.
const STACK_BYTES: usize = 128 * 1024;
/// Added to a program's number, this gives the poll token of its standard error.
const STDERR: u64 = 1 << 62;
/// How long dropping [`Children`] waits for each pending program start, which may hang on a slow disk.
const DROP_TIMEOUT: Duration = Duration::from_secs(1);
/// How long the programs may take to exit after [`Children::terminate_all`].
const TERMINATE_TIMEOUT: Duration = Duration::from_secs(1);

/// The outcome of running a program.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RunResult {
    /// The program exited with this status.
    Status(i32),
    /// The program was killed by this signal.
    Signal(i32),
    /// The program could not be started or monitored. Holds the errno.
    NotStarted(i32),
    /// The program has exited, but its status is unavailable. Holds the errno.
    Unknown(i32),
}

impl RunResult {
    /// Returns true if the host lacked the memory, descriptors or system call to run the program. Such a failure says
    /// nothing about the program.
    pub fn is_host_failure(self) -> bool {
        use Errno::{EAGAIN, EMFILE, ENFILE, ENOMEM, ENOSYS};
        let Self::NotStarted(errno) = self else { return false };
        matches!(Errno::from_raw(errno), EAGAIN | EMFILE | ENFILE | ENOMEM | ENOSYS)
    }
}

impl fmt::Display for RunResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Status(status) => write!(f, "exit status {status}"),
            Self::Signal(number) => write!(f, "ended by signal {number}"),
            Self::NotStarted(errno) => write!(f, "not started: {}", describe_errno(*errno)),
            Self::Unknown(errno) => write!(f, "ended, its status is not known: {}", describe_errno(*errno)),
        }
    }
}

/// A program that has exited or could not be started.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Exit {
    /// The number that was returned when the program was started.
    pub number: u64,
    /// How the program ended.
    pub end: RunResult,
    /// The last non-blank line of the program's standard error, if that was captured.
    pub stderr: Option<String>,
}

/// Work for the starter thread.
enum Task {
    Start { number: u64, job: Job, capture: bool },
    Discard(StderrPipe),
}

/// The starter thread's reply to [`Task::Start`].
type Started = (u64, io::Result<(Child, Option<StderrPipe>)>);

struct Running {
    child: Child,
    stderr: Option<StderrPipe>,
    last_line: LastLine,
    _ended: OwnedFd,
    /// If set, the rest of the process group is killed when the program exits.
    was_signalled: bool,
}

/// The daemon's handle of the thread that starts programs, so that a slow disk cannot block the event loop.
struct Starter {
    tasks: Sender<Task>,
    started: Receiver<Started>,
    wake: UnixStream,
}

/// A set of programs that run in the background.
pub struct Children {
    poll: Poll,
    events: Vec<Event>,
    /// Created on first use, because most daemons never run a program.
    starter: Option<Starter>,
    running: BTreeMap<u64, Running>,
    /// Programs handed to the starter thread, each with the signal to send once it has started.
    starting: BTreeMap<u64, Option<Signal>>,
    next: u64,
    /// Set by [`Children::terminate_all`].
    kill_at: Option<Time>,
}

impl Children {
    /// Creates an empty set.
    ///
    /// # Errors
    /// Out of descriptors.
    pub fn new() -> io::Result<Self> {
        Ok(Self {
            poll: Poll::new()?,
            events: Vec::new(),
            starter: None,
            running: BTreeMap::new(),
            starting: BTreeMap::new(),
            next: 0,
            kill_at: None,
        })
    }

    /// Starts a program. Returns the number that identifies it in [`Children::ended`].
    ///
    /// # Errors
    /// The starter thread cannot be created.
    pub(crate) fn start(&mut self, job: Job) -> io::Result<u64> {
        self.submit(job, false)
    }

    /// Starts a program and keeps the last line of its standard error, which takes a second descriptor. Returns the number
    /// that identifies it in [`Children::exits`].
    ///
    /// # Errors
    /// The starter thread cannot be created.
    pub fn start_captured(&mut self, job: Job) -> io::Result<u64> {
        self.submit(job, true)
    }

    /// Returns the last line that a running program has written to standard error so far.
    pub fn stderr(&self, number: u64) -> Option<String> {
        self.running.get(&number)?.last_line.text()
    }

    fn submit(&mut self, job: Job, capture: bool) -> io::Result<u64> {
        let starter = match &mut self.starter {
            Some(starter) => starter,
            none => none.insert(Starter::new(&self.poll)?),
        };
        let number = self.next;
        self.next += 1;
        self.starting.insert(number, None);
        // The thread runs until `self` is dropped.
        let _ = starter.tasks.send(Task::Start { number, job, capture });
        Ok(number)
    }

    /// Returns true if the program is queued behind another one that is still being started.
    pub fn is_queued(&self, number: u64) -> bool {
        self.starting.contains_key(&number) && self.starting.keys().next() != Some(&number)
    }

    /// Returns true if no program is waiting to be started.
    pub(crate) fn has_started(&self) -> bool {
        self.starting.is_empty()
    }

    /// Sends a signal to a program's process group.
    pub fn signal(&mut self, number: u64, signal: Signal) {
        if let Some(waiting) = self.starting.get_mut(&number) {
            *waiting = Some(signal);
        } else if let Some(running) = self.running.get_mut(&number) {
            running.was_signalled = true;
            job::signal(&running.child, signal);
        }
    }

    /// Sends SIGTERM to all programs, because the daemon is stopping. Dropping the set then waits until a second after
    /// this call, and kills those that are left. Further calls have no effect.
    pub fn terminate_all(&mut self) {
        if self.kill_at.is_none() {
            self.kill_at = Some(clock::now() + TERMINATE_TIMEOUT);
            self.signal_all(Signal::SIGTERM);
        }
    }

    fn signal_all(&mut self, signal: Signal) {
        let numbers: Vec<u64> = self.running.keys().chain(self.starting.keys()).copied().collect();
        numbers.into_iter().for_each(|number| self.signal(number, signal));
    }

    /// Returns true if no program is running or starting.
    pub(crate) fn is_idle(&self) -> bool {
        self.running.is_empty() && self.starting.is_empty()
    }

    /// Returns the number and outcome of each program that has ended since the last call.
    pub(crate) fn ended(&mut self) -> Vec<(u64, RunResult)> {
        self.exits().into_iter().map(|exit| (exit.number, exit.end)).collect()
    }

    /// Returns the programs that have ended since the last call, with their captured standard error.
    pub fn exits(&mut self) -> Vec<Exit> {
        let mut ended = Vec::new();
        let mut events = std::mem::take(&mut self.events);
        // This fails only if the epoll set is broken. The next call tries again.
        let _ = self.poll.ready(&mut events);
        for event in &events {
            match event.token {
                WAKE_TOKEN => self.take_started(&mut ended),
                token if token >= STDERR => self.read_stderr(token - STDERR),
                number => ended.extend(self.collect(number)),
            }
        }
        self.events = events;
        ended
    }

    fn take_started(&mut self, ended: &mut Vec<Exit>) {
        let results: Vec<_> = self.starter.as_mut().map(Starter::take_results).unwrap_or_default();
        for (number, result) in results {
            let waiting = self.starting.remove(&number).flatten();
            match result.and_then(|(child, stderr)| self.adopt(number, child, stderr)) {
                Ok(()) => {
                    if let Some(signal) = waiting {
                        self.signal(number, signal);
                    }
                }
                Err(e) => ended.push(Exit { number, end: RunResult::NotStarted(errno(&e)), stderr: None }),
            }
        }
    }

    fn adopt(&mut self, number: u64, mut child: Child, stderr: Option<StderrPipe>) -> io::Result<()> {
        let watched = child::exit_descriptor(child.id()).and_then(|fd| {
            self.poll.add(&fd, number, Interest::Read)?;
            stderr.iter().try_for_each(|pipe| self.poll.add(pipe, STDERR + number, Interest::Read))?;
            Ok(fd)
        });
        match watched {
            Ok(fd) => {
                self.running.insert(
                    number,
                    Running {
                        child,
                        stderr,
                        last_line: LastLine::default(),
                        _ended: fd,
                        was_signalled: false,
                    },
                );
                Ok(())
            }
            Err(e) => {
                // Out of descriptors. A program whose exit cannot be observed must not keep running.
                job::signal(&child, Signal::SIGKILL);
                let _ = child.wait();
                Err(e)
            }
        }
    }

    fn read_stderr(&mut self, number: u64) {
        let Some(Running { stderr, last_line, .. }) = self.running.get_mut(&number) else { return };
        if let Some(closed) = stderr.take_if(|pipe| !pipe.read_into(last_line)) {
            // A child between fork and exec holds a copy, so closing alone may not unregister it.
            let _ = self.poll.remove(&closed);
        }
    }

    /// Stops tracking a program. Its standard error stays writable for the processes that still hold it.
    fn forget(&mut self, number: u64) -> Option<String> {
        self.read_stderr(number);
        let running = self.running.remove(&number)?;
        if let (Some(pipe), Some(starter)) = (running.stderr, &self.starter) {
            let _ = self.poll.remove(&pipe);
            let _ = starter.tasks.send(Task::Discard(pipe));
        }
        running.last_line.text()
    }

    fn collect(&mut self, number: u64) -> Option<Exit> {
        let running = self.running.get_mut(&number)?;
        if running.was_signalled {
            // Kill before reaping, while the process group ID cannot be reused.
            job::signal(&running.child, Signal::SIGKILL);
        }
        let outcome = match running.child.try_wait() {
            Ok(status) => end(status?),
            // Something else has reaped it. It must still be removed, or its descriptor would stay readable forever.
            Err(e) => RunResult::Unknown(errno(&e)),
        };
        Some(Exit { number, end: outcome, stderr: self.forget(number) })
    }
}

/// Without [`Children::terminate_all`], programs that are still running continue, and can still write to standard error.
impl Drop for Children {
    fn drop(&mut self) {
        if let Some(kill_at) = self.kill_at {
            while !self.is_idle()
                && clock::now() < kill_at
                && self.poll.wait(Some(kill_at), &mut self.events).is_ok()
            {
                self.exits();
            }
            self.signal_all(Signal::SIGKILL);
        }
        while let Some(&number) = self.running.keys().next() {
            self.forget(number);
        }
        let Some(Starter { tasks, started, .. }) = self.starter.take() else { return };
        // The thread exits when it has carried out the remaining tasks.
        drop(tasks);
        while let Ok((number, result)) = started.recv_timeout(DROP_TIMEOUT) {
            let Ok((child, stderr)) = result else { continue };
            if let Some(signal) = self.starting.remove(&number).flatten() {
                job::signal(&child, signal);
            }
            stderr.into_iter().for_each(StderrPipe::discard);
        }
    }
}

/// Readable when [`Children::exits`] has work to do.
impl AsFd for Children {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.poll.as_fd()
    }
}

/// Returns the system's description of an errno.
pub fn describe_errno(errno: i32) -> String {
    io::Error::from_raw_os_error(errno).to_string()
}

fn errno(e: &io::Error) -> i32 {
    // An error without an errno means an invalid program name or argument, such as one with a NUL.
    e.raw_os_error().unwrap_or(Errno::EINVAL as i32)
}

fn end(status: ExitStatus) -> RunResult {
    match (status.code(), status.signal()) {
        (Some(code), _) => RunResult::Status(code),
        (None, signal) => RunResult::Signal(signal.unwrap_or(0)),
    }
}

impl Starter {
    fn new(poll: &Poll) -> io::Result<Self> {
        let (tasks, jobs) = channel();
        let (done, started) = channel();
        let (wake, waker) = UnixStream::pair()?;
        wake.set_nonblocking(true)?;
        waker.set_nonblocking(true)?;
        privileged_launcher::run(move || {
            thread::start("scripts", STACK_BYTES, move || start_all(&jobs, &done, waker))
        })?;
        poll.add(&wake, WAKE_TOKEN, Interest::Read)?;
        Ok(Self { tasks, started, wake })
    }

    /// Returns the results of the start attempts since the last call.
    fn take_results(&mut self) -> Vec<Started> {
        let mut bytes = [0; 64];
        while matches!(self.wake.read(&mut bytes), Ok(n) if n == bytes.len()) {}
        self.started.try_iter().collect()
    }
}

fn start_all(tasks: &Receiver<Task>, done: &Sender<Started>, mut waker: UnixStream) {
    for task in tasks {
        match task {
            Task::Discard(pipe) => pipe.discard(),
            Task::Start { number, job, capture } => {
                // This fails only when the daemon is exiting.
                if done.send((number, spawn(&job, capture))).is_err() {
                    return;
                }
                // A full socket is readable already.
                let _ = waker.write(b"!");
            }
        }
    }
}

fn spawn(job: &Job, capture: bool) -> io::Result<(Child, Option<StderrPipe>)> {
    // Running the program matters more than capturing its output.
    match capture.then(StderrPipe::new).and_then(Result::ok) {
        Some((read, write)) => Ok((job.start_with_stderr(write)?, Some(read))),
        None => Ok((job.start()?, None)),
    }
}

#[cfg(test)]
mod tests;

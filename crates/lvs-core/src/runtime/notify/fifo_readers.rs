//! Writes state changes to the `notify_fifo` pipes and runs the scripts that read them.

use std::io;
use std::os::fd::{AsFd, BorrowedFd};

use nix::sys::signal::Signal;

use crate::compatibility::Compatibility;
use crate::conf::model::Fifo;
use crate::runtime::notify::fifo::Pipe;
use crate::runtime::scripts::accounts::Accounts;
use crate::runtime::scripts::job::Job;
use crate::runtime::scripts::runner::Children;

/// The notification pipes of a configuration and their reader scripts.
pub struct NotifyPipes {
    children: Children,
    pipes: Vec<Target>,
    /// The signal that stops a reader when its pipe is closed.
    end: Signal,
    compatibility: Compatibility,
}

/// A pipe, and the script that reads it.
struct Target {
    fifo: Fifo,
    pipe: Pipe,
    /// The script that reads the pipe. `None` if no script is configured or the script was rejected.
    reader: Option<Job>,
    /// The ID that `Children` assigned to the reader script, while the script runs.
    running: Option<u64>,
}

impl NotifyPipes {
    /// Creates an empty set. When a pipe is closed, the process group of its reader receives the signal `end`.
    ///
    /// # Errors
    /// Out of descriptors.
    pub fn new(end: Signal) -> io::Result<Self> {
        Ok(Self { children: Children::new()?, pipes: Vec::new(), end, compatibility: Compatibility::Native })
    }

    /// Selects the permissions of the pipes that are created from now on.
    pub fn set_compatibility(&mut self, compatibility: Compatibility) {
        self.compatibility = compatibility;
    }

    /// Opens the given pipes, starts their readers and closes all other pipes. A reader gets the pipe's path as its
    /// last argument. Returns an error message for each pipe that cannot be opened.
    pub fn configure(
        &mut self,
        wanted: impl IntoIterator<Item = (Fifo, Option<Job>)>,
        accounts: &mut Accounts,
    ) -> Vec<String> {
        let (mut old, mut failed) = (std::mem::take(&mut self.pipes), Vec::new());
        for (fifo, reader) in wanted {
            let reader = reader.map(|job| job.with([fifo.path.value.clone()]));
            if let Some(at) = old.iter().position(|known| known.fifo == fifo) {
                self.pipes.push(Target { reader, ..old.swap_remove(at) });
                continue;
            }
            match Pipe::open(self.compatibility, &fifo, accounts) {
                Ok(pipe) => self.pipes.push(Target { fifo, pipe, reader, running: None }),
                Err(why) => failed.push(why),
            }
        }
        self.end_readers(&old);
        self.process_events();
        self.start_readers();
        failed
    }

    /// Returns true if no pipe is open.
    pub fn is_empty(&self) -> bool {
        self.pipes.is_empty()
    }

    /// Writes a line, which ends with a newline, to every pipe.
    pub fn write(&mut self, line: &str) {
        for target in &mut self.pipes {
            if target.pipe.write(line) {
                log::warn!(
                    "{}: the pipe is full because nothing reads it: lines are lost",
                    target.pipe.path()
                );
            }
        }
        // A reader that has ended is started again with the next line.
        self.process_events();
        self.start_readers();
    }

    /// Reaps the readers that have exited.
    pub fn process_events(&mut self) {
        for (number, end) in self.children.ended() {
            for target in self.pipes.iter_mut().filter(|t| t.running == Some(number)) {
                let path = target.pipe.path();
                log::warn!("{path}: its script has ended ({end}); the next line starts it again");
                target.running = None;
            }
        }
    }

    fn start_readers(&mut self) {
        for target in self.pipes.iter_mut().filter(|t| t.running.is_none()) {
            let Some(job) = target.reader.clone() else { continue };
            let started = self.children.start(job);
            target.running = started.map_err(|e| log::error!("{}: its script: {e}", target.pipe.path())).ok();
        }
    }

    fn end_readers(&mut self, of: &[Target]) {
        of.iter().filter_map(|t| t.running).for_each(|number| self.children.signal(number, self.end));
    }
}

/// Readable when [`NotifyPipes::process_events`] has something to do.
impl AsFd for NotifyPipes {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.children.as_fd()
    }
}

impl Drop for NotifyPipes {
    fn drop(&mut self) {
        let pipes = std::mem::take(&mut self.pipes);
        self.end_readers(&pipes);
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;
    use std::time::Duration;

    use super::*;
    use crate::conf::At;
    use crate::runtime::scripts::job::tests::job;
    use crate::sys::clock;
    use crate::sys::poll::{Interest, Poll};

    #[track_caller]
    fn until(pipes: &mut NotifyPipes, condition: impl Fn() -> bool) {
        let mut poll = Poll::new().unwrap();
        poll.add(&*pipes, 0, Interest::Read).unwrap();
        let end = clock::now() + Duration::from_secs(10);
        while !condition() {
            assert!(clock::now() < end, "timed out");
            poll.wait(Some(clock::now() + Duration::from_millis(20)), &mut Vec::new()).unwrap();
            pipes.process_events();
        }
    }

    #[test]
    fn reader_gets_every_line_and_stops_with_its_pipe() {
        let temp = tempfile::tempdir().unwrap();
        let dir = temp.path().to_owned();
        let at = |name: &str| dir.join(name).display().to_string();
        let fifo = Fifo { path: At::assumed(at("pipe")), user: None, group: None, script: None };
        // This reader exits after each line.
        let text = format!("echo $$ >{}; read line <$1; echo \"$line\" >>{}", at("pid"), at("log"));
        let reader = |text: &str| Some(job(&["/bin/sh", "-c", text, "reader"]));
        let mut pipes = NotifyPipes::new(Signal::SIGTERM).unwrap();
        assert_eq!(pipes.configure([(fifo.clone(), reader(&text))], &mut Accounts::default()), [""; 0]);
        let log = || fs::read_to_string(at("log")).unwrap_or_default();
        for line in ["one\n", "two\n"] {
            pipes.write(line);
            until(&mut pipes, || log().ends_with(line));
            until(&mut pipes, || {
                !Path::new("/proc").join(fs::read_to_string(at("pid")).unwrap().trim()).exists()
            });
        }
        // A reload keeps the pipe open and restarts the reader.
        fs::remove_file(at("pid")).unwrap();
        // This one logs when it is terminated. It does not read, because a signal just before that would not interrupt it.
        let trap = format!("trap 'echo ended >>{}; exit' TERM", at("log"));
        let text = format!("{trap}; echo $$ >{}; while sleep 0.1; do :; done", at("pid"));
        pipes.configure([(fifo, reader(&text))], &mut Accounts::default());
        until(&mut pipes, || fs::read_to_string(at("pid")).is_ok_and(|pid| pid.ends_with('\n')));
        assert_eq!(pipes.configure([], &mut Accounts::default()), [""; 0]);
        until(&mut pipes, || log() == "one\ntwo\nended\n");
        assert!(
            pipes.is_empty() && Path::new(&at("pipe")).exists(),
            "the FIFO is kept, because another daemon may share it"
        );
    }
}

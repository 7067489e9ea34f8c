//! Runs notify scripts.
//!
//! The scripts of one subject run in order, but none waits more than a second for its predecessors. Scripts of different
//! subjects run concurrently, up to a limit.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::time::Duration;

use super::failures::{Failures, NotifyFailure, NotifyStatus};
use crate::conf::model::Command;
use crate::runtime::scripts::job::Job;
use crate::runtime::scripts::runner::{Children, RunResult};
use crate::script_queue::{Queue, SCRIPT_TIMEOUT};
use crate::sys::clock;
use crate::time::Time;

/// keepalived exits this long after it has started its last notify scripts, whether or not they have ended. Those scripts,
/// the readers of its FIFOs and whatever follows the stop can rely on that time.
pub const KEEPALIVED_EXIT_DELAY: Duration = Duration::from_secs(1);

/// The running and queued notify scripts. `K` identifies a subject, such as an instance, and names it in the log.
pub struct NotifyScripts<K> {
    children: Children,
    /// One queue for each instance, sync group or server with a running or waiting script.
    queues: BTreeMap<K, Queue<(Run, Job)>>,
    /// All running scripts, including those that their queue no longer waits for.
    running: BTreeMap<u64, Run>,
    failures: Failures,
    max_concurrent: usize,
    is_stopping: bool,
}

/// Identifies a run of a script in the log and in the status.
struct Run {
    subject: String,
    keyword: &'static str,
    script: String,
}

impl Run {
    fn fail(self, failures: &mut Failures, result: impl Display, stderr: Option<String>, now: Time) {
        let Self { subject, keyword, script } = self;
        let (keyword, result, at) = (keyword.to_owned(), result.to_string(), clock::unix().as_secs_f64());
        if let Some(line) =
            failures.record(NotifyFailure { subject, keyword, script, result, stderr, at }, now)
        {
            log::warn!("{line}");
        }
    }
}

impl<K: Ord + Display> NotifyScripts<K> {
    /// Creates a runner for at most `max_concurrent` concurrent scripts. Each script holds two descriptors.
    ///
    /// # Errors
    /// Out of descriptors.
    pub fn new(max_concurrent: usize) -> io::Result<Self> {
        Ok(Self {
            children: Children::new()?,
            queues: BTreeMap::new(),
            running: BTreeMap::new(),
            failures: Failures::default(),
            max_concurrent,
            is_stopping: false,
        })
    }

    /// Queues a script behind the earlier ones for the same `subject` (an instance, sync group or server).
    /// A failure is reported under the configuration keyword `keyword`.
    pub fn push(&mut self, subject: K, keyword: &'static str, job: Job, now: Time) {
        let run = Run { subject: subject.to_string(), keyword, script: job.name().to_owned() };
        self.queues.entry(subject).or_default().push((run, job));
        self.start_waiting(now);
    }

    /// Records a failure for a script that should run now, but was rejected when the configuration was loaded.
    pub fn skip(&mut self, subject: &K, keyword: &'static str, command: &Command, now: Time) {
        let script = command.name();
        let result =
            "not started: it was rejected when the configuration was loaded; run 'check' for the reason";
        Run { subject: subject.to_string(), keyword, script }.fail(&mut self.failures, result, None, now);
    }

    /// Forgets the script failures of an instance, sync group or server. Call this when its state changes.
    pub fn clear_failures(&mut self, subject: &K) {
        self.failures.clear(&subject.to_string());
    }

    /// Forgets the failures of each instance, sync group or server whose name `keep` rejects. Call this after a reload.
    pub fn retain_failures(&mut self, keep: impl Fn(&str) -> bool) {
        self.failures.retain(keep);
    }

    /// Starts the shutdown. From now on, a script waits only briefly for earlier ones.
    pub fn begin_shutdown(&mut self, now: Time) {
        self.is_stopping = true;
        self.start_waiting(now);
    }

    /// Returns the current failures.
    pub fn status(&self) -> NotifyStatus {
        self.failures.status()
    }

    fn start_waiting(&mut self, now: Time) {
        let running = self.queues.values().filter(|q| q.deadline().is_some()).count();
        let mut room = self.max_concurrent.saturating_sub(running);
        for (subject, queue) in &mut self.queues {
            if self.is_stopping {
                queue.hurry();
            }
            if queue.overtake(now) {
                log::info!("{subject}: a notify script is still running; starting the next one");
                // The next script inherits the slot.
                room += 1;
            } else if room == 0 && queue.deadline().is_none() {
                queue.reset_delay_timers();
                continue;
            }
            queue.start_delay_timers(now);
            let Some((run, job)) = queue.take() else { continue };
            log::debug!("{subject}: {} {}", run.keyword, job.name());
            match self.children.start_captured(job) {
                Ok(number) => {
                    queue.started(number, now);
                    self.running.insert(number, run);
                }
                Err(e) => run.fail(&mut self.failures, format_args!("not started: {e}"), None, now),
            }
            room -= 1;
        }
    }

    /// Returns the latest time at which [`NotifyScripts::process_events`] must be called.
    pub fn deadline(&self) -> Option<Time> {
        self.queues.values().flat_map(|queue| [queue.deadline(), queue.overtake_at()]).flatten().min()
    }

    /// Reaps finished scripts, logs their failures and starts the next ones.
    pub fn process_events(&mut self, now: Time) {
        for exit in self.children.exits() {
            self.queues.values_mut().any(|queue| queue.ended(exit.number));
            match self.running.remove(&exit.number) {
                Some(run) if exit.end == RunResult::Status(0) => {
                    self.failures.resolve(&run.subject, run.keyword);
                }
                Some(run) => run.fail(&mut self.failures, exit.end, exit.stderr, now),
                None => {}
            }
        }
        for (subject, queue) in &mut self.queues {
            if queue.expire_running(now) {
                log::warn!("{subject}: a notify script is still running after {SCRIPT_TIMEOUT:?}");
            }
            match queue.take_lost() {
                0 => {}
                n => log::error!("{subject}: {n} notify scripts were left out, too many were waiting"),
            }
        }
        self.start_waiting(now);
        self.queues.retain(|_, queue| !queue.is_idle());
    }

    /// Returns true if no script is waiting or running.
    pub fn is_idle(&self) -> bool {
        self.queues.is_empty()
    }

    /// Returns true if every queued script has started. The daemon may then exit while they continue.
    pub fn has_started_all(&self) -> bool {
        self.children.has_started() && self.queues.values().all(|q| !q.is_waiting())
    }
}

/// Readable when [`NotifyScripts::process_events`] has something to do.
impl<K> AsFd for NotifyScripts<K> {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.children.as_fd()
    }
}

#[cfg(test)]
mod tests;

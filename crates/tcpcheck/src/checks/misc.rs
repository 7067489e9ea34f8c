//! MISC_CHECK: runs commands and interprets their exit statuses. Commands are spawned outside the event loop's thread.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::Arc;
use std::time::Duration;

use lvs_core::conf::model::Command;
use lvs_core::runtime::scripts::runner::{Children, Exit, RunResult};
use lvs_core::time::Time;
use nix::sys::signal::Signal;

use crate::allowed_scripts::Programs;
use crate::checks::outcome::{FailedCommand, Outcome, Reason, RequestedWeight};

/// The parameters of a MISC_CHECK, whose outcome is the exit status of a command.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct MiscCheck {
    /// The command to run.
    pub command: Command,
    /// True with `misc_dynamic`: exit statuses 2 to 255 pass and set the weight to the status minus 2.
    pub dynamic: bool,
    /// The position among its server's checks with this program, which may be as general as `sh` or `curl`.
    pub position: usize,
}

impl MiscCheck {
    /// Returns the program without its arguments, which may contain secrets.
    pub(crate) fn program(&self) -> &str {
        self.command.argv.first().map_or("", String::as_str)
    }
}

/// The running MISC_CHECK commands. Dropping this ends them and their child processes.
pub(crate) struct Commands {
    programs: Arc<Programs>,
    children: Children,
    running: HashMap<u64, RunningCommand>,
    /// Commands that were terminated after a timeout and have not exited yet.
    killed: Killed,
    /// When to send SIGKILL to each terminated command, earliest first.
    kill_queue: VecDeque<(Time, u64)>,
}

/// A command whose outcome a check waits for.
struct RunningCommand {
    check: u32,
    misc: Arc<MiscCheck>,
}

/// The result of starting a command.
pub(crate) enum Started {
    /// The attempt finished without running the command.
    Done(Outcome),
    /// The command is running under this job number.
    Running(u64),
}

impl Commands {
    /// Creates an empty set. Fails if the process is out of descriptors.
    pub(crate) fn new() -> io::Result<Self> {
        let children = Children::new()?;
        Ok(Self {
            programs: Arc::default(),
            children,
            running: HashMap::new(),
            killed: Killed::default(),
            kill_queue: VecDeque::new(),
        })
    }

    /// Sets the programs that may be run.
    pub(crate) fn set_programs(&mut self, programs: Arc<Programs>) {
        self.programs = programs;
    }

    /// Starts the command of a check. Fails if the spawning thread cannot be created.
    pub(crate) fn start(&mut self, check: u32, misc: &Arc<MiscCheck>, now: Time) -> io::Result<Started> {
        let Some(job) = self.programs.job(&misc.command) else {
            let why = format!("{}: may not be run", misc.command.name());
            return Ok(Started::Done(Outcome::Unknown(Reason::Answer(why))));
        };
        if self.killed.is_stuck(misc, now) {
            let why = "the command that was killed still hangs (a dead NFS server?): it is not started again";
            return Ok(Started::Done(Outcome::Fail(Reason::Answer(why.to_owned()))));
        }
        let number = self.children.start_captured(job)?;
        self.running.insert(number, RunningCommand { check, misc: Arc::clone(misc) });
        Ok(Started::Running(number))
    }

    /// Ends a command and its child processes if it is still running. SIGTERM comes first, so that a script can remove its
    /// lock file.
    pub(crate) fn terminate(&mut self, number: u64, now: Time) {
        if let Some(run) = self.running.remove(&number) {
            self.children.signal(number, Signal::SIGTERM);
            self.killed.add(number, run.misc, now + KILL_DELAY);
            self.kill_queue.push_back((now + KILL_DELAY, number));
        }
    }

    /// Asks all commands to exit, because the daemon is stopping.
    pub(crate) fn terminate_all(&mut self) {
        self.children.terminate_all();
    }

    /// Returns when [`Commands::kill_overdue`] must next be called.
    pub(crate) fn deadline(&self) -> Option<Time> {
        self.kill_queue.front().map(|(at, _)| *at)
    }

    /// Kills the commands that have not exited after SIGTERM.
    pub(crate) fn kill_overdue(&mut self, now: Time) {
        let due = self.kill_queue.partition_point(|(at, _)| *at <= now);
        self.kill_queue.drain(..due).for_each(|(_, number)| self.children.signal(number, Signal::SIGKILL));
    }

    /// Returns the outcome of a command that timed out. If the command never started, the outcome is inconclusive.
    pub(crate) fn timeout_outcome(&self, number: u64) -> Outcome {
        if self.children.is_queued(number) {
            let why = "the command was not started in time: starting another command hangs";
            return Outcome::Unknown(Reason::Answer(why.to_owned()));
        }
        Outcome::Fail(Reason::TimedOut)
    }

    /// Returns the checks whose commands have exited, with their outcomes. The caller fills in the latency.
    pub(crate) fn ended(&mut self) -> Vec<(u32, Outcome)> {
        let mut outcomes = Vec::new();
        for Exit { number, end, stderr, .. } in self.children.exits() {
            self.killed.ended(number);
            if let Some(run) = self.running.remove(&number) {
                outcomes.push((run.check, outcome(end, stderr, &run.misc)));
            }
        }
        outcomes
    }
}

/// Maps a command's end to an outcome. Status 0 passes. With `misc_dynamic`, 2 to 255 pass and set the weight to status - 2.
fn outcome(end: RunResult, stderr: Option<String>, misc: &MiscCheck) -> Outcome {
    let latency = Duration::ZERO;
    match end {
        RunResult::Status(0) => Outcome::pass(latency),
        RunResult::Status(n @ 2..=255) if misc.dynamic => {
            Outcome::Pass { latency, weight: u32::try_from(n - 2).ok().map(RequestedWeight::Is) }
        }
        // A local lack of processes is not a failure of the server.
        RunResult::NotStarted(errno) if matches!(Outcome::from_errno(errno), Outcome::Unknown(_)) => {
            Outcome::from_errno(errno)
        }
        _ => Outcome::Fail(Reason::Command(Box::new(FailedCommand {
            program: misc.program().to_owned(),
            end,
            stderr,
        }))),
    }
}

/// The descriptor becomes readable when [`Commands::ended`] has results.
impl AsFd for Commands {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.children.as_fd()
    }
}

impl Drop for Commands {
    fn drop(&mut self) {
        self.terminate_all();
    }
}

/// The time between SIGTERM and SIGKILL, as in keepalived.
const KILL_DELAY: Duration = Duration::from_secs(2);
/// A killed process that has not exited after this time is considered stuck in the kernel.
const KILL_GRACE_PERIOD: Duration = Duration::from_secs(1);

/// Commands that were terminated but have not exited, with the time of their SIGKILL.
///
/// A process blocked on a dead NFS server cannot exit until that server is back. Its command is not started again
/// meanwhile, or every attempt would leave another process behind.
#[derive(Debug, Default)]
struct Killed(BTreeMap<u64, (Arc<MiscCheck>, Time)>);

impl Killed {
    fn add(&mut self, number: u64, misc: Arc<MiscCheck>, now: Time) {
        self.0.insert(number, (misc, now));
    }

    fn ended(&mut self, number: u64) {
        self.0.remove(&number);
    }

    /// Returns true if an earlier run of this command was killed but has not exited within the grace period.
    fn is_stuck(&self, misc: &MiscCheck, now: Time) -> bool {
        self.0.values().any(|(m, since)| **m == *misc && now.since(*since) >= KILL_GRACE_PERIOD)
    }
}

#[cfg(test)]
mod tests {
    use lvs_core::conf::At;

    use super::*;

    fn misc(word: &str) -> Arc<MiscCheck> {
        let command = Command { argv: At::assumed(vec![word.to_owned()]), user: None, group: None };
        Arc::new(MiscCheck { command, dynamic: false, position: 0 })
    }

    #[test]
    fn stuck_process_blocks_only_its_own_command() {
        let (stuck, other) = (misc("/nfs/check"), misc("/bin/true"));
        let mut killed = Killed::default();
        let at = |ms: u64| Time::from_nanos(ms * 1_000_000);
        killed.add(7, Arc::clone(&stuck), at(5000));
        assert!(!killed.is_stuck(&stuck, at(5999)), "within the grace period");
        assert!(killed.is_stuck(&stuck, at(6000)) && killed.is_stuck(&stuck, at(60_000)));
        assert!(!killed.is_stuck(&other, at(60_000)));
        killed.ended(7);
        assert!(!killed.is_stuck(&stuck, at(60_000)));
    }

    #[test]
    fn stuck_processes_do_not_accumulate() {
        let stuck = misc("/nfs/check");
        let mut killed = Killed::default();
        let mut started = 0;
        // One attempt every 300 ms for an hour. Each command is killed immediately.
        for n in 0..12_000 {
            let now = Time::from_nanos(n * 300_000_000);
            if !killed.is_stuck(&stuck, now) {
                started += 1;
                killed.add(n, Arc::clone(&stuck), now);
            }
        }
        assert_eq!(started, 4, "only the commands started within the grace period");
    }

    #[test]
    fn command_that_cannot_start_fails_unless_the_host_lacks_resources() {
        let of = |end| outcome(end, None, &misc("/etc/check"));
        assert!(matches!(of(RunResult::NotStarted(nix::libc::ENOENT)), Outcome::Fail(_)));
        assert!(matches!(of(RunResult::NotStarted(nix::libc::EACCES)), Outcome::Fail(_)));
        assert!(matches!(of(RunResult::NotStarted(nix::libc::EAGAIN)), Outcome::Unknown(_)));
        assert!(matches!(of(RunResult::Status(127)), Outcome::Fail(_)));
    }
}

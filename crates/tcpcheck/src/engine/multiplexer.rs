//! Starts each attempt when it is due, multiplexes all attempts in one epoll set, and enforces their timeouts.

use std::collections::BTreeSet;
use std::io;
use std::net::IpAddr;
use std::os::fd::AsFd;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use lvs_core::compatibility::Compatibility;
use lvs_core::conf::model::{BfdSession, TrackFile};
use lvs_core::runtime::bfd::BfdSessions;
use lvs_core::runtime::track_file::TrackedFiles;
use lvs_core::sys::clock;
use lvs_core::sys::poll::{Event, Interest, Poll};
use lvs_core::time::Time;

use crate::allowed_scripts::Programs;
use crate::checks::Task;
use crate::checks::datagram::{DatagramRequest, DatagramRequests};
use crate::checks::misc::Commands;
use crate::checks::outcome::{Outcome, Progress, Reason};
use crate::checks::ping::{Ping, Pings};
use crate::checks::tcp_attempt::Attempt;
use crate::checks::via_vip::{self, FrameProbes, HostQuery};
use crate::engine::concurrency_limit::DescriptorBudget;
use crate::engine::timer_heap::Timers;
use crate::engine::wait_clock::WaitClock;

/// The first epoll token available for the caller's own descriptors.
pub(crate) const FIRST_CALLER_TOKEN: u64 = 1 << 32;
/// The first epoll token for the sockets of [`DatagramRequests`].
pub(super) const DATAGRAMS: u64 = 1 << 36;
/// The first epoll token for the sockets of [`Pings`].
pub(super) const PINGS: u64 = 1 << 40;
/// The first epoll token for the packet sockets of [`FrameProbes`].
pub(super) const CHANNELS: u64 = 1 << 48;
/// The epoll token of [`BfdSessions`].
const BFD: u64 = CHANNELS - 3;
/// The epoll token of [`TrackedFiles`].
const FILES: u64 = CHANNELS - 2;
/// The epoll token of [`Commands`].
const COMMANDS: u64 = CHANNELS - 1;

/// A finished attempt.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Finished {
    /// The number of the check.
    pub check: u32,
    pub outcome: Outcome,
    /// When the attempt finished.
    pub at: Time,
}

/// Runs the attempts of all checks.
pub(crate) struct Engine {
    pub(super) poll: Poll,
    events: Vec<Event>,
    /// One timer per check: the deadline of its attempt in flight, or else the start of its next attempt.
    pub(super) timers: Timers,
    /// When each attempt that has had no response yet becomes late. These timers do not end [`Self::run_once`].
    pub(super) handshake_timers: Timers,
    /// How long each attempt in flight has waited. Its timers do not end [`Self::run_once`] either.
    pub(crate) waits: WaitClock,
    pub(super) slots: Vec<Slot>,
    /// Checks whose connections were started and are not in the epoll set yet.
    pub(super) unwatched: Vec<u32>,
    /// The `--via vip` attempts in flight.
    pub(super) frame_probes: FrameProbes,
    pub(super) pings: Pings,
    /// The UDP_CHECK and DNS_CHECK requests in flight.
    pub(super) datagrams: DatagramRequests,
    /// The files of FILE_CHECKs.
    pub(super) files: TrackedFiles,
    /// The sessions of BFD_CHECKs.
    pub(super) bfd: BfdSessions,
    /// The running MISC_CHECK commands.
    pub(super) commands: Commands,
    pub(super) budget: DescriptorBudget,
}

/// The engine's state for one check.
pub(super) struct Slot {
    pub(super) task: Option<Arc<Task>>,
    pub(super) timeout: Duration,
    pub(super) state: State,
}

/// What a check is doing.
pub(super) enum State {
    /// The check is not due.
    Idle,
    /// The check is due and waits for a descriptor.
    Queued,
    /// An attempt is in flight and started at this time.
    InFlight(Running, Time),
}

/// A handle to an attempt in flight.
pub(super) enum Running {
    /// A TCP, HTTP or SMTP attempt, which owns its socket.
    Connection(Attempt),
    /// A `--via vip` attempt, identified by its source port.
    Frame(u16),
    Host(HostQuery),
    Ping(Ping),
    DatagramRequest(DatagramRequest),
    /// A MISC_CHECK command, identified by its job number.
    Command(u64),
}

/// Raises the descriptor limit for this many attempts if permitted, and returns how many can run concurrently.
pub(crate) fn limit(attempts: usize) -> io::Result<usize> {
    DescriptorBudget::new(attempts).map(|budget| budget.limit())
}

impl Engine {
    /// Creates an engine sized for this many checks, raising the descriptor limit if permitted.
    pub(crate) fn new(checks: usize) -> io::Result<Self> {
        let budget = DescriptorBudget::new(checks)?;
        let (poll, commands) = (Poll::new()?, Commands::new()?);
        poll.add(&commands, COMMANDS, Interest::Read)?;
        Ok(Self {
            poll,
            events: Vec::new(),
            timers: Timers::default(),
            handshake_timers: Timers::default(),
            waits: WaitClock::default(),
            slots: Vec::with_capacity(checks),
            unwatched: Vec::new(),
            frame_probes: FrameProbes::default(),
            pings: Pings::default(),
            datagrams: DatagramRequests::default(),
            files: TrackedFiles::default(),
            bfd: BfdSessions::default(),
            commands,
            budget,
        })
    }

    /// Sets the programs that MISC_CHECKs may run.
    pub(crate) fn set_programs(&mut self, programs: Arc<Programs>) {
        self.commands.set_programs(programs);
    }

    /// Asks the running MISC_CHECK commands to exit, because the daemon is stopping.
    pub(crate) fn terminate_commands(&mut self) {
        self.commands.terminate_all();
    }

    /// Sets the configured VIPs, which `--via vip` must not use as source addresses.
    pub(crate) fn set_vips(&mut self, vips: BTreeSet<IpAddr>) {
        self.frame_probes.set_vips(vips);
    }

    /// Sets the files of FILE_CHECKs.
    pub(crate) fn set_files(&mut self, files: &[TrackFile], compatibility: Compatibility) {
        self.files.set_compatibility(compatibility);
        let poll = &self.poll;
        self.files.configure(files, clock::now(), |fd| poll.add(fd, FILES, Interest::Read));
    }

    /// Sets the path of BIRD's control socket for BFD_CHECKs.
    pub(crate) fn set_bird_socket(&mut self, path: Option<&Path>) {
        self.bfd.set_socket(path);
    }

    /// Sets the sessions of BFD_CHECKs.
    pub(crate) fn set_bfd_sessions(&mut self, sessions: &[BfdSession]) {
        let poll = &self.poll;
        self.bfd.configure(sessions, |fd| poll.add(fd, BFD, Interest::Read));
    }

    /// Rereads the tracked files and immediately runs the checks of those that changed.
    fn read_files(&mut self, now: Time) {
        let changed = self.files.process_events(now);
        if !changed.is_empty() {
            self.run_now(
                now,
                |task| matches!(task, Task::File(f) if changed.iter().any(|(name, _)| *name == *f.file.name)),
            );
        }
    }

    /// Reads the BFD session states and immediately runs the checks of those that changed.
    fn read_bfd_sessions(&mut self, now: Time) {
        let changed = self.bfd.process_events();
        if !changed.is_empty() {
            self.run_now(
                now,
                |task| matches!(task, Task::Bfd(b) if changed.iter().any(|(name, _)| *name == *b.name)),
            );
        }
    }

    fn run_now(&mut self, now: Time, wanted: impl Fn(&Task) -> bool) {
        for (check, slot) in (0..).zip(&self.slots) {
            if slot.task.as_deref().is_some_and(&wanted) {
                self.timers.set(check, now);
            }
        }
    }

    /// Sets the task of a check, which is idle until it is scheduled. Checks are numbered from 0.
    pub(crate) fn set_task(&mut self, check: u32, task: Arc<Task>, timeout: Duration) {
        while self.slots.len() <= check as usize {
            self.slots.push(Slot { task: None, timeout, state: State::Idle });
        }
        self.stop(check);
        let slot = &mut self.slots[check as usize];
        (slot.task, slot.timeout) = (Some(task), timeout);
    }

    /// Schedules the next attempt of a check, unless one is in flight.
    pub(crate) fn schedule(&mut self, check: u32, at: Time) {
        if !matches!(self.slots[check as usize].state, State::InFlight(..)) {
            self.timers.set(check, at);
        }
    }

    /// Cancels a check's current and scheduled attempts.
    pub(crate) fn stop(&mut self, check: u32) {
        self.timers.remove(check);
        self.finish_attempt(check, false, clock::now());
    }

    /// Returns the maximum number of concurrent attempts.
    pub(crate) fn limit(&self) -> usize {
        self.budget.limit()
    }

    /// Returns the number of attempts in flight.
    pub(crate) fn in_flight(&self) -> usize {
        self.budget.in_flight()
    }

    /// Returns true if an attempt had to wait for a descriptor since the last call.
    pub(crate) fn take_shortage(&mut self) -> bool {
        self.budget.take_shortage()
    }

    /// Adds a descriptor of the caller to the epoll set. [`Self::run_once`] returns its events.
    pub(crate) fn watch(&self, fd: impl AsFd, token: u64, interest: Interest) -> io::Result<()> {
        self.poll.add(fd, token, interest)
    }

    /// Waits for an event, a timer or `until`. Appends finished attempts to `done` and the caller's events to `ready`.
    pub(crate) fn run_once(
        &mut self,
        until: Option<Time>,
        done: &mut Vec<Finished>,
        ready: &mut Vec<Event>,
    ) -> io::Result<()> {
        let own = if self.budget.can_start() { Some(Time::ZERO) } else { self.timers.next() };
        let deadline =
            [own, until, self.files.deadline(), self.commands.deadline()].into_iter().flatten().min();
        let mut events = std::mem::take(&mut self.events);
        let waited = self.poll.wait(deadline, &mut events);
        let now = clock::now();
        for event in &events {
            match u32::try_from(event.token) {
                Ok(check) => self.progress(check, *event, now, done),
                Err(_) if event.token == COMMANDS => self.reap_commands(now, done),
                Err(_) if event.token == FILES => self.read_files(now),
                Err(_) if event.token == BFD => self.read_bfd_sessions(now),
                Err(_) if event.token >= CHANNELS => self.receive_frames(event.token - CHANNELS, now, done),
                Err(_) if event.token >= DATAGRAMS => self.receive_answers(*event, now, done),
                Err(_) => ready.push(*event),
            }
        }
        self.events = events;
        waited?;
        if self.files.deadline().is_some_and(|due| due <= now) {
            self.read_files(now);
        }
        self.commands.kill_overdue(now);
        self.handle_due(now, done);
        self.start_queued(done);
        self.poll_unwatched(done);
        Ok(())
    }

    pub(super) fn progress(&mut self, check: u32, event: Event, now: Time, done: &mut Vec<Finished>) {
        let Some(slot) = self.slots.get_mut(check as usize) else { return };
        let State::InFlight(Running::Connection(attempt), since) = &mut slot.state else { return };
        self.handshake_timers.remove(check);
        match attempt.ready(event, now.since(*since)) {
            Progress::Wait => {}
            Progress::RestartTimeout => self.timers.set(check, now + slot.timeout),
            Progress::Watch(interest) => {
                let modified = self.poll.modify(&*attempt, u64::from(check), interest);
                if let Err(e) = modified {
                    self.report(check, Outcome::from_error(&e), now, done);
                }
            }
            Progress::WatchNew(interest) => match self.poll.add(&*attempt, u64::from(check), interest) {
                // As in keepalived, the timeout applies to each page.
                Ok(()) => self.timers.set(check, now + slot.timeout),
                Err(e) => self.report(check, Outcome::from_error(&e), now, done),
            },
            Progress::Switch => {
                let Attempt::HttpCheck(fetch) = attempt else { return };
                if let Err(e) = fetch.switch(&self.poll, u64::from(check)) {
                    self.report(check, Outcome::from_error(&e), now, done);
                }
            }
            Progress::Done(outcome) => self.report(check, outcome, now, done),
        }
    }

    /// Reads the responses on a packet socket of [`FrameProbes`].
    fn receive_frames(&mut self, link: u64, now: Time, done: &mut Vec<Finished>) {
        for (check, refused) in self.frame_probes.receive(u32::try_from(link).unwrap_or(u32::MAX)) {
            let State::InFlight(_, since) = &self.slots[check as usize].state else { continue };
            let passed = Outcome::pass(now.since(*since));
            let outcome = if refused { Outcome::Fail(Reason::Refused) } else { passed };
            self.report(check, outcome, now, done);
        }
    }

    /// Reads the responses on a socket of [`Pings`] or [`DatagramRequests`].
    fn receive_answers(&mut self, event: Event, now: Time, done: &mut Vec<Finished>) {
        let answers = match event.token.checked_sub(PINGS) {
            Some(socket) => self.pings.receive(socket, event),
            None => self.datagrams.receive(event.token - DATAGRAMS, event),
        };
        for (check, failure) in answers {
            let State::InFlight(_, since) = &self.slots[check as usize].state else { continue };
            let outcome = failure.unwrap_or_else(|| Outcome::pass(now.since(*since)));
            self.report(check, outcome, now, done);
        }
    }

    /// Reports the outcomes of MISC_CHECK commands that have exited.
    fn reap_commands(&mut self, now: Time, done: &mut Vec<Finished>) {
        for (check, mut outcome) in self.commands.ended() {
            let State::InFlight(_, since) = &self.slots[check as usize].state else { continue };
            if let Outcome::Pass { latency, .. } = &mut outcome {
                *latency = now.since(*since);
            }
            self.report(check, outcome, now, done);
        }
    }

    pub(super) fn report(&mut self, check: u32, outcome: Outcome, at: Time, done: &mut Vec<Finished>) {
        self.timers.remove(check);
        self.finish_attempt(check, matches!(outcome, Outcome::Fail(_)), at);
        done.push(Finished { check, outcome, at });
    }

    fn finish_attempt(&mut self, check: u32, failed: bool, now: Time) {
        let slot = &mut self.slots[check as usize];
        if let State::InFlight(attempt, _) = std::mem::replace(&mut slot.state, State::Idle) {
            match attempt {
                Running::Connection(_) => {}
                Running::Frame(port) => self.frame_probes.end(port, failed),
                Running::Host(query) => self.frame_probes.end_host_query(query, failed),
                Running::Ping(ping) => self.pings.end(ping),
                Running::DatagramRequest(request) => self.datagrams.end(request, failed),
                Running::Command(number) => self.commands.terminate(number, now),
            }
            self.handshake_timers.remove(check);
            self.waits.stop(check);
            self.budget.release();
        }
    }

    fn handle_due(&mut self, now: Time, done: &mut Vec<Finished>) {
        while let Some(check) = self.timers.pop_due(now) {
            let slot = &mut self.slots[check as usize];
            match &slot.state {
                State::InFlight(Running::Frame(port), _)
                    if self.frame_probes.has_stopped_listening(*port) =>
                {
                    self.report(check, Outcome::Fail(Reason::Refused), now, done);
                }
                State::InFlight(Running::Frame(port), since) if now < *since + slot.timeout => {
                    let (port, end) = (*port, *since + slot.timeout);
                    // Ignore errors, because a later retransmission may succeed.
                    let _ = self.frame_probes.retransmit(port);
                    self.timers.set(check, end.min(now + via_vip::RETRANSMIT_INTERVAL));
                }
                State::InFlight(Running::Frame(port), _) => {
                    let reason = self.frame_probes.timeout_reason(*port);
                    self.report(check, Outcome::Fail(reason), now, done);
                }
                State::InFlight(Running::Host(query), since) if now < *since + slot.timeout => {
                    let _ = self.frame_probes.ask_host_again(*query);
                    self.timers.set(check, (*since + slot.timeout).min(now + via_vip::RETRANSMIT_INTERVAL));
                }
                State::InFlight(Running::Host(_), _) => {
                    self.report(check, Outcome::Fail(Reason::NoArpReply), now, done);
                }
                State::InFlight(Running::Ping(_), _) => {
                    let outcome = Outcome::Fail(Reason::Silent(slot.timeout));
                    self.report(check, outcome, now, done);
                }
                State::InFlight(Running::DatagramRequest(request), _) => {
                    let outcome = self.datagrams.timeout_outcome(*request, slot.timeout);
                    self.report(check, outcome, now, done);
                }
                State::InFlight(Running::Command(number), _) => {
                    let outcome = self.commands.timeout_outcome(*number);
                    self.report(check, outcome, now, done);
                }
                State::InFlight(Running::Connection(attempt), _) => {
                    let outcome = attempt.timed_out(slot.timeout);
                    self.report(check, outcome, now, done);
                }
                State::Idle => {
                    slot.state = State::Queued;
                    self.budget.enqueue(check);
                }
                State::Queued => {}
            }
        }
    }
}

#[cfg(test)]
mod tests;

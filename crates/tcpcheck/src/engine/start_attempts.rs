//! Starts queued attempts in bursts, and immediately finishes those that connect during the burst.

use std::io;
use std::os::fd::AsFd;
use std::sync::Arc;
use std::time::Duration;

use lvs_core::sys::clock;
use lvs_core::sys::poll::{self, Interest};
use lvs_core::sys::socket::tcp::Dial;
use lvs_core::time::Time;

use super::late_handshakes::LATE_AFTER;
use super::{CHANNELS, DATAGRAMS, Engine, Finished, PINGS, Running, State};
use crate::checks::datagram::{Expected, dns, udp};
use crate::checks::outcome::{Outcome, Reason};
use crate::checks::tcp_attempt::{Attempt, Started};
use crate::checks::{Task, VipCheck, bfd, misc, via_vip};

/// The maximum number of attempts started before the engine polls for responses again.
const MAX_BURST: usize = 256;
/// The number of new connections that share one poll(2). More would save little and would inflate the measured latency of
/// the first one.
const POLL_BATCH_SIZE: usize = 32;

/// The result of starting an attempt.
enum Launch {
    /// The attempt finished immediately.
    Done(Outcome),
    /// The attempt is in flight. The optional duration is the time until its first retransmission.
    InFlight(Running, Option<Duration>),
    /// The attempt is connecting and is not in the epoll set yet.
    Unwatched(Attempt),
}

impl Engine {
    /// Starts the checks that wait for a descriptor.
    pub(super) fn start_queued(&mut self, done: &mut Vec<Finished>) {
        for _ in 0..MAX_BURST {
            let Some(check) = self.budget.dequeue() else { break };
            // It may have been stopped while it waited.
            if matches!(self.slots[check as usize].state, State::Queued) && !self.start(check, done) {
                break;
            }
            if self.unwatched.len() >= POLL_BATCH_SIZE {
                self.poll_unwatched(done);
            }
        }
        self.budget.record_shortage();
    }

    /// Starts an attempt. Returns false if no descriptor was available and the check was requeued.
    fn start(&mut self, check: u32, done: &mut Vec<Finished>) -> bool {
        let now = clock::now();
        let slot = &mut self.slots[check as usize];
        slot.state = State::Idle;
        let Some(task) = slot.task.clone() else { return true };
        match self.launch(check, &task, now) {
            Ok(Launch::InFlight(attempt, retransmit)) => {
                let timeout = self.mark_started(check, attempt, now);
                self.timers.set(check, now + retransmit.unwrap_or(timeout).min(timeout));
            }
            Ok(Launch::Unwatched(attempt)) => {
                self.mark_started(check, Running::Connection(attempt), now);
                self.unwatched.push(check);
            }
            Err(e) if is_out_of_descriptors(&e) && self.budget.in_flight() > 0 => {
                self.slots[check as usize].state = State::Queued;
                self.budget.put_back(check);
                return false;
            }
            Ok(Launch::Done(outcome)) => done.push(Finished { check, outcome, at: now }),
            Err(e) => done.push(Finished { check, outcome: Outcome::from_error(&e), at: now }),
        }
        true
    }

    /// Marks an attempt as in flight and returns its timeout.
    fn mark_started(&mut self, check: u32, attempt: Running, now: Time) -> Duration {
        let slot = &mut self.slots[check as usize];
        slot.state = State::InFlight(attempt, now);
        self.handshake_timers.set(check, now + LATE_AFTER);
        self.waits.start(check, now);
        self.budget.take();
        slot.timeout
    }

    fn launch(&mut self, check: u32, task: &Task, now: Time) -> io::Result<Launch> {
        let dial = match task {
            Task::Tcp(dial) => dial,
            Task::Vip(via) => match self.probe_by_frame(check, via, now)? {
                Some(launched) => return Ok(launched),
                None => &via.dial,
            },
            Task::Http(http) => return self.register_session(check, Attempt::fetch(http)?),
            Task::Smtp(smtp) => return self.register_session(check, Attempt::smtp_session(smtp)?),
            Task::Udp(udp) => {
                let default = udp::default_payload(now);
                let payload = udp.payload.as_deref().unwrap_or(&default);
                return self.send_datagram(check, (&udp.dial, payload), Expected::Datagram(Arc::clone(udp)));
            }
            Task::Dns(dns) => {
                let id = dns::transaction_id(now);
                return self.send_datagram(
                    check,
                    (&dns.dial, &dns.query(id)),
                    Expected::Dns(Arc::clone(dns), id),
                );
            }
            Task::Ping(dial) => return Ok(self.ping(check, dial)),
            Task::Host(dial) => {
                return Ok(match self.frame_probes.ask_host(check, dial.to.addr, &self.poll, CHANNELS)? {
                    Some(query) => Launch::InFlight(Running::Host(query), Some(via_vip::RETRANSMIT_INTERVAL)),
                    None => self.ping(check, dial),
                });
            }
            Task::Bfd(session) => return Ok(Launch::Done(bfd::outcome_for(self.bfd.state(&session.name)))),
            Task::File(file) => {
                return Ok(Launch::Done(file.outcome_for(self.files.number(&file.file.name))));
            }
            Task::Misc(misc) => {
                return Ok(match self.commands.start(check, misc, now)? {
                    misc::Started::Done(outcome) => Launch::Done(outcome),
                    misc::Started::Running(number) => Launch::InFlight(Running::Command(number), None),
                });
            }
        };

        Ok(match Attempt::connect(dial)? {
            Started::Done(outcome) => Launch::Done(outcome),
            Started::Pending(attempt) => Launch::Unwatched(attempt),
        })
    }

    fn ping(&mut self, check: u32, dial: &Dial) -> Launch {
        match self.pings.start(check, dial, &self.poll, PINGS) {
            Ok(ping) => Launch::InFlight(Running::Ping(ping), None),
            Err(outcome) => Launch::Done(outcome),
        }
    }

    fn send_datagram(
        &mut self,
        check: u32,
        datagram: (&Dial, &[u8]),
        wanted: Expected,
    ) -> io::Result<Launch> {
        let request = self.datagrams.start(check, datagram, wanted, &self.poll, DATAGRAMS)?;
        Ok(Launch::InFlight(Running::DatagramRequest(request), None))
    }

    /// Registers the connection of a multi-step check (HTTP or SMTP) with epoll.
    fn register_session(&self, check: u32, attempt: Attempt) -> io::Result<Launch> {
        self.poll.add(&attempt, u64::from(check), attempt.interest())?;
        Ok(Launch::InFlight(Running::Connection(attempt), None))
    }

    /// Starts a `--via vip` attempt. Returns `None` if the check must connect to the server's own address instead.
    fn probe_by_frame(&mut self, check: u32, via: &VipCheck, now: Time) -> io::Result<Option<Launch>> {
        Ok(match self.frame_probes.start(check, via, now, &self.poll, CHANNELS)? {
            Ok(port) => {
                Some(Launch::InFlight(Running::Frame(port), Some(via_vip::first_retransmission(via))))
            }
            Err(why) => via.needs_proof.then_some(Launch::Done(Outcome::Fail(Reason::NoFrames(why)))),
        })
    }

    /// Finishes the attempts that have already connected, and registers the rest with epoll.
    ///
    /// Nearby servers respond within the burst, so one poll(2) replaces two epoll_ctl(2) calls and a timer for each.
    pub(super) fn poll_unwatched(&mut self, done: &mut Vec<Finished>) {
        if self.unwatched.is_empty() {
            return;
        }
        let mut unwatched = std::mem::take(&mut self.unwatched);
        let pending = unwatched.drain(..).filter_map(|check| Some((check, self.attempt(check)?.as_fd())));
        let (checks, attempts): (Vec<_>, Vec<_>) = pending.unzip();
        // If poll(2) fails, all attempts are registered with epoll.
        let seen = poll::poll_now(attempts.into_iter(), Interest::Write).unwrap_or_default();
        let now = clock::now();
        for (i, check) in checks.into_iter().enumerate() {
            match seen.get(i).filter(|event| event.is_any()) {
                Some(event) => self.progress(check, *event, now, done),
                None => self.watch_attempt(check, now, done),
            }
        }
        self.unwatched = unwatched;
    }

    fn attempt(&self, check: u32) -> Option<&Attempt> {
        match &self.slots[check as usize].state {
            State::InFlight(Running::Connection(attempt), _) => Some(attempt),
            _ => None,
        }
    }

    /// Registers a connection with epoll and sets its deadline.
    fn watch_attempt(&mut self, check: u32, now: Time, done: &mut Vec<Finished>) {
        let slot = &self.slots[check as usize];
        let State::InFlight(Running::Connection(attempt), since) = &slot.state else { return };
        match self.poll.add(attempt, u64::from(check), attempt.interest()) {
            Ok(()) => self.timers.set(check, *since + slot.timeout),
            Err(e) => self.report(check, Outcome::from_error(&e), now, done),
        }
    }
}

fn is_out_of_descriptors(e: &io::Error) -> bool {
    matches!(e.raw_os_error(), Some(23 | 24))
}

//! Waiting: file descriptors, one deadline and signals, in one thread, without a runtime.

use std::io;
use std::mem::MaybeUninit;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::time::Duration;

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::signal::{SigSet, Signal};
use nix::sys::signalfd::{SfdFlags, SignalFd};
use rustix::event::epoll::{self, CreateFlags, EventData, EventFlags};
use rustix::io::Errno;
use rustix::time::{
    Itimerspec, TimerfdClockId, TimerfdFlags, TimerfdTimerFlags, Timespec, timerfd_create, timerfd_settime,
};

use crate::time::Time;

/// The timer's own token, which no caller may use.
const TIMER: u64 = u64::MAX;
/// No time: a wait of it does not wait, a timer of it is off.
const ZERO: Timespec = Timespec { tv_sec: 0, tv_nsec: 0 };

/// What to wait for on a descriptor.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Interest {
    /// Something to read.
    Read,
    /// Room to write, or a connection that is made or refused.
    Write,
    /// Either.
    Both,
}

impl Interest {
    fn flags(self) -> EventFlags {
        match self {
            Self::Read => EventFlags::IN,
            Self::Write => EventFlags::OUT,
            Self::Both => EventFlags::IN | EventFlags::OUT,
        }
    }

    fn poll_flags(self) -> PollFlags {
        match self {
            Self::Read => PollFlags::POLLIN,
            Self::Write => PollFlags::POLLOUT,
            Self::Both => PollFlags::POLLIN | PollFlags::POLLOUT,
        }
    }
}

/// What happened on a descriptor.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Event {
    /// The token that the descriptor was added with.
    pub token: u64,
    /// It can be read.
    pub readable: bool,
    /// It can be written.
    pub writable: bool,
    /// It has an error, or the other end is gone.
    pub closed: bool,
}

impl Event {
    /// Whether anything happened at all.
    pub fn is_any(self) -> bool {
        self.readable || self.writable || self.closed
    }
}

/// Waits for descriptors and for one deadline.
///
/// The deadline is an absolute timerfd, exact to the kernel's timer and not to epoll's milliseconds; it costs a
/// system call only when it changes. Waiting is inlined: after a sleep each page of code costs a daemon more than the instructions on it.
pub struct Poll {
    epoll: OwnedFd,
    timer: OwnedFd,
    armed: Option<Time>,
}

impl Poll {
    /// An empty set. Errors: the process is out of descriptors.
    pub fn new() -> io::Result<Self> {
        let epoll = epoll::create(CreateFlags::CLOEXEC)?;
        let timer =
            timerfd_create(TimerfdClockId::Monotonic, TimerfdFlags::CLOEXEC | TimerfdFlags::NONBLOCK)?;
        // Edge-triggered: an expiry is reported once and never has to be read away.
        epoll::add(&epoll, &timer, EventData::new_u64(TIMER), EventFlags::IN | EventFlags::ET)?;
        Ok(Self { epoll, timer, armed: None })
    }

    /// Watches a descriptor until it is closed; `token` comes back in its events and is not `u64::MAX`.
    pub fn add(&self, fd: impl AsFd, token: u64, interest: Interest) -> io::Result<()> {
        Ok(epoll::add(&self.epoll, fd, EventData::new_u64(token), interest.flags())?)
    }

    /// Changes what is waited for.
    pub fn modify(&self, fd: impl AsFd, token: u64, interest: Interest) -> io::Result<()> {
        Ok(epoll::modify(&self.epoll, fd, EventData::new_u64(token), interest.flags())?)
    }

    /// Forgets a descriptor that stays open.
    pub fn remove(&self, fd: impl AsFd) -> io::Result<()> {
        Ok(epoll::delete(&self.epoll, fd)?)
    }

    /// Waits until something happens or the deadline has come, and appends what happened to `events`, which is
    /// cleared first. An interrupted wait or a deadline appends nothing.
    #[inline(always)]
    pub fn wait(&mut self, deadline: Option<Time>, events: &mut Vec<Event>) -> io::Result<()> {
        self.arm(deadline)?;
        self.take(None, events)
    }

    /// What has happened already, without waiting; as [`Poll::wait`] otherwise.
    pub fn ready(&mut self, events: &mut Vec<Event>) -> io::Result<()> {
        self.take(Some(&ZERO), events)
    }

    #[inline(always)]
    fn take(&mut self, timeout: Option<&Timespec>, events: &mut Vec<Event>) -> io::Result<()> {
        events.clear();
        let mut room = [MaybeUninit::uninit(); 256];
        let (happened, _) = match epoll::wait(&self.epoll, &mut room, timeout) {
            Err(Errno::INTR) => return Ok(()),
            other => other?,
        };
        for e in happened {
            if e.data.u64() == TIMER {
                self.armed = None;
            } else {
                events.push(event(e));
            }
        }
        Ok(())
    }

    #[inline(always)]
    fn arm(&mut self, deadline: Option<Time>) -> io::Result<()> {
        if self.armed == deadline {
            return Ok(());
        }
        let once = Itimerspec { it_interval: ZERO, it_value: deadline.map_or(ZERO, timespec) };
        timerfd_settime(&self.timer, TimerfdTimerFlags::ABSTIME, &once)?;
        self.armed = deadline;
        Ok(())
    }
}

/// Readable when one of its descriptors is ready: a set can be watched by another set.
impl AsFd for Poll {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.epoll.as_fd()
    }
}

/// Whether a read would return at once: with data, with the end, or with an error.
pub fn readable(fd: impl AsFd) -> bool {
    readable_within(fd, Duration::ZERO)
}

/// Whether a read would return within this time.
pub fn readable_within(fd: impl AsFd, patience: Duration) -> bool {
    let mut one = [PollFd::new(fd.as_fd(), PollFlags::POLLIN)];
    // An error is the read's to tell.
    poll(&mut one, PollTimeout::try_from(patience).unwrap_or(PollTimeout::MAX)).is_ok_and(|ready| ready > 0)
}

/// What holds for each of these descriptors now, without waiting: an event for each, in their order, with its place as
/// the token. One system call for all, where a set takes one for each and more to watch it.
pub fn glance<'a>(fds: impl Iterator<Item = BorrowedFd<'a>>, interest: Interest) -> io::Result<Vec<Event>> {
    let mut all: Vec<_> = fds.map(|fd| PollFd::new(fd, interest.poll_flags())).collect();
    poll(&mut all, PollTimeout::ZERO)?;
    Ok((0..).zip(&all).map(|(place, fd)| seen(place, fd)).collect())
}

fn seen(place: u64, fd: &PollFd<'_>) -> Event {
    let flags = fd.revents().unwrap_or(PollFlags::empty());
    Event {
        token: place,
        readable: flags.contains(PollFlags::POLLIN),
        writable: flags.contains(PollFlags::POLLOUT),
        closed: flags.intersects(PollFlags::POLLERR | PollFlags::POLLHUP | PollFlags::POLLNVAL),
    }
}

fn event(e: &epoll::Event) -> Event {
    let flags = e.flags;
    let closed = flags.intersects(EventFlags::ERR | EventFlags::HUP);
    Event {
        token: e.data.u64(),
        readable: flags.contains(EventFlags::IN),
        writable: flags.contains(EventFlags::OUT),
        closed,
    }
}

/// An absolute time for the timer. Zero would disarm it, so the first nanosecond stands for it.
fn timespec(t: Time) -> Timespec {
    let nanos = t.as_nanos().max(1);
    let part = |n: u64| i64::try_from(n).unwrap_or(i64::MAX);
    Timespec { tv_sec: part(nanos / 1_000_000_000), tv_nsec: part(nanos % 1_000_000_000) }
}

/// Signals as something to read instead of something that interrupts.
///
/// The signals are blocked for the calling thread and every thread that it starts later, and for every program that is
/// started without [`crate::sys::process::child::unburden`].
pub struct Signals {
    mask: SigSet,
    fd: SignalFd,
}

impl Signals {
    /// Takes over these signals.
    pub fn new(signals: &[Signal]) -> io::Result<Self> {
        let mask: SigSet = signals.iter().copied().collect();
        mask.thread_block()?;
        Ok(Self { fd: SignalFd::with_flags(&mask, SfdFlags::SFD_CLOEXEC | SfdFlags::SFD_NONBLOCK)?, mask })
    }

    /// Lets the next ones interrupt again.
    pub fn give_back(&self) -> io::Result<()> {
        Ok(self.mask.thread_unblock()?)
    }

    /// The next signal that has come, if any.
    pub fn next(&self) -> io::Result<Option<Signal>> {
        let info = self.fd.read_signal()?;
        Ok(info.and_then(|i| i32::try_from(i.ssi_signo).ok()).and_then(|n| Signal::try_from(n).ok()))
    }
}

impl AsFd for Signals {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.fd.as_fd()
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;
    use std::os::unix::net::UnixStream;
    use std::time::Duration;

    use super::*;
    use crate::sys::daemon::clock;

    #[test]
    fn a_deadline_is_never_early() {
        let mut poll = Poll::new().unwrap();
        let mut events = Vec::new();
        for micros in [1, 200, 3_000] {
            let deadline = clock::now() + Duration::from_micros(micros);
            poll.wait(Some(deadline), &mut events).unwrap();
            assert!(clock::now() >= deadline);
            assert_eq!(events, []);
        }
    }

    #[test]
    fn a_deadline_that_has_passed_does_not_wait() {
        let mut poll = Poll::new().unwrap();
        poll.wait(Some(Time::ZERO), &mut Vec::new()).unwrap();
    }

    #[test]
    fn signals_are_taken_over_and_given_back() {
        let blocked = || SigSet::thread_get_mask().unwrap().contains(Signal::SIGUSR2);
        let signals = Signals::new(&[Signal::SIGUSR2]).unwrap();
        assert!(blocked());
        nix::sys::signal::raise(Signal::SIGUSR2).unwrap();
        assert_eq!(signals.next().unwrap(), Some(Signal::SIGUSR2));
        signals.give_back().unwrap();
        assert!(!blocked());
    }

    #[test]
    fn readable_comes_with_its_token() {
        let (mut a, b) = UnixStream::pair().unwrap();
        let mut poll = Poll::new().unwrap();
        poll.add(&b, 7, Interest::Read).unwrap();
        a.write_all(b"x").unwrap();
        let mut events = Vec::new();
        poll.wait(None, &mut events).unwrap();
        assert_eq!(events, [Event { token: 7, readable: true, writable: false, closed: false }]);
    }

    #[test]
    fn a_glance_tells_of_each_in_their_order_and_does_not_wait() {
        let (idle, _other) = UnixStream::pair().unwrap();
        let (mut a, b) = UnixStream::pair().unwrap();
        a.write_all(b"x").unwrap();
        let (gone, peer) = UnixStream::pair().unwrap();
        drop(peer);
        let seen = glance([idle.as_fd(), b.as_fd(), gone.as_fd()].into_iter(), Interest::Read).unwrap();
        assert_eq!(seen.iter().map(|e| e.token).collect::<Vec<_>>(), [0, 1, 2]);
        assert_eq!(seen.iter().map(|e| e.is_any()).collect::<Vec<_>>(), [false, true, true]);
        assert_eq!(seen.iter().map(|e| e.closed).collect::<Vec<_>>(), [false, false, true]);
    }
}

//! A single-threaded event loop primitive: waits for file descriptors, one deadline and signals.

use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::epoll::{Epoll, EpollCreateFlags, EpollEvent, EpollFlags, EpollTimeout};
use nix::sys::signal::{SigSet, Signal};
use nix::sys::signalfd::{SfdFlags, SignalFd};
use nix::sys::time::TimeSpec;
use nix::sys::timerfd::{ClockId, Expiration, TimerFd, TimerFlags, TimerSetTimeFlags};

use crate::time::Time;

/// The timer's own token, which no caller may use.
const TIMER: u64 = u64::MAX;

/// What to wait for on a descriptor.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Interest {
    /// The descriptor is readable.
    Read,
    /// The descriptor is writable, or a pending connection has succeeded or failed.
    Write,
    /// The descriptor is readable or writable.
    Both,
}

impl Interest {
    fn flags(self) -> EpollFlags {
        match self {
            Self::Read => EpollFlags::EPOLLIN,
            Self::Write => EpollFlags::EPOLLOUT,
            Self::Both => EpollFlags::EPOLLIN | EpollFlags::EPOLLOUT,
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

/// The readiness of one descriptor.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Event {
    /// The token that the descriptor was added with.
    pub token: u64,
    /// The descriptor is readable.
    pub readable: bool,
    /// The descriptor is writable.
    pub writable: bool,
    /// The descriptor has an error, or the peer has hung up.
    pub closed: bool,
}

impl Event {
    /// Returns true if the descriptor is readable, writable or closed.
    pub fn is_any(self) -> bool {
        self.readable || self.writable || self.closed
    }
}

/// Waits for descriptors and for one deadline.
///
/// The deadline is an absolute timerfd, exact to the kernel's timer and not to epoll's milliseconds; it costs a
/// system call only when it changes.
pub struct Poll {
    epoll: Epoll,
    timer: TimerFd,
    armed: Option<Time>,
    buffer: Vec<EpollEvent>,
}

impl Poll {
    /// Creates an empty set. Fails if the process is out of descriptors.
    pub fn new() -> io::Result<Self> {
        let epoll = Epoll::new(EpollCreateFlags::EPOLL_CLOEXEC)?;
        let timer =
            TimerFd::new(ClockId::CLOCK_MONOTONIC, TimerFlags::TFD_CLOEXEC | TimerFlags::TFD_NONBLOCK)?;
        // Edge-triggered, so an expiry is reported once and the timer need not be read.
        epoll.add(&timer, EpollEvent::new(EpollFlags::EPOLLIN | EpollFlags::EPOLLET, TIMER))?;
        Ok(Self { epoll, timer, armed: None, buffer: vec![EpollEvent::empty(); 256] })
    }

    /// Registers a descriptor until it is closed. Its events carry `token`, which must not be `u64::MAX`.
    pub fn add(&self, fd: impl AsFd, token: u64, interest: Interest) -> io::Result<()> {
        Ok(self.epoll.add(fd, EpollEvent::new(interest.flags(), token))?)
    }

    /// Changes the token and interest of a registered descriptor.
    pub fn modify(&self, fd: impl AsFd, token: u64, interest: Interest) -> io::Result<()> {
        Ok(self.epoll.modify(fd, &mut EpollEvent::new(interest.flags(), token))?)
    }

    /// Unregisters a descriptor.
    pub fn remove(&self, fd: impl AsFd) -> io::Result<()> {
        Ok(self.epoll.delete(fd)?)
    }

    /// Waits for readiness or the deadline, and replaces the contents of `events`. After an interruption or a timeout,
    /// `events` is empty.
    pub fn wait(&mut self, deadline: Option<Time>, events: &mut Vec<Event>) -> io::Result<()> {
        self.arm(deadline)?;
        self.take(EpollTimeout::NONE, events)
    }

    /// Like [`Poll::wait`], but returns immediately.
    pub fn ready(&mut self, events: &mut Vec<Event>) -> io::Result<()> {
        self.take(EpollTimeout::ZERO, events)
    }

    fn take(&mut self, timeout: EpollTimeout, events: &mut Vec<Event>) -> io::Result<()> {
        events.clear();
        let count = match self.epoll.wait(&mut self.buffer, timeout) {
            Err(nix::errno::Errno::EINTR) => 0,
            other => other?,
        };
        for e in &self.buffer[..count] {
            if e.data() == TIMER {
                self.armed = None;
            } else {
                events.push(event(e));
            }
        }
        Ok(())
    }

    fn arm(&mut self, deadline: Option<Time>) -> io::Result<()> {
        if self.armed == deadline {
            return Ok(());
        }
        match deadline {
            None => self.timer.unset()?,
            Some(t) => {
                self.timer.set(Expiration::OneShot(timespec(t)), TimerSetTimeFlags::TFD_TIMER_ABSTIME)?;
            }
        }
        self.armed = deadline;
        Ok(())
    }
}

/// Readable when one of its descriptors is ready, so sets can be nested.
impl AsFd for Poll {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.epoll.0.as_fd()
    }
}

/// Returns true if a read would not block, because of data, end of file or an error.
pub fn readable(fd: impl AsFd) -> bool {
    readable_within(fd, Duration::ZERO)
}

/// Waits up to `timeout` and returns true if a read would not block.
pub fn readable_within(fd: impl AsFd, timeout: Duration) -> bool {
    let mut one = [PollFd::new(fd.as_fd(), PollFlags::POLLIN)];
    // The following read reports any error.
    poll(&mut one, PollTimeout::try_from(timeout).unwrap_or(PollTimeout::MAX)).is_ok_and(|ready| ready > 0)
}

/// Returns the current readiness of each descriptor, in order and with its index as the token. This takes one system
/// call, which is cheaper than registering short-lived descriptors with a [`Poll`].
pub fn poll_now<'a>(fds: impl Iterator<Item = BorrowedFd<'a>>, interest: Interest) -> io::Result<Vec<Event>> {
    let mut all: Vec<_> = fds.map(|fd| PollFd::new(fd, interest.poll_flags())).collect();
    poll(&mut all, PollTimeout::ZERO)?;
    Ok((0..).zip(&all).map(|(index, fd)| polled_event(index, fd)).collect())
}

fn polled_event(index: u64, fd: &PollFd<'_>) -> Event {
    let flags = fd.revents().unwrap_or(PollFlags::empty());
    Event {
        token: index,
        readable: flags.contains(PollFlags::POLLIN),
        writable: flags.contains(PollFlags::POLLOUT),
        closed: flags.intersects(PollFlags::POLLERR | PollFlags::POLLHUP | PollFlags::POLLNVAL),
    }
}

fn event(e: &EpollEvent) -> Event {
    let flags = e.events();
    let closed = flags.intersects(EpollFlags::EPOLLERR | EpollFlags::EPOLLHUP);
    Event {
        token: e.data(),
        readable: flags.contains(EpollFlags::EPOLLIN),
        writable: flags.contains(EpollFlags::EPOLLOUT),
        closed,
    }
}

/// Converts an absolute time for the timer. Zero would disarm it, so it becomes one nanosecond.
fn timespec(t: Time) -> TimeSpec {
    let nanos = t.as_nanos().max(1);
    let part = |n: u64| i64::try_from(n).unwrap_or(i64::MAX);
    TimeSpec::new(part(nanos / 1_000_000_000), part(nanos % 1_000_000_000))
}

/// Receives a chosen set of signals through a signalfd.
///
/// The signals are blocked for the calling thread and every thread that it starts later, and for every program that is
/// started without [`crate::sys::process::child::reset_sigmask_and_scheduler`].
pub struct Signals {
    mask: SigSet,
    fd: SignalFd,
}

impl Signals {
    /// Blocks `signals` and opens a descriptor that receives them.
    ///
    /// A signal that the process ignores, as under `nohup`, is left out, because the kernel would queue it once it is blocked.
    pub fn new(signals: &[Signal]) -> io::Result<Self> {
        let mask: SigSet = signals.iter().copied().filter(|signal| !is_ignored(*signal)).collect();
        mask.thread_block()?;
        Ok(Self { fd: SignalFd::with_flags(&mask, SfdFlags::SFD_CLOEXEC | SfdFlags::SFD_NONBLOCK)?, mask })
    }

    /// Unblocks the signals, which restores their normal delivery.
    pub fn unblock(&self) -> io::Result<()> {
        Ok(self.mask.thread_unblock()?)
    }

    /// Returns the next pending signal, if any.
    pub fn next(&self) -> io::Result<Option<Signal>> {
        let info = self.fd.read_signal()?;
        if info.is_some_and(|i| i.ssi_signo == Signal::SIGINT as u32 && i.ssi_code == nix::libc::SI_KERNEL) {
            CTRL_C_TYPED.store(true, Ordering::Relaxed);
        }
        Ok(info.and_then(|i| i32::try_from(i.ssi_signo).ok()).and_then(|n| Signal::try_from(n).ok()))
    }
}

#[allow(unsafe_code)]
fn is_ignored(signal: Signal) -> bool {
    // SAFETY: all zeros are a valid `sigaction`. Without a new action, the call only stores the current one there.
    unsafe {
        let mut current: nix::libc::sigaction = std::mem::zeroed();
        nix::libc::sigaction(signal as i32, std::ptr::null(), &raw mut current);
        current.sa_sigaction == nix::libc::SIG_IGN
    }
}

/// True once [`Signals`] has received a SIGINT from the terminal, as opposed to one that a program sent.
static CTRL_C_TYPED: AtomicBool = AtomicBool::new(false);

/// Terminates the process with SIGINT if Ctrl-C was typed while that signal was blocked.
#[cfg(feature = "cli")]
pub(crate) fn redeliver_ctrl_c() -> io::Result<()> {
    let signals = Signals::new(&[Signal::SIGINT])?;
    // The signal may have arrived after the command last looked for one.
    signals.next()?;
    if CTRL_C_TYPED.load(Ordering::Relaxed) {
        nix::sys::signal::raise(Signal::SIGINT)?;
        signals.unblock()?;
    }
    Ok(())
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
    use crate::sys::clock;

    #[test]
    fn deadline_never_fires_early() {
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
    fn past_deadline_returns_immediately() {
        let mut poll = Poll::new().unwrap();
        poll.wait(Some(Time::ZERO), &mut Vec::new()).unwrap();
    }

    #[test]
    fn signals_are_blocked_and_unblocked() {
        let blocked = || SigSet::thread_get_mask().unwrap().contains(Signal::SIGUSR2);
        let signals = Signals::new(&[Signal::SIGUSR2]).unwrap();
        assert!(blocked());
        nix::sys::signal::raise(Signal::SIGUSR2).unwrap();
        assert_eq!(signals.next().unwrap(), Some(Signal::SIGUSR2));
        signals.unblock().unwrap();
        assert!(!blocked());
    }

    #[test]
    fn event_carries_its_token() {
        let (mut a, b) = UnixStream::pair().unwrap();
        let mut poll = Poll::new().unwrap();
        poll.add(&b, 7, Interest::Read).unwrap();
        a.write_all(b"x").unwrap();
        let mut events = Vec::new();
        poll.wait(None, &mut events).unwrap();
        assert_eq!(events, [Event { token: 7, readable: true, writable: false, closed: false }]);
    }

    #[test]
    fn readiness_snapshot_keeps_order() {
        let (idle, _other) = UnixStream::pair().unwrap();
        let (mut a, b) = UnixStream::pair().unwrap();
        a.write_all(b"x").unwrap();
        let (gone, peer) = UnixStream::pair().unwrap();
        drop(peer);
        let events = poll_now([idle.as_fd(), b.as_fd(), gone.as_fd()].into_iter(), Interest::Read).unwrap();
        assert_eq!(events.iter().map(|e| e.token).collect::<Vec<_>>(), [0, 1, 2]);
        assert_eq!(events.iter().map(|e| e.is_any()).collect::<Vec<_>>(), [false, true, true]);
        assert_eq!(events.iter().map(|e| e.closed).collect::<Vec<_>>(), [false, false, true]);
    }
}

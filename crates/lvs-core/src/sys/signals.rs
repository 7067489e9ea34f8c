//! Maps signals to daemon commands, as keepalived does. A signal without a meaning never terminates a daemon.

use std::fmt;
use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::atomic::{AtomicI32, Ordering};

use nix::libc;
use nix::sys::signal::{SaFlags, SigAction, SigHandler, SigSet, Signal, sigaction};
use nix::sys::signalfd::{SfdFlags, SignalFd};
use nix::unistd::alarm;

/// The command that a signal stands for, in the order of keepalived's `--signum`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SignalCommand {
    /// Shut down.
    Stop,
    /// Reload the configuration.
    Reload,
    /// Dump the state to /tmp/keepalived.data.
    Data,
    /// Dump the counters to /tmp/keepalived.stats.
    Stats,
    /// Dump the counters and reset them.
    StatsClear,
    /// Dump the state as JSON to /tmp/keepalived.json.
    Json,
    /// The signal has no meaning and is ignored.
    Nothing,
}

/// A received signal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReceivedSignal {
    /// The signal number. Real-time signals are numbered by the sender's C library.
    pub number: i32,
    /// True if the parent process sent the signal.
    pub by_parent: bool,
}

impl ReceivedSignal {
    /// Creates a signal that did not come from the parent process.
    pub const fn new(number: i32) -> Self {
        Self { number, by_parent: false }
    }

    /// Returns the command that the signal stands for.
    pub fn command(self) -> SignalCommand {
        match self.number {
            libc::SIGTERM | libc::SIGINT => SignalCommand::Stop,
            libc::SIGHUP => SignalCommand::Reload,
            libc::SIGUSR1 => SignalCommand::Data,
            libc::SIGUSR2 => SignalCommand::Stats,
            // SIGRTMIN+2 of a sender with glibc, and of one with musl, whatever this program was built with.
            36 | 37 => SignalCommand::Json,
            // SIGRTMAX-1.
            63 => SignalCommand::StatsClear,
            _ => SignalCommand::Nothing,
        }
    }
}

impl ReceivedSignal {
    /// Forwards the signal to a child that has not been reaped yet.
    #[allow(unsafe_code)]
    pub fn forward_to(self, child: u32) {
        // SAFETY: `kill` takes only integers. The PID cannot be reused before the child is reaped.
        let _ = libc::pid_t::try_from(child).map(|pid| unsafe { libc::kill(pid, self.number) });
    }
}

/// Prints the signal's name, or its number if it has no name.
impl fmt::Display for ReceivedSignal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match Signal::try_from(self.number) {
            Ok(signal) => write!(f, "{signal}"),
            Err(_) => write!(f, "signal {}", self.number),
        }
    }
}

/// Signals that keep their default action: faults, job control, and those that do not terminate a process.
const UNHANDLED: [Signal; 15] = [
    Signal::SIGILL,
    Signal::SIGTRAP,
    Signal::SIGABRT,
    Signal::SIGBUS,
    Signal::SIGFPE,
    Signal::SIGSEGV,
    Signal::SIGSYS,
    Signal::SIGPIPE,
    Signal::SIGCHLD,
    Signal::SIGCONT,
    Signal::SIGTSTP,
    Signal::SIGTTIN,
    Signal::SIGTTOU,
    Signal::SIGURG,
    Signal::SIGWINCH,
];

/// Returns the signals that a daemon handles. This includes signals without a command, which would otherwise
/// terminate it.
pub(crate) fn handled() -> SigSet {
    let mut set = SigSet::all();
    UNHANDLED.into_iter().for_each(|signal| set.remove(signal));
    set
}

/// How long startup may continue after a stop signal. Startup should finish, because only then is the state that a
/// killed previous daemon left behind cleaned up.
const STARTUP_GRACE_SECS: u32 = 5;

/// The stop signal that arrived during startup, or 0.
static PENDING_STOP: AtomicI32 = AtomicI32::new(0);

/// Defers signals until the daemon calls [`Signals::take`]. A stop signal ends a hung startup after [`STARTUP_GRACE_SECS`].
#[allow(unsafe_code)]
pub(crate) fn hold() -> io::Result<()> {
    handled().thread_block()?;
    let action = SigAction::new(SigHandler::Handler(on_early_stop), SaFlags::SA_RESTART, SigSet::all());
    let mut stop_signals = SigSet::empty();
    for signal in [Signal::SIGTERM, Signal::SIGINT, Signal::SIGALRM] {
        // SAFETY: the handler does only what signal-safety(7) allows.
        unsafe { sigaction(signal, &action) }?;
        stop_signals.add(signal);
    }
    Ok(stop_signals.thread_unblock()?)
}

/// The signal handler that [`hold`] installs.
#[allow(unsafe_code)]
extern "C" fn on_early_stop(signal: i32) {
    if signal == libc::SIGALRM {
        // SAFETY: `_exit` is async-signal-safe and does not return.
        unsafe { libc::_exit(128 + PENDING_STOP.load(Ordering::Relaxed)) }
    }
    if PENDING_STOP.swap(signal, Ordering::Relaxed) == 0 {
        alarm::set(STARTUP_GRACE_SECS);
    }
}

/// Receives all of a daemon's signals through a signalfd.
pub struct Signals(SignalFd);

impl Signals {
    /// Blocks the signals for this thread and its future threads. A signal that arrived during startup stays pending.
    ///
    /// # Errors
    /// Out of descriptors.
    pub fn take() -> io::Result<Self> {
        let set = handled();
        set.thread_block()?;
        let signals = Self(SignalFd::with_flags(&set, SfdFlags::SFD_CLOEXEC | SfdFlags::SFD_NONBLOCK)?);
        let pending = PENDING_STOP.swap(0, Ordering::Relaxed);
        if pending != 0 {
            alarm::cancel();
            // Raise it again, so that it can be read from the descriptor.
            ReceivedSignal::new(pending).forward_to(std::process::id());
        }
        Ok(signals)
    }

    /// Returns the next pending signal without blocking.
    pub fn next(&self) -> Option<ReceivedSignal> {
        read(&self.0)
    }
}

/// Reads the next signal. Returns `None` if there is none or the read fails.
pub(crate) fn read(signals: &SignalFd) -> Option<ReceivedSignal> {
    let info = signals.read_signal().ok()??;
    let by_parent = info.ssi_pid == std::os::unix::process::parent_id();
    i32::try_from(info.ssi_signo).ok().map(|number| ReceivedSignal { number, by_parent })
}

impl AsFd for Signals {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The numbers are those of `keepalived --signum` (2.2.7) and `kill -l`.
    #[test]
    fn signals_match_keepalived() {
        let command = |number| ReceivedSignal::new(number).command();
        let known = [
            (15, SignalCommand::Stop),
            (1, SignalCommand::Reload),
            (10, SignalCommand::Data),
            (12, SignalCommand::Stats),
        ];
        known.iter().for_each(|(number, expected)| assert_eq!(command(*number), *expected));
        assert_eq!(
            (command(36), command(37), command(63)),
            (SignalCommand::Json, SignalCommand::Json, SignalCommand::StatsClear)
        );
        assert_eq!(
            (command(3), command(34), command(64)),
            (SignalCommand::Nothing, SignalCommand::Nothing, SignalCommand::Nothing)
        );
        assert_eq!(format!("{}, {}", ReceivedSignal::new(12), ReceivedSignal::new(36)), "SIGUSR2, signal 36");
    }

    #[test]
    fn all_terminating_signals_are_handled() {
        let handled = handled();
        let remaining = Signal::iterator().filter(|signal| !handled.contains(*signal));
        let uncatchable = [Signal::SIGKILL, Signal::SIGSTOP];
        assert!(
            remaining
                .filter(|signal| !uncatchable.contains(signal))
                .all(|signal| UNHANDLED.contains(&signal))
        );
    }
}

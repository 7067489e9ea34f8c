//! Early startup of a daemon, including running as PID 1 of a container, where it must reap orphaned processes.
#![allow(unsafe_code)]

use std::env;
use std::os::fd::{FromRawFd, OwnedFd, RawFd};
use std::str::FromStr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, OnceLock};

use nix::errno::Errno;
use nix::libc;
use nix::sys::prctl::{set_dumpable, set_pdeathsig};
use nix::sys::signal::{Signal, raise};
use nix::sys::signalfd::{SfdFlags, SignalFd};
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::{ForkResult, Pid, fork, geteuid, getppid, getuid, setpgid};

use super::capabilities;
use super::child::{NOTIFY_FD, STOP_PIPE, SUPERVISOR_PID, WATCHDOG_USEC, reset_sigchld};
use crate::compatibility::Compatibility;
use crate::sys::signals;

static SUPERVISED: AtomicBool = AtomicBool::new(false);
static STOP_PIPE_END: Mutex<Option<OwnedFd>> = Mutex::new(None);
static NOTIFY_SOCKET: OnceLock<(OwnedFd, Option<u64>)> = OnceLock::new();

/// Prepares signal handling. A daemon calls this first, while it has a single thread.
///
/// Returns `None` in the process that continues as the daemon. As PID 1, it forks: the parent reaps orphans, forwards
/// signals and finally returns the daemon's exit status. If the fork fails, PID 1 itself is the daemon.
pub fn start() -> Option<u8> {
    reset_sigchld();
    follow_supervisor();
    let status = if std::process::id() == 1 { fork_as_init() } else { None };
    if status.is_none() {
        // This cannot fail with these arguments.
        let _ = signals::hold();
    }
    status
}

/// Returns the compatibility that this daemon's parent selects, both before and after [`start`].
pub(crate) fn compatibility() -> Compatibility {
    let is_supervised = SUPERVISED.load(Ordering::Relaxed) || env::var_os(SUPERVISOR_PID).is_some();
    if is_supervised { Compatibility::Keepalived } else { Compatibility::Native }
}

/// Takes this daemon's end of the pipe with which the `keepalived` command orders the stop of its children. The read end
/// becomes readable when the daemon that holds the write end has closed it, and the command is stopping or was killed.
pub fn take_stop_pipe() -> Option<OwnedFd> {
    STOP_PIPE_END.lock().ok()?.take()
}

/// Returns the socket on which the `keepalived` command receives this daemon's notifications, and its watchdog timeout in
/// microseconds.
pub(crate) fn notify_socket() -> Option<&'static (OwnedFd, Option<u64>)> {
    NOTIFY_SOCKET.get()
}

/// Reads a number from the environment, and keeps it from the scripts that this daemon starts.
fn take_variable<T: FromStr>(name: &str) -> Option<T> {
    let value = env::var(name).ok()?;
    // SAFETY: this is the only thread, so nothing else reads the environment.
    unsafe { env::remove_var(name) };
    value.parse().ok()
}

/// Takes ownership of the inherited descriptor that `variable` names, and keeps it from the scripts that this daemon starts.
fn adopt(variable: &str) -> Option<OwnedFd> {
    let fd: RawFd = take_variable(variable)?;
    // SAFETY: `fcntl` takes only integers, and succeeds only for an open descriptor. The supervisor has passed that
    // descriptor, so nothing else in this process owns it.
    unsafe { (libc::fcntl(fd, libc::F_SETFD, libc::FD_CLOEXEC) == 0).then(|| OwnedFd::from_raw_fd(fd)) }
}

/// Restores the parent-death signal and core dumps if the `keepalived` command started this daemon. The kernel resets
/// both in `execve`, because the daemon regains the capabilities that its parent has dropped.
fn follow_supervisor() {
    let Some(supervisor) = take_variable(SUPERVISOR_PID) else { return };
    SUPERVISED.store(true, Ordering::Relaxed);
    if let Ok(mut end) = STOP_PIPE_END.lock() {
        *end = adopt(STOP_PIPE);
    }
    if let Some(socket) = adopt(NOTIFY_FD) {
        NOTIFY_SOCKET.get_or_init(|| (socket, take_variable(WATCHDOG_USEC)));
    }
    // None of these calls can fail with these arguments.
    let _ = set_pdeathsig(Signal::SIGTERM);
    if geteuid().is_root() && getuid().is_root() {
        let _ = set_dumpable(true);
    }
    if getppid() != Pid::from_raw(supervisor) {
        let _ = raise(Signal::SIGTERM);
    }
}

fn fork_as_init() -> Option<u8> {
    let mut set = signals::handled();
    set.add(Signal::SIGCHLD);
    // Block the signals before the fork, so that none is lost.
    set.thread_block().ok()?;
    let signal_fd = SignalFd::with_flags(&set, SfdFlags::SFD_CLOEXEC).ok()?;
    // SAFETY: this is the only thread, so the child may do whatever the parent may.
    let ForkResult::Parent { child } = (unsafe { fork() }).ok()? else {
        // A terminal sends Ctrl-C to a whole process group. In its own group, the daemon gets it only once, from its
        // parent.
        let _ = setpgid(Pid::from_raw(0), Pid::from_raw(0));
        return None;
    };
    // Reaping and signalling a process of the same user need no capability. Failing to drop them changes nothing else.
    let _ = capabilities::drop_all();
    loop {
        match signals::read(&signal_fd).map(|signal| signal.number) {
            Some(libc::SIGCHLD) => {
                if let Some(status) = reap(child) {
                    return Some(status);
                }
            }
            // SAFETY: `kill` takes only integers. The PID cannot be reused before the daemon is reaped.
            Some(other) => drop(unsafe { libc::kill(child.as_raw(), other) }),
            // Interrupted.
            None => {}
        }
    }
}

/// Reaps all exited children, since SIGCHLD is not queued. Returns the daemon's exit status if it is among them.
fn reap(daemon: Pid) -> Option<u8> {
    loop {
        match waitpid(None, Some(WaitPidFlag::WNOHANG)) {
            Ok(WaitStatus::Exited(pid, status)) if pid == daemon => return u8::try_from(status).ok(),
            Ok(WaitStatus::Signaled(pid, signal, _)) if pid == daemon => return Some(128 + signal as u8),
            // A child was killed by a real-time signal, which nix cannot represent. More children may be waiting.
            Err(Errno::EINVAL) => {}
            Ok(WaitStatus::StillAlive) | Err(_) => return None,
            Ok(_) => {}
        }
    }
}

//! Starts child processes with a clean signal mask and scheduler, and reports their exit through a descriptor.
#![allow(unsafe_code)]

use std::io;
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd, RawFd};
use std::os::unix::net::UnixDatagram;
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::time::Duration;

use nix::errno::Errno;
use nix::fcntl::{FcntlArg, FdFlag, fcntl};
use nix::libc;
use nix::sys::prctl::set_pdeathsig;
use nix::sys::signal::{SigSet, Signal, kill};
use nix::sys::wait::{Id, WaitPidFlag, waitid};
use nix::unistd::{Pid, getppid};

use crate::sys::process::background_task::Background;

/// The environment variable in which [`terminate_with_parent`] passes the parent's pid to a daemon.
pub(super) const SUPERVISOR_PID: &str = "LVS_SUPERVISOR_PID";
/// The environment variable in which [`pass_stop_pipe`] passes a descriptor's number to a daemon.
pub(super) const STOP_PIPE: &str = "LVS_STOP_PIPE";
/// The environment variable in which [`pass_notify_socket`] passes a descriptor's number to a daemon.
pub(super) const NOTIFY_FD: &str = "LVS_NOTIFY_FD";
/// systemd's environment variable for the watchdog timeout, in microseconds.
pub(super) const WATCHDOG_USEC: &str = "WATCHDOG_USEC";

/// Resets the child's signals and scheduling policy. Otherwise it would inherit the daemon's blocked signals, and so ignore
/// SIGTERM, as well as its real-time priority and the signals that `nohup` or `&` made it ignore.
pub fn reset_sigmask_and_scheduler(command: &mut Command) {
    let normal = libc::sched_param { sched_priority: 0 };
    // SAFETY: between fork and exec only async-signal-safe calls are allowed; these are plain system calls.
    unsafe {
        command.pre_exec(move || {
            // If this fails, the child just keeps the daemon's policy.
            libc::sched_setscheduler(0, libc::SCHED_OTHER, &normal);
            Signal::iterator().for_each(|signal| _ = libc::signal(signal as i32, libc::SIG_DFL));
            Ok(SigSet::empty().thread_set_mask()?)
        });
    }
}

/// Runs the command as this user and group. `groups` replaces root's supplementary groups.
pub(crate) fn run_as(command: &mut Command, uid: u32, gid: u32, groups: &[u32]) {
    if groups.is_empty() {
        command.gid(gid).uid(uid);
        return;
    }
    let groups = groups.to_vec();
    // `Command::uid` would clear all supplementary groups.
    // SAFETY: between fork and exec only async-signal-safe calls are allowed; these three are plain system calls.
    unsafe {
        command.pre_exec(move || {
            let done = libc::setgroups(groups.len(), groups.as_ptr()) == 0
                && libc::setgid(gid) == 0
                && libc::setuid(uid) == 0;
            if done { Ok(()) } else { Err(io::Error::last_os_error()) }
        });
    }
}

/// Makes the child receive SIGTERM when the spawning thread dies, so that no daemon outlives a killed supervisor.
///
/// Call this after [`reset_sigmask_and_scheduler`]. It blocks SIGTERM until the child is ready for it in
/// [`init::start`](crate::sys::process::pid1_init::start).
pub fn terminate_with_parent(command: &mut Command) {
    let mut term = SigSet::empty();
    term.add(Signal::SIGTERM);
    command.env(SUPERVISOR_PID, Pid::this().to_string());
    // SAFETY: between fork and exec only async-signal-safe calls are allowed; this is a plain system call.
    unsafe { command.pre_exec(move || Ok(term.thread_block()?)) };
    terminate_with_thread(command);
}

/// Makes the child receive SIGTERM when the spawning thread ends. Call this after [`run_as`], which would undo it.
pub(crate) fn terminate_with_thread(command: &mut Command) {
    let parent = Pid::this();
    // SAFETY: between fork and exec only async-signal-safe calls are allowed; these are plain system calls.
    unsafe {
        command.pre_exec(move || {
            set_pdeathsig(Signal::SIGTERM)?;
            // A parent that has already died triggers no signal.
            if getppid() == parent { Ok(()) } else { Err(Errno::ESRCH.into()) }
        });
    }
}

/// Passes one end of a pipe to a supervised daemon, which gets it from
/// [`take_stop_pipe`](crate::sys::process::pid1_init::take_stop_pipe).
pub fn pass_stop_pipe(command: &mut Command, end: OwnedFd) {
    pass_descriptor(command, STOP_PIPE, end);
}

/// Makes a supervised daemon send its systemd notifications to this connected socket, with a ping well within `watchdog`.
/// Unlike a named socket, it works across network namespaces and is not visible to scripts.
pub fn pass_notify_socket(command: &mut Command, socket: UnixDatagram, watchdog: Duration) {
    command.env(WATCHDOG_USEC, watchdog.as_micros().to_string());
    pass_descriptor(command, NOTIFY_FD, socket.into());
}

fn pass_descriptor(command: &mut Command, variable: &str, end: OwnedFd) {
    command.env(variable, end.as_raw_fd().to_string());
    // SAFETY: between fork and exec only async-signal-safe calls are allowed; this is a plain system call.
    unsafe { command.pre_exec(move || Ok(fcntl(&end, FcntlArg::F_SETFD(FdFlag::empty())).map(drop)?)) };
}

/// Starts a command as a child of init, so that this process does not have to wait for it.
pub(crate) fn spawn_orphan(mut command: Command) -> io::Result<()> {
    // SAFETY: the forked child has a single thread, and `fork` and `_exit` are async-signal-safe.
    unsafe {
        command.pre_exec(|| match libc::fork() {
            -1 => Err(io::Error::last_os_error()),
            0 => Ok(()),
            _ => libc::_exit(0),
        });
    }
    command.status().map(drop)
}

/// Returns a descriptor that becomes readable when the process exits. A child must not have been reaped yet, because
/// its PID could be reused. Since Linux 5.3 this works for any process.
///
/// # Errors
/// The process does not exist, or descriptors or threads are exhausted. `Unsupported` on an older kernel if it is not a
/// child.
pub fn exit_descriptor(pid: u32) -> io::Result<OwnedFd> {
    let pid = libc::pid_t::try_from(pid).map_err(io::Error::other)?;
    let fd = open(pid);
    match fd.as_ref().err().and_then(io::Error::raw_os_error) {
        // A kernel before 5.3, or a seccomp filter that does not know pidfd_open.
        Some(libc::ENOSYS | libc::EPERM) => wait_on_thread(Pid::from_raw(pid)),
        _ => fd,
    }
}

fn open(pid: libc::pid_t) -> io::Result<OwnedFd> {
    // SAFETY: pidfd_open(pid, flags) takes two integers and touches no memory of ours.
    let fd = unsafe { libc::syscall(libc::SYS_pidfd_open, pid, 0) };
    let fd = RawFd::try_from(fd).map_err(io::Error::other)?;
    if fd < 0 {
        return Err(io::Error::last_os_error());
    }
    // SAFETY: the kernel has just returned this descriptor, so nothing else owns it.
    Ok(unsafe { OwnedFd::from_raw_fd(fd) })
}

/// The stack size of a thread that waits for a child. It is small because `mlockall` locks the whole stack in memory.
const STACK_BYTES: usize = 64 * 1024;

/// The fallback without pidfd, for children only: a thread waits for the exit but does not reap the child.
fn wait_on_thread(pid: Pid) -> io::Result<OwnedFd> {
    let ended = WaitPidFlag::WEXITED | WaitPidFlag::WNOWAIT;
    if waitid(Id::Pid(pid), ended | WaitPidFlag::WNOHANG) == Err(Errno::ECHILD) {
        return Err(match kill(pid, None) {
            Err(Errno::ESRCH) => Errno::ESRCH.into(),
            _ => io::Error::new(
                io::ErrorKind::Unsupported,
                "waiting for a process that is not a child needs Linux 5.3 or newer",
            ),
        });
    }
    let wait =
        Background::spawn(
            "child",
            STACK_BYTES,
            move || while waitid(Id::Pid(pid), ended) == Err(Errno::EINTR) {},
        )?;
    Ok(wait.into_end())
}

/// Restores the default action of SIGCHLD. A daemon may inherit it as ignored, and would then get no exit statuses.
pub fn reset_sigchld() {
    // SAFETY: this selects the default action and installs no handler.
    unsafe { libc::signal(libc::SIGCHLD, libc::SIG_DFL) };
}

#[cfg(test)]
mod tests {
    use std::process::Stdio;

    use super::*;
    use crate::sys::poll::{Interest, Poll};

    fn fallback_descriptor(pid: u32) -> io::Result<OwnedFd> {
        wait_on_thread(Pid::from_raw(pid.try_into().unwrap()))
    }

    #[test]
    fn exit_descriptor_becomes_readable() {
        for open_descriptor in [exit_descriptor, fallback_descriptor] {
            let mut child =
                Command::new("sh").args(["-c", "read line; exit 3"]).stdin(Stdio::piped()).spawn().unwrap();
            let fd = open_descriptor(child.id()).unwrap();
            let mut poll = Poll::new().unwrap();
            poll.add(&fd, 1, Interest::Read).unwrap();
            let mut events = Vec::new();
            poll.ready(&mut events).unwrap();
            assert_eq!(events, []);
            drop(child.stdin.take());
            poll.wait(None, &mut events).unwrap();
            assert!(events[0].readable);
            assert_eq!(child.wait().unwrap().code(), Some(3));
            let gone = open_descriptor(child.id()).unwrap_err();
            assert_eq!(gone.raw_os_error(), Some(libc::ESRCH), "the child was reaped");
        }
    }

    #[test]
    fn fallback_supports_only_children() {
        let parent = std::os::unix::process::parent_id();
        let error = fallback_descriptor(parent).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::Unsupported);
        assert!(error.to_string().contains("Linux 5.3"), "{error}");
    }

    #[test]
    fn a_child_ignores_no_signal() {
        let mut command = Command::new("grep");
        command.args(["SigIgn", "/proc/self/status"]);
        // SAFETY: `signal` is async-signal-safe.
        unsafe {
            command.pre_exec(|| {
                libc::signal(libc::SIGHUP, libc::SIG_IGN);
                Ok(())
            });
        }
        reset_sigmask_and_scheduler(&mut command);
        assert!(command.output().unwrap().stdout.ends_with(b"0000\n"));
    }

    #[test]
    fn a_child_has_no_signal_blocked() {
        let _signals = crate::sys::poll::Signals::new(&[Signal::SIGUSR2]).unwrap();
        let mut command = Command::new("grep");
        command.args(["SigBlk", "/proc/self/status"]);
        reset_sigmask_and_scheduler(&mut command);
        let stdout = String::from_utf8(command.output().unwrap().stdout).unwrap();
        assert_eq!(stdout, "SigBlk:\t0000000000000000\n");
    }
}

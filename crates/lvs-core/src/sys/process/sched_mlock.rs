//! Real-time scheduling and memory locking, which keep timers accurate on a busy machine.
#![allow(unsafe_code)]

use std::io;

use nix::libc;

/// Gives the calling thread real-time priority (SCHED_RR, 1 to 99). Threads that it starts later do not inherit it.
///
/// # Errors
/// `EPERM` without CAP_SYS_NICE.
pub fn schedule(priority: u32) -> io::Result<()> {
    let param =
        libc::sched_param { sched_priority: i32::try_from(priority).unwrap_or(i32::MAX).clamp(1, 99) };
    // SAFETY: the pointer refers to a valid sched_param.
    let done =
        unsafe { libc::sched_setscheduler(0, libc::SCHED_RR | libc::SCHED_RESET_ON_FORK, &raw const param) };
    if done == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}

/// Locks the current and future memory of the process, so that it is never swapped out.
///
/// # Errors
/// `EPERM` or `ENOMEM` without CAP_IPC_LOCK.
pub fn lock_memory() -> io::Result<()> {
    // SAFETY: the call takes flags and touches no memory of ours.
    let done = unsafe { libc::mlockall(libc::MCL_CURRENT | libc::MCL_FUTURE) };
    if done == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}

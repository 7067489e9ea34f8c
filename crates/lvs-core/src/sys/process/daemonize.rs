//! Daemonizes the process: forks into the background and lets the parent wait until the daemon is ready.
#![allow(unsafe_code)]

use std::fs::File;
use std::io::{self, Read, Write};
use std::os::unix::net::UnixStream;

use nix::sys::wait::{WaitStatus, waitpid};
use nix::unistd::{ForkResult, dup2_stdin, dup2_stdout, fork, setsid};

/// The role of this process after [`detach`].
pub enum Detached {
    /// The child, which continues as the daemon.
    Daemon(Starter),
    /// The original process, which should exit with this status: 0 if the daemon is ready, otherwise the daemon's own.
    Starter(u8),
}

/// The daemon's connection to the parent that waits for it to become ready.
pub struct Starter(UnixStream);

/// Forks a child with its own session and `/` as its working directory. The parent blocks until the child is ready or
/// has exited. Call this while the process has a single thread.
///
/// # Errors
/// `fork` or another system call fails.
pub fn detach() -> io::Result<Detached> {
    let (mut daemon, starter) = UnixStream::pair()?;
    // SAFETY: this is the only thread, so the child may do whatever the parent may.
    match unsafe { fork() }? {
        ForkResult::Child => {
            drop(daemon);
            setsid()?;
            std::env::set_current_dir("/")?;
            Ok(Detached::Daemon(Starter(starter)))
        }
        ForkResult::Parent { child } => {
            drop(starter);
            if daemon.read(&mut [0])? == 1 {
                return Ok(Detached::Starter(0));
            }
            Ok(Detached::Starter(match waitpid(child, None)? {
                WaitStatus::Exited(_, status) => u8::try_from(status).unwrap_or(1),
                _ => 1,
            }))
        }
    }
}

impl Starter {
    /// Lets the parent exit. Redirects standard input and output to /dev/null, because the parent's caller may wait for
    /// them to close.
    ///
    /// # Errors
    /// /dev/null cannot be opened.
    pub fn ready(mut self) -> io::Result<()> {
        let null = File::options().read(true).write(true).open("/dev/null")?;
        dup2_stdin(&null)?;
        dup2_stdout(&null)?;
        // The parent may have been killed.
        let _ = self.0.write_all(&[1]);
        Ok(())
    }
}

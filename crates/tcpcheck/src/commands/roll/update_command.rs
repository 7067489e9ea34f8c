//! Validates and runs the command that updates a server.

use std::ffi::CString;
use std::io::Read;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use lvs_core::runtime::scripts::security::{ProgramError, find};
use lvs_core::sys::file;
use lvs_core::sys::poll::{Signals, readable_within};
use lvs_core::sys::process::child::reset_sigchld;
use lvs_protocol::tcpcheck::Drained;
use nix::spawn::{PosixSpawnAttr, PosixSpawnFileActions, PosixSpawnFlags, posix_spawn};
use nix::sys::signal::Signal::{SIGCHLD, SIGHUP, SIGINT, SIGPIPE, SIGTERM};
use nix::sys::signal::{SigSet, kill};
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::{AccessFlags, Pid, access};

use crate::commands::attendance::IN_ROLL;

/// Returns the path of a program, unless it is clear that the kernel cannot start it.
pub(super) fn locate(name: &str) -> Result<PathBuf> {
    let path = find(name)?;
    ensure!(path.metadata().context(name.to_owned())?.is_file(), ProgramError::NotAFile(path));
    ensure!(access(&path, AccessFlags::X_OK).is_ok(), ProgramError::NotExecutable(path));
    let mut head = Vec::new();
    let is_readable = file::open(&path).and_then(|file| file.take(256).read_to_end(&mut head)).is_ok();
    if is_readable && !head.starts_with(b"\x7fELF") {
        let head = String::from_utf8_lossy(&head);
        let Some(line) = head.strip_prefix("#!").and_then(|rest| rest.split('\n').next()) else {
            bail!("{name}: a script needs a first line such as #!/bin/sh");
        };
        ensure!(!line.ends_with('\r'), ProgramError::WindowsLines(path));
        let interpreter = line.split_whitespace().next().unwrap_or_default().to_owned();
        ensure!(Path::new(&interpreter).exists(), ProgramError::NoInterpreter { path, interpreter });
    }
    Ok(path)
}

/// Starts a program with no signal blocked, which `std::process::Command` cannot do. Ignored signals stay ignored, for `nohup`.
pub(super) fn start(program: &Path, args: &[String], server: Drained) -> Result<Pid> {
    let args = args.iter().map(|arg| CString::new(arg.as_str())).collect::<Result<Vec<_>, _>>()?;
    let mut environment = vec![CString::new(format!("{IN_ROLL}={server}"))?];
    for (name, value) in std::env::vars_os() {
        environment.push(CString::new([name.as_bytes(), b"=", value.as_bytes()].concat())?);
    }
    let mut attributes = PosixSpawnAttr::init()?;
    attributes.set_flags(PosixSpawnFlags::POSIX_SPAWN_SETSIGMASK | PosixSpawnFlags::POSIX_SPAWN_SETSIGDEF)?;
    attributes.set_sigmask(&SigSet::empty())?;
    // Rust's runtime, not the user, has made this process ignore SIGPIPE.
    attributes.set_sigdefault(&SIGPIPE.into())?;
    reset_sigchld();
    posix_spawn(program, &PosixSpawnFileActions::init()?, &attributes, &args, &environment)
        .with_context(|| format!("cannot run {}", program.display()))
}

/// Waits for the command to exit, even after a signal, so that a repeated roll cannot overlap it.
pub(super) fn wait(child: Pid) -> Result<()> {
    let signals = Signals::new(&[SIGINT, SIGTERM, SIGHUP, SIGCHLD])?;
    let mut interruption = None;
    loop {
        match (waitpid(child, Some(WaitPidFlag::WNOHANG))?, interruption) {
            (WaitStatus::Exited(_, 0), None) => return Ok(()),
            (WaitStatus::Exited(_, 0), Some(signal)) => bail!("ended by {signal}"),
            (WaitStatus::Exited(_, status), _) => bail!("the command exited with status {status}"),
            (WaitStatus::Signaled(_, signal, _), _) => bail!("the command was ended by {signal}"),
            _ => _ = readable_within(&signals, Duration::from_secs(1)),
        }
        if let Some(signal) = signals.next()?.filter(|signal| *signal != SIGCHLD) {
            interruption = Some(signal);
            // The terminal sends its signals to the command too.
            if signal == SIGTERM {
                let _ = kill(child, signal);
            }
        }
    }
}

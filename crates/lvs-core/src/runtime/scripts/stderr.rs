//! Captures the last line that a script writes to standard error.
//!
//! A service that the script starts inherits the pipe, and would get SIGPIPE if the read end were closed. A pipe that still has
//! writers is therefore handed to a `cat` process, which discards the output and outlives the daemon. A daemon that is killed
//! cannot do that, so the script's end is also open for reading. The pipe's buffer then takes what is still written.

use std::fs::{File, Permissions};
use std::io::{self, ErrorKind, Read};
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};

use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::unistd::pipe2;

use crate::runtime::scripts::path_search::find_standard;
use crate::sys::process::{child, thread};
use crate::text::{lossy, printable};

/// Longer lines are truncated.
const MAX_LINE_BYTES: usize = 256;
/// The default capacity of a pipe. Reading no more per call keeps a chatty script from starving the event loop.
const MAX_READ_BYTES: usize = 64 * 1024;

/// The read end of a script's standard error.
pub(super) struct StderrPipe(File);

impl StderrPipe {
    /// Returns the read end and the write end.
    pub(super) fn new() -> io::Result<(Self, OwnedFd)> {
        let (read, write) = pipe2(OFlag::O_CLOEXEC)?;
        fcntl(&read, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
        let read = File::from(read);
        // `echo >/dev/stderr` opens the pipe again, which a script of another user must be allowed to do.
        read.set_permissions(Permissions::from_mode(0o622))?;
        let both =
            File::options().read(true).write(true).open(format!("/proc/self/fd/{}", write.as_raw_fd()));
        Ok((Self(read), both.map_or(write, OwnedFd::from)))
    }

    /// Reads what is available. Returns false once all writers have closed the pipe.
    pub(super) fn read_into(&mut self, line: &mut LastLine) -> bool {
        let mut chunk = [0; 4096];
        for _ in 0..=MAX_READ_BYTES / chunk.len() {
            match self.0.read(&mut chunk) {
                Ok(0) => return false,
                Ok(n) => line.push(&chunk[..n]),
                Err(e) => return matches!(e.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted),
            }
        }
        true
    }

    /// Hands the pipe to a `cat` process that discards all further output. Blocks while `cat` is loaded from disk.
    pub(super) fn discard(self) {
        if let Err(e) = self.start_cat() {
            log::debug!("cannot start cat ({e}): discarding a script's output only until this daemon exits");
            let drain = move || drop(io::copy(&mut &self.0, &mut io::sink()));
            if let Err(e) = thread::start("stderr", 64 * 1024, drain) {
                log::warn!("closing the standard error of a process that a script has started: {e}");
            }
        }
    }

    fn start_cat(&self) -> io::Result<()> {
        fcntl(&self.0, FcntlArg::F_SETFL(OFlag::empty()))?;
        let mut cat = Command::new(find_standard("cat").ok_or(ErrorKind::NotFound)?);
        cat.stdin(self.0.try_clone()?).stdout(Stdio::null()).stderr(Stdio::null());
        cat.current_dir("/").process_group(0);
        child::reset_sigmask_and_scheduler(&mut cat);
        child::spawn_orphan(cat)
    }
}

impl AsFd for StderrPipe {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}

/// The last non-blank line of a byte stream.
#[derive(Default)]
pub(super) struct LastLine {
    line: Vec<u8>,
    is_complete: bool,
}

impl LastLine {
    fn push(&mut self, bytes: &[u8]) {
        for &byte in bytes {
            match byte {
                b'\n' | b'\r' => self.is_complete = true,
                _ if byte.is_ascii_whitespace() && (self.is_complete || self.line.is_empty()) => {}
                _ if self.is_complete => {
                    self.is_complete = false;
                    self.line.clear();
                    self.line.push(byte);
                }
                _ if self.line.len() < MAX_LINE_BYTES => self.line.push(byte),
                _ => {}
            }
        }
    }

    /// Returns the line with control characters escaped.
    pub(super) fn text(&self) -> Option<String> {
        (!self.line.is_empty()).then(|| printable(&lossy(self.line.trim_ascii_end())).into_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn last(chunks: &[&[u8]]) -> Option<String> {
        let mut line = LastLine::default();
        chunks.iter().for_each(|chunk| line.push(chunk));
        line.text()
    }

    #[test]
    fn keeps_the_last_non_blank_line_across_reads() {
        assert_eq!(last(&[b" \n\n"]), None);
        assert_eq!(last(&[b"one\n  tw", b"o words \r\n \n"]).unwrap(), "two words");
        assert_eq!(last(&[b"10%\r20%\rno newline"]).unwrap(), "no newline");
    }

    #[test]
    fn script_can_write_after_the_daemon_is_gone() {
        let (read, write) = StderrPipe::new().unwrap();
        drop(read);
        io::Write::write_all(&mut File::from(write), b"still here\n").unwrap();
    }

    #[test]
    fn truncates_and_escapes_the_line() {
        assert_eq!(last(&[&[b'x'; 10_000]]).unwrap().len(), MAX_LINE_BYTES);
        assert!(!last(&[b"\x1b[2J\xff"]).unwrap().contains('\x1b'));
    }
}

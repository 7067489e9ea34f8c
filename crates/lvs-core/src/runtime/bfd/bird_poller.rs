//! Polls BIRD's control socket for the state of its BFD sessions.
//!
//! Polling runs on its own thread, because BIRD may be busy with routes. Each poll costs both sides about 50 us.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind, Read, Write};
use std::net::IpAddr;
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Duration;

use caps::{CapSet, Capability};

use super::bird_reply::{SessionReport, is_complete, is_syntax_error, sessions};
use crate::sys::file;
use crate::sys::process::thread;

/// BIRD's default control socket, then Debian's.
pub(super) const SOCKETS: [&str; 2] = ["/run/bird/bird.ctl", "/run/bird.ctl"];
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// BIRD counts as unreachable if it does not reply within this time.
const REPLY_TIMEOUT: Duration = Duration::from_secs(2);
/// The polling thread's stack size. It is small because `mlockall` locks the whole stack in memory.
const STACK_BYTES: usize = 128 * 1024;
const MAX_REPLY_BYTES: usize = 1 << 22;

/// The result of one poll.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum BirdStatus {
    /// BIRD is not running or does not reply.
    Unreachable,
    /// The BFD sessions, by neighbour address.
    Sessions(BTreeMap<IpAddr, SessionReport>),
}

/// Handle of the polling thread, which exits when the handle is dropped.
pub(super) struct BirdPoller {
    /// Receives each status that differs from the previous one. A restart of BIRD always yields [`BirdStatus::Unreachable`].
    pub(super) updates: Receiver<BirdStatus>,
    /// Receives one byte for each update.
    pub(super) wakeup: UnixStream,
}

impl BirdPoller {
    /// Starts polling `socket`, or the default sockets.
    pub(super) fn start(socket: Option<PathBuf>) -> io::Result<Self> {
        let (wakeup, waker) = UnixStream::pair()?;
        wakeup.set_nonblocking(true)?;
        waker.set_read_timeout(Some(POLL_INTERVAL))?;
        let (sender, updates) = channel();
        thread::start("bfd", STACK_BYTES, move || {
            // The socket belongs to BIRD's user. vrrpd holds this capability and raises it only on this thread.
            let _ = caps::raise(None, CapSet::Effective, Capability::CAP_DAC_OVERRIDE);
            poll_forever(socket.as_deref(), &sender, &waker);
        })?;
        Ok(Self { updates, wakeup })
    }
}

impl AsFd for BirdPoller {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.wakeup.as_fd()
    }
}

/// Sends each change of status until the [`BirdPoller`] is dropped.
fn poll_forever(socket: Option<&Path>, sender: &Sender<BirdStatus>, mut waker: &UnixStream) {
    let mut bird = None;
    let mut last = None;
    loop {
        if bird.is_none() {
            bird = socket.map_or_else(
                || SOCKETS.iter().find_map(|path| Bird::connect(Path::new(path)).ok()),
                |path| Bird::connect(path).ok(),
            );
        }
        let status = bird
            .as_mut()
            .and_then(|bird| bird.query_sessions().ok())
            .map_or(BirdStatus::Unreachable, BirdStatus::Sessions);
        if status == BirdStatus::Unreachable {
            bird = None;
        }
        if last.as_ref() != Some(&status) {
            last = Some(status.clone());
            if sender.send(status).is_err() || waker.write_all(&[0]).is_err() {
                return;
            }
        }
        // The other end never writes, so this either sleeps for the poll interval or detects that it was closed.
        if !matches!(waker.read(&mut [0]), Err(e) if e.kind() == ErrorKind::WouldBlock) {
            return;
        }
    }
}

/// A connection to BIRD's control socket.
struct Bird {
    stream: UnixStream,
    /// False once BIRD has rejected `show bfd sessions all`.
    supports_all: bool,
}

impl Bird {
    /// Connects and reads the greeting.
    fn connect(path: &Path) -> io::Result<Self> {
        let stream = UnixStream::connect(file::pin_socket(path)?.path())?;
        stream.set_read_timeout(Some(REPLY_TIMEOUT))?;
        stream.set_write_timeout(Some(REPLY_TIMEOUT))?;
        let mut bird = Self { stream, supports_all: true };
        bird.reply()?;
        Ok(bird)
    }

    fn query_sessions(&mut self) -> io::Result<BTreeMap<IpAddr, SessionReport>> {
        if self.supports_all {
            self.stream.write_all(b"show bfd sessions all\n")?;
            let reply = self.reply()?;
            self.supports_all = !is_syntax_error(&reply);
            if self.supports_all {
                return Ok(sessions(&reply));
            }
        }
        self.stream.write_all(b"show bfd sessions\n")?;
        Ok(sessions(&self.reply()?))
    }

    fn reply(&mut self) -> io::Result<String> {
        let mut text = Vec::new();
        let mut part = [0; 4096];
        while !is_complete(&text) {
            match self.stream.read(&mut part)? {
                0 => return Err(ErrorKind::UnexpectedEof.into()),
                _ if text.len() > MAX_REPLY_BYTES => return Err(ErrorKind::InvalidData.into()),
                n => text.extend_from_slice(&part[..n]),
            }
        }
        Ok(String::from_utf8_lossy(&text).into_owned())
    }
}

//! A daemon's control socket: a client sends one line and receives one response, then the connection closes.
//!
//! The server never blocks. The daemon polls the descriptor of the [`LineServer`] and may respond immediately or later.

use std::fs;
use std::io::{self, BufRead, BufReader, ErrorKind, Read, Write};
use std::os::fd::{AsFd, AsRawFd, BorrowedFd};
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::time::Duration;

use nix::sys::socket::sockopt::{PeerCredentials, ReceiveTimeout, SendTimeout};
use nix::sys::socket::{
    AddressFamily, SockFlag, SockType, UnixAddr, connect, getsockopt, setsockopt, socket,
};
use nix::sys::time::TimeVal;
use nix::unistd::geteuid;

use super::client_connections::{Clients, Framing};

use crate::sys::file;

const MAX_REQUEST_BYTES: usize = 64 << 10;
/// Timeout for testing whether another daemon listens at the same path.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

/// A Unix socket server for one-line requests.
pub struct LineServer {
    clients: Clients<UnixListener>,
    path: PathBuf,
    mode: u32,
    /// The socket's device and inode, so that a file that has replaced it is not removed on drop.
    inode: (u64, u64),
}

/// A request from a client of the control socket.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    /// The client's number, to pass to [`LineServer::respond`].
    pub client: u64,
    /// The request line without its newline.
    pub line: String,
    /// Whether root or the daemon's own user sent the request.
    pub trusted: bool,
}

impl LineServer {
    /// Listens at `path` with the permissions `mode`, replacing a stale socket. Beyond `max_clients` clients, a new one evicts
    /// the oldest that is not waiting for the daemon.
    ///
    /// # Errors
    /// `AddrInUse` if another process listens there. Also fails if the path is not a socket or cannot be bound.
    pub fn listen(path: &Path, mode: u32, max_clients: usize) -> io::Result<Self> {
        let listener = open_listener(path, mode)?;
        let complete = |sent: &[u8]| sent.iter().position(|b| *b == b'\n');
        let clients =
            Clients::new(listener, max_clients, Framing { complete, max_request_bytes: MAX_REQUEST_BYTES })?;
        Ok(Self { clients, path: path.to_owned(), mode, inode: inode(path)? })
    }

    /// Serves all ready connections and returns the newly completed requests.
    pub fn requests(&mut self) -> Vec<Request> {
        let own = geteuid().as_raw();
        let request = |(client, line, stream): (u64, Vec<u8>, &UnixStream)| {
            let uid = getsockopt(stream, PeerCredentials).map(|peer| peer.uid());
            let trusted = uid.is_ok_and(|uid| uid == 0 || uid == own);
            Request { client, line: String::from_utf8_lossy(&line).into_owned(), trusted }
        };
        self.clients.requests().map(request).collect()
    }

    /// Sends a response. Does nothing if the client has disconnected.
    pub fn respond(&mut self, client: u64, text: impl Into<Vec<u8>>) {
        self.clients.answer(client, text.into());
    }

    /// Hands over the connection of a request that has no response yet. It does not block.
    pub fn detach(&mut self, client: u64) -> Option<UnixStream> {
        self.clients.detach(client)
    }

    /// Returns the path of the socket.
    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// Returns true if the socket file has not been deleted or replaced.
    pub fn exists(&self) -> bool {
        inode(&self.path).is_ok_and(|found| found == self.inode)
    }

    /// Recreates the socket after it was deleted. Connected clients are kept.
    pub(super) fn restore(&mut self) -> io::Result<()> {
        if let Some(dir) = self.path.parent() {
            file::create_dirs(dir)?;
        }
        self.clients.set_listener(open_listener(&self.path, self.mode)?)?;
        self.inode = inode(&self.path)?;
        Ok(())
    }

    /// Returns true if no client is connected.
    pub fn is_idle(&self) -> bool {
        self.clients.is_empty()
    }
}

/// Readable when [`LineServer::requests`] has something to do.
impl AsFd for LineServer {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.clients.as_fd()
    }
}

impl Drop for LineServer {
    fn drop(&mut self) {
        if self.exists() {
            // If this fails, the next start removes the stale socket.
            let _ = file::remove(&self.path);
        }
    }
}

fn open_listener(path: &Path, mode: u32) -> io::Result<UnixListener> {
    remove_stale_socket(path)?;
    file::bind_socket(path, mode)
}

fn remove_stale_socket(path: &Path) -> io::Result<()> {
    match fs::symlink_metadata(path) {
        Err(e) if e.kind() == ErrorKind::NotFound => return Ok(()),
        Ok(found) if !found.file_type().is_socket() => {
            return Err(io::Error::other("the path exists and is not a socket; it is left alone"));
        }
        found => found?,
    };
    match open(path, PROBE_TIMEOUT) {
        Err(e) if e.kind() == ErrorKind::ConnectionRefused => file::remove(path),
        // A listener with a full backlog is still a listener.
        Err(e) if e.kind() != ErrorKind::WouldBlock => Err(e),
        _ => Err(io::Error::new(ErrorKind::AddrInUse, "another program answers here")),
    }
}

fn inode(path: &Path) -> io::Result<(u64, u64)> {
    fs::symlink_metadata(path).map(|found| (found.dev(), found.ino()))
}

/// Sends a request to the daemon that listens at `path` and returns the whole response.
///
/// # Errors
/// `NotFound` or `ConnectionRefused` if no daemon listens, and `TimedOut` if a step takes longer than `timeout`.
pub fn request(path: &Path, request: &str, timeout: Duration) -> io::Result<String> {
    let mut answer = String::new();
    send(path, request, timeout)?.read_to_string(&mut answer).map_err(name_timeout)?;
    Ok(answer)
}

/// Like [`request`], for a response of one line after which the connection stays open. Returns both.
///
/// # Errors
/// As for [`request`].
pub fn request_and_stay(path: &Path, request: &str, timeout: Duration) -> io::Result<(String, UnixStream)> {
    let (stream, mut answer) = (send(path, request, timeout)?, String::new());
    BufReader::new(&stream).read_line(&mut answer).map_err(name_timeout)?;
    stream.set_read_timeout(None)?;
    Ok((answer, stream))
}

fn send(path: &Path, request: &str, timeout: Duration) -> io::Result<UnixStream> {
    let mut stream = open(path, timeout).map_err(name_timeout)?;
    stream.write_all(format!("{request}\n").as_bytes()).map_err(name_timeout)?;
    Ok(stream)
}

/// The system's text, "resource temporarily unavailable", would be misleading.
fn name_timeout(e: io::Error) -> io::Error {
    if e.kind() == ErrorKind::WouldBlock { ErrorKind::TimedOut.into() } else { e }
}

/// Connects with a timeout for every operation. Even `connect` blocks once the backlog of a hung daemon is full.
fn open(path: &Path, limit: Duration) -> io::Result<UnixStream> {
    let socket = socket(AddressFamily::Unix, SockType::Stream, SockFlag::SOCK_CLOEXEC, None)?;
    let seconds = i64::try_from(limit.as_secs()).unwrap_or(i64::MAX);
    let limit = TimeVal::new(seconds, limit.subsec_micros().into());
    setsockopt(&socket, SendTimeout, &limit)?;
    setsockopt(&socket, ReceiveTimeout, &limit)?;
    connect(socket.as_raw_fd(), &UnixAddr::new(file::pin_socket(path)?.path())?)?;
    Ok(UnixStream::from(socket))
}

#[cfg(test)]
mod tests;

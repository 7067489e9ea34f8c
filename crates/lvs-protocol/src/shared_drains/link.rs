//! The local connection between tcpcheck, which listens, and vrrpd. Each message is one packet of JSON.
//!
//! Neither side ever blocks. Every message is repeated, so one that does not fit into the queue is dropped.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::net::IpAddr;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd};
use std::os::unix::fs::MetadataExt;
use std::os::unix::net::UnixListener;
use std::path::{Path, PathBuf};

use lvs_core::sys::{file, netns, run_dir};
use nix::errno::Errno;
use nix::sys::socket::{self, AddressFamily, Backlog, MsgFlags, SockFlag, SockType, UnixAddr, sockopt};
use nix::sys::stat::{Mode, fchmod};
use nix::unistd::geteuid;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::{DrainEntry, DrainPeer};

const MAX_MESSAGE_BYTES: usize = 64 << 10;
/// Holds the entries of more than 10,000 servers.
const QUEUE_BYTES: usize = 4 << 20;
/// The number of messages after which the event loop gets its turn.
const RECEIVE_BATCH: usize = 64;

/// A message to tcpcheck.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FromVrrpd {
    /// Sent every 2 s, and after a change of state. tcpcheck responds with all of its entries.
    Review(Review),
    /// One datagram of this director, which vrrpd has authenticated.
    Entries(IpAddr, Vec<DrainEntry>),
}

/// What vrrpd knows about the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Review {
    /// The other directors whose checksums arrive.
    pub directors: Vec<IpAddr>,
    /// True if this host is not the master of every instance.
    pub is_backup: bool,
    /// True if it is the master of any instance.
    pub is_master: bool,
    /// The source addresses of the other masters' advertisements.
    pub masters: BTreeSet<IpAddr>,
}

/// A message to vrrpd.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FromTcpcheck {
    /// The entries of one datagram to the other directors.
    Entries(Vec<DrainEntry>),
    /// What `vrrpd status` shows.
    Peers(Vec<DrainPeer>),
}

/// One end of the connection. The other end belongs to root or to this user.
#[derive(Debug)]
pub struct Link(OwnedFd);

impl Link {
    /// Connects to the tcpcheck of this network namespace, or returns `None` if none shares its drains.
    pub fn connect() -> Option<Self> {
        // This is the only system call on a host without tcpcheck.
        if !run_dir::LVS.path().exists() {
            return None;
        }
        Self::connect_to(&socket_path().ok()?).ok()
    }

    fn connect_to(path: &Path) -> io::Result<Self> {
        let fd = open_socket()?;
        socket::connect(fd.as_raw_fd(), &UnixAddr::new(path)?)?;
        Self::new(fd)
    }

    fn new(fd: OwnedFd) -> io::Result<Self> {
        let user = socket::getsockopt(&fd, sockopt::PeerCredentials)?.uid();
        if user != 0 && user != geteuid().as_raw() {
            return Err(ErrorKind::PermissionDenied.into());
        }

        // The default size is enough for about 1,000 entries.
        _ = socket::setsockopt(&fd, sockopt::SndBufForce, &QUEUE_BYTES);
        Ok(Self(fd))
    }

    /// Sends a message if that is possible at once. [`Self::receive`] reports a closed connection.
    pub fn send(&self, message: &impl Serialize) {
        let Ok(json) = serde_json::to_vec(message) else { return };
        _ = socket::send(self.0.as_raw_fd(), &json, MsgFlags::MSG_DONTWAIT | MsgFlags::MSG_NOSIGNAL);
    }

    /// Returns a batch of messages without those of an unknown kind, or `None` once the other end has closed.
    pub fn receive<T: DeserializeOwned>(&self) -> Option<Vec<T>> {
        let (mut messages, mut buffer) = (Vec::new(), vec![0; MAX_MESSAGE_BYTES]);
        for _ in 0..RECEIVE_BATCH {
            match socket::recv(self.0.as_raw_fd(), &mut buffer, MsgFlags::MSG_DONTWAIT) {
                Ok(length @ 1..) => messages.extend(serde_json::from_slice(&buffer[..length]).ok()),
                Err(Errno::EAGAIN | Errno::EINTR) => break,
                _ if messages.is_empty() => return None,
                _ => break,
            }
        }
        Some(messages)
    }
}

impl AsFd for Link {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}

/// tcpcheck's socket. Dropping it removes its file.
#[derive(Debug)]
pub struct Listener {
    socket: UnixListener,
    path: PathBuf,
    inode: u64,
}

impl Listener {
    /// Creates the socket of this network namespace.
    ///
    /// # Errors
    /// `AddrInUse` if another tcpcheck shares its drains here, or the error of a system call.
    pub fn open() -> io::Result<Self> {
        run_dir::prepare(run_dir::LVS.path())?;
        Self::open_at(socket_path()?)
    }

    fn open_at(path: PathBuf) -> io::Result<Self> {
        match Link::connect_to(&path) {
            Ok(_) => {
                return Err(io::Error::new(ErrorKind::AddrInUse, "another tcpcheck shares its drains here"));
            }
            Err(e) if e.kind() == ErrorKind::ConnectionRefused => file::remove(&path)?,
            Err(_) => {}
        }

        let fd = open_socket()?;
        // The file gets the mode of the socket, so no other user can ever connect.
        fchmod(&fd, Mode::S_IRUSR | Mode::S_IWUSR)?;
        socket::bind(fd.as_raw_fd(), &UnixAddr::new(&path)?)?;
        socket::listen(&fd, Backlog::MAXCONN)?;
        Ok(Self { socket: fd.into(), inode: path.metadata()?.ino(), path })
    }

    /// Returns the next new connection, if there is one.
    pub fn accept(&self) -> Option<Link> {
        Link::new(self.socket.accept().ok()?.0.into()).ok()
    }

    /// Returns false if the socket's file has been deleted or replaced.
    pub fn exists(&self) -> bool {
        self.path.metadata().is_ok_and(|found| found.ino() == self.inode)
    }
}

impl AsFd for Listener {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }
}

impl Drop for Listener {
    fn drop(&mut self) {
        if self.exists() {
            // The next start removes a stale socket too.
            _ = file::remove(&self.path);
        }
    }
}

/// Unlike a datagram socket, this type queues more than ten messages, and reports the exit of the other daemon.
fn open_socket() -> nix::Result<OwnedFd> {
    let flags = SockFlag::SOCK_NONBLOCK | SockFlag::SOCK_CLOEXEC;
    socket::socket(AddressFamily::Unix, SockType::SeqPacket, flags, None)
}

fn socket_path() -> io::Result<PathBuf> {
    Ok(run_dir::LVS.path().join(format!("drains-{}.relay", netns::name()?)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn private_socket_delivers_known_messages_and_then_reports_the_end() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("relay");
        let listener = Listener::open_at(path.clone()).unwrap();
        assert_eq!(path.metadata().unwrap().mode() & 0o077, 0);
        let (client, review) = (Link::connect_to(&path).unwrap(), FromVrrpd::Review(Review::default()));
        let server = listener.accept().unwrap();
        assert_eq!(server.receive::<FromVrrpd>(), Some(Vec::new()));

        client.send(&"a message of a later release");
        client.send(&review);
        drop(client);

        assert_eq!(server.receive(), Some(vec![review]));
        assert_eq!(server.receive::<FromVrrpd>(), None);
        assert_eq!(Listener::open_at(path.clone()).unwrap_err().kind(), ErrorKind::AddrInUse);
        drop(listener);
        assert!(!path.exists());
    }
}

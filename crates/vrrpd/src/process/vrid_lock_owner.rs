//! Identifies the process that listens on an abstract Unix socket. Any user can bind any name, so the owner must be checked.

use std::fmt;
use std::os::fd::AsRawFd;

use nix::sys::socket::{
    AddressFamily, SockFlag, SockType, UnixAddr, connect, getsockopt, socket, sockopt::PeerCredentials,
};
use nix::unistd::geteuid;

/// The process that listens on an abstract Unix socket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SocketOwner {
    /// The PID, or 0 if the process is in another PID namespace.
    pub pid: i32,
    /// The user ID that the process had when it started listening.
    pub uid: u32,
}

impl SocketOwner {
    /// Returns the owner of the socket `name`, or `None` if nothing listens there or the backlog is full.
    pub fn of(name: &str) -> Option<Self> {
        // Non-blocking, because an unrelated listener may never accept.
        let flags = SockFlag::SOCK_CLOEXEC | SockFlag::SOCK_NONBLOCK;
        let socket = socket(AddressFamily::Unix, SockType::Stream, flags, None).ok()?;
        connect(socket.as_raw_fd(), &UnixAddr::new_abstract(name.as_bytes()).ok()?).ok()?;
        let peer = getsockopt(&socket, PeerCredentials).ok()?;
        Some(Self { pid: peer.pid(), uid: peer.uid() })
    }

    /// Returns true if the process belongs to root or to our own user, and so can be another vrrpd.
    pub fn is_trusted(self) -> bool {
        self.uid == 0 || self.uid == geteuid().as_raw()
    }
}

impl fmt::Display for SocketOwner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.pid {
            0 => write!(f, "a process of another container, uid {}", self.uid),
            pid => write!(f, "process {pid}, uid {}", self.uid),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::os::linux::net::SocketAddrExt;
    use std::os::unix::net::{SocketAddr, UnixListener};

    use super::*;

    #[test]
    fn identifies_the_listener() {
        let name = format!("vrrpd-holder-{}", std::process::id());
        assert_eq!(SocketOwner::of(&name), None);
        let _socket = UnixListener::bind_addr(&SocketAddr::from_abstract_name(&name).unwrap()).unwrap();
        let myself = SocketOwner { pid: std::process::id().try_into().unwrap(), uid: geteuid().as_raw() };
        assert_eq!(SocketOwner::of(&name), Some(myself));
    }
}

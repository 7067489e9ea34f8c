//! Identifies and enters network namespaces.
#![allow(unsafe_code)]

use std::fs::File;
use std::io;
use std::os::unix::fs::MetadataExt;

use nix::errno::Errno;
use nix::sched::{CloneFlags, setns};
use nix::sys::socket::{AddressFamily, SockFlag, SockType, getsockopt, socket};
use nix::{getsockopt_impl, libc, sockopt_impl};

sockopt_impl!(
    /// The kernel's ID of the socket's network namespace, which is never reused.
    Cookie,
    GetOnly,
    libc::SOL_SOCKET,
    libc::SO_NETNS_COOKIE,
    u64
);

/// The start of a [`name`] that a later namespace of the same boot may get too.
pub(super) const REUSABLE_PREFIX: &str = "net-ino-";

/// Returns a unique name for this process's network namespace: `net-` and the kernel's cookie.
///
/// Kernels before 5.14 have no cookie. There the inode of /proc/self/ns/net is used, which a later namespace may reuse.
pub fn name() -> io::Result<String> {
    let any = socket(AddressFamily::Inet, SockType::Datagram, SockFlag::SOCK_CLOEXEC, None)?;
    match getsockopt(&any, Cookie) {
        Ok(cookie) => Ok(format!("net-{cookie}")),
        Err(Errno::ENOPROTOOPT) => {
            std::fs::metadata("/proc/self/ns/net").map(|m| format!("{REUSABLE_PREFIX}{}", m.ino()))
        }
        Err(e) => Err(e.into()),
    }
}

/// Enters a network namespace that `ip netns add` created. Threads that already exist stay in their namespace.
///
/// # Errors
/// The namespace does not exist, or CAP_SYS_ADMIN is missing (EPERM).
pub fn enter(name: &str) -> io::Result<()> {
    if name.contains('/') {
        return Err(io::ErrorKind::InvalidInput.into());
    }
    let (target, current) = (File::open(format!("/run/netns/{name}"))?, File::open("/proc/self/ns/net")?);
    let id = |file: &File| file.metadata().map(|m| (m.dev(), m.ino()));
    if id(&target)? != id(&current)? {
        setns(target, CloneFlags::CLONE_NEWNET)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    #[test]
    fn name_is_stable() {
        let name = super::name().unwrap();
        assert!(name.starts_with("net-"), "{name}");
        assert_eq!(name, super::name().unwrap());
    }
}

//! Which network namespace this process is in, as a name that is never used twice while the machine runs.
#![allow(unsafe_code)]

use std::fs::File;
use std::io;
use std::os::unix::fs::MetadataExt;

use nix::errno::Errno;
use nix::sched::{CloneFlags, setns};
use nix::sys::socket::{AddressFamily, SockFlag, SockType, getsockopt, socket};
use nix::{getsockopt_impl, libc, sockopt_impl};

sockopt_impl!(
    /// The kernel's number of the network namespace; it is never given again.
    Cookie,
    GetOnly,
    libc::SOL_SOCKET,
    libc::SO_NETNS_COOKIE,
    u64
);

/// A name of this process's network namespace: `net-` and the kernel's cookie.
///
/// The inode of /proc/self/ns/net is taken only on kernels before 5.14, which have no cookie: an inode is given
/// to a new namespace once the old one is gone.
pub fn name() -> io::Result<String> {
    let any = socket(AddressFamily::Inet, SockType::Datagram, SockFlag::SOCK_CLOEXEC, None)?;
    match getsockopt(&any, Cookie) {
        Ok(cookie) => Ok(format!("net-{cookie}")),
        Err(Errno::ENOPROTOOPT) => {
            std::fs::metadata("/proc/self/ns/net").map(|m| format!("net-ino-{}", m.ino()))
        }
        Err(e) => Err(e.into()),
    }
}

/// Goes into the network namespace of this name, as `ip netns add` makes them. Threads that run already stay where they are.
///
/// # Errors
/// There is none of the name; EPERM without CAP_SYS_ADMIN.
pub fn enter(name: &str) -> io::Result<()> {
    if name.contains('/') {
        return Err(io::ErrorKind::InvalidInput.into());
    }
    let (there, here) = (File::open(format!("/run/netns/{name}"))?, File::open("/proc/self/ns/net")?);
    let id = |file: &File| file.metadata().map(|m| (m.dev(), m.ino()));
    if id(&there)? != id(&here)? {
        setns(there, CloneFlags::CLONE_NEWNET)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_name_stays_the_same() {
        let name = super::name().unwrap();
        assert!(name.starts_with("net-"), "{name}");
        assert_eq!(name, super::name().unwrap());
    }
}

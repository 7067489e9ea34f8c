//! Named pipes, Unix sockets, and files for interfaces that take a path instead of a descriptor.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::UnixListener;
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::libc;
use nix::sys::stat::Mode;
use nix::unistd::mkfifoat;

use super::resolve::{Handle, Location, Resolve};
use super::trust_policy::{Access, UnsafePath};

/// A file that passed the path trust checks, with a path that no other user can redirect while this value exists.
pub(crate) struct Pinned {
    path: PathBuf,
    file: Handle,
}

impl Pinned {
    pub(super) fn new(path: &Path, access: Access) -> io::Result<Self> {
        let at = Location::resolve(path, Resolve::Target)?;
        let file = at.file.ok_or(Errno::ENOENT)?;
        at.trust.access(&at.dir.inode, &file.inode, access)?;
        Ok(Self { path: if at.trust.is_exposed { descriptor_path(&file.fd) } else { path.to_owned() }, file })
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }
}

pub(super) fn descriptor_path(file: &File) -> PathBuf {
    format!("/proc/self/fd/{}", file.as_raw_fd()).into()
}

/// Checks that a regular file's path is trusted, and returns a path that no other user can redirect. For files that a
/// library opens by name.
pub(crate) fn pin_file(path: &Path) -> io::Result<Pinned> {
    let pinned = Pinned::new(path, Access::Read)?;
    if pinned.file.inode.is(libc::S_IFREG) {
        Ok(pinned)
    } else {
        Err(UnsafePath::WrongType("regular file").into())
    }
}

/// Checks that a Unix socket's path is trusted, and returns a path for `connect` that no other user can redirect.
pub(crate) fn pin_socket(path: &Path) -> io::Result<Pinned> {
    Pinned::new(path, Access::Write)
}

/// Creates a listening Unix socket with `mode`, regardless of the umask.
pub(crate) fn bind_socket(path: &Path, mode: u32) -> io::Result<UnixListener> {
    let at = Location::for_change(path)?;
    if !at.trust.is_exposed {
        let listener = UnixListener::bind(path)?;
        return fs::set_permissions(path, Permissions::from_mode(mode)).map(|()| listener);
    }
    let listener = UnixListener::bind(descriptor_path(&at.dir.fd).join(&at.name))?;
    let socket = at.reopen()?;
    if !socket.inode.is(libc::S_IFSOCK) {
        return Err(UnsafePath::WrongType("socket").into());
    }
    at.trust.reject_hard_link(&at.dir.inode, &socket.inode)?;
    fs::set_permissions(descriptor_path(&socket.fd), Permissions::from_mode(mode)).map(|()| listener)
}

/// Creates a named pipe with mode 0600. Returns false if the name already exists.
pub(crate) fn create_fifo(path: &Path, mode: u32) -> io::Result<bool> {
    let at = Location::resolve(path, Resolve::Entry)?;
    if at.file.is_some() {
        return Ok(false);
    }
    at.trust.modify(&at.dir.inode)?;
    match mkfifoat(&at.dir.fd, &*at.name, Mode::from_bits_truncate(mode)) {
        Ok(()) => Ok(true),
        Err(Errno::EEXIST) => Ok(false),
        Err(e) => Err(e.into()),
    }
}

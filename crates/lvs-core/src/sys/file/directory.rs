//! Creates and lists directories, and changes their entries.

use std::ffi::OsString;
use std::fs;
use std::io;
use std::path::Path;

use nix::fcntl::renameat;
use nix::libc;
use nix::unistd::{UnlinkatFlags, geteuid, symlinkat, unlinkat};

use super::fifo_and_socket::Pinned;
use super::resolve::{Location, Resolve, change_dir_mode};
use super::trust_policy::Access;

/// Creates a directory and its missing parents with mode 0755.
///
/// # Errors
/// See [`Open::open`](super::Open::open).
pub fn create_dirs(path: impl AsRef<Path>) -> io::Result<()> {
    Location::resolve(&path.as_ref().join("."), Resolve::CreateParents).map(drop)
}

/// Like [`create_dirs`], for a directory that holds a command's locks and state. If the directory already exists,
/// belongs to the effective user and is world-writable but not sticky, write access is restricted to its owner.
///
/// # Errors
/// See [`create_dirs`].
pub fn create_run_dir(path: impl AsRef<Path>) -> io::Result<()> {
    let at = Location::resolve(&path.as_ref().join("."), Resolve::CreateParents)?;
    let dir = &at.dir.inode;
    if dir.uid == geteuid().as_raw() && dir.has(libc::S_IWOTH) && !dir.has(libc::S_ISVTX) {
        at.trust.require_no_foreign_link()?;
        change_dir_mode(&at.dir, &at.name, |mode| mode & !(libc::S_IWGRP | libc::S_IWOTH))?;
    }
    Ok(())
}

/// Returns the names in a directory, in no particular order.
///
/// # Errors
/// See [`Open::open`](super::Open::open).
pub fn list_dir(path: impl AsRef<Path>) -> io::Result<impl Iterator<Item = OsString>> {
    let dir = Pinned::new(&path.as_ref().join("."), Access::Read)?;
    Ok(fs::read_dir(dir.path())?.map_while(Result::ok).map(|entry| entry.file_name()))
}

/// Removes a file. A symbolic link at `path` is removed, not followed.
///
/// # Errors
/// See [`Open::open`](super::Open::open).
pub fn remove(path: impl AsRef<Path>) -> io::Result<()> {
    let at = Location::for_change(path.as_ref())?;
    Ok(unlinkat(&at.dir.fd, &*at.name, UnlinkatFlags::NoRemoveDir)?)
}

/// Removes an empty directory.
///
/// # Errors
/// See [`Open::open`](super::Open::open).
pub fn remove_dir(path: impl AsRef<Path>) -> io::Result<()> {
    let at = Location::for_change(path.as_ref())?;
    Ok(unlinkat(&at.dir.fd, &*at.name, UnlinkatFlags::RemoveDir)?)
}

/// Renames a file. A symbolic link at `from` or `to` is not followed.
///
/// # Errors
/// See [`Open::open`](super::Open::open).
pub fn rename(from: impl AsRef<Path>, to: impl AsRef<Path>) -> io::Result<()> {
    let (from, to) = (Location::for_change(from.as_ref())?, Location::for_change(to.as_ref())?);
    Ok(renameat(&from.dir.fd, &*from.name, &to.dir.fd, &*to.name)?)
}

/// Creates a symbolic link to `target` at `path`.
///
/// # Errors
/// See [`Open::open`](super::Open::open).
pub fn symlink(target: impl AsRef<Path>, path: impl AsRef<Path>) -> io::Result<()> {
    let at = Location::for_change(path.as_ref())?;
    Ok(symlinkat(target.as_ref(), &at.dir.fd, &*at.name)?)
}

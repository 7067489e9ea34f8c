//! Replaces files atomically.

use std::ffi::OsString;
use std::fs::{File, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use nix::errno::Errno;
use nix::fcntl::{OFlag, openat, renameat};
use nix::libc;
use nix::sys::stat::Mode;
use nix::unistd::{UnlinkatFlags, unlinkat};

use super::acl::copy_access;
use super::open::Open;
use super::resolve::{Location, Resolve};
use super::trust_policy::UnsafePath;

const WORLD_READABLE: u32 = 0o644;
const OWNER_ONLY: u32 = 0o600;

/// Replaces the file at `path`. Readers see the old or the new contents, even after a power failure.
///
/// The new file belongs to the caller and has `mode` regardless of the umask, but only its owner can ever write to it. A symbolic
/// link at `path` is replaced, not followed.
///
/// # Errors
/// See [`Open::open`]. The old file is unchanged, and no temporary file remains.
pub fn replace_file(path: &Path, contents: &[u8], mode: u32) -> io::Result<()> {
    let mode = mode & !(libc::S_IWGRP | libc::S_IWOTH);
    replace(&Location::for_change(path)?, mode, |file| {
        file.set_permissions(Permissions::from_mode(mode))?;
        file.write_all(contents)?;
        file.sync_all()
    })
}

/// Like [`replace_file`] with mode 0644, but does not wait for the disk. For files that need not survive a reboot.
///
/// # Errors
/// See [`replace_file`].
pub fn replace_run_file(path: &Path, contents: &[u8]) -> io::Result<()> {
    replace(&Location::for_change(path)?, WORLD_READABLE, |file| {
        file.set_permissions(Permissions::from_mode(WORLD_READABLE))?;
        file.write_all(contents)
    })
}

/// Like [`replace_run_file`], for a file that only its owner may read.
///
/// # Errors
/// See [`replace_file`].
pub fn replace_private_run_file(path: &Path, contents: &[u8]) -> io::Result<()> {
    replace(&Location::for_change(path)?, OWNER_ONLY, |file| file.write_all(contents))
}

/// Writes to an output path that the user named.
///
/// A regular file is replaced atomically and gets mode 0644, less the umask. A symbolic link stays, and its target is replaced.
/// A pipe, a device or an inherited descriptor such as `/dev/stdout` is written to.
///
/// # Errors
/// See [`replace_file`].
pub fn write_output(path: &Path, contents: &[u8]) -> io::Result<()> {
    let at = Location::resolve(path, Resolve::Target)?;
    if at.is_proc_link || at.file.as_ref().is_some_and(|file| !file.inode.is(libc::S_IFREG)) {
        return Open::write().truncate().allow_streams().open_at(&at)?.write_all(contents);
    }
    at.trust.modify(&at.dir.inode)?;
    replace(&at, WORLD_READABLE, |file| file.write_all(contents))
}

/// Like [`replace_file`], for a file that the user maintains. Returns once the change is on the disk.
///
/// An existing file keeps its mode, owner and group, and where possible its ACL and SELinux label. A new one gets mode 0644, less
/// the umask. A symbolic link stays, and its target is replaced.
///
/// # Errors
/// See [`replace_file`]. Also fails if the file is not a regular one, or its owner cannot be kept. If only the final flush of the
/// directory fails, the file has the new contents.
pub fn replace_contents(path: &Path, contents: &[u8]) -> io::Result<()> {
    let at = Location::resolve(path, Resolve::Target)?;
    let old = at.file.as_ref();
    if at.is_proc_link || old.is_some_and(|old| !old.inode.is(libc::S_IFREG)) {
        return Err(UnsafePath::WrongType("regular file").into());
    }
    at.trust.modify(&at.dir.inode)?;
    let directory =
        File::from(openat(&at.dir.fd, ".", OFlag::O_DIRECTORY | OFlag::O_CLOEXEC, Mode::empty())?);
    let initial_mode = if old.is_some() { OWNER_ONLY } else { WORLD_READABLE };
    replace(&at, initial_mode, |file| {
        if let Some(old) = old {
            copy_access(&old.fd, file)?;
        }
        file.write_all(contents)?;
        file.sync_all()
    })?;
    match directory.sync_all() {
        // Some network file systems cannot flush a directory.
        Err(e) if e.raw_os_error() == Some(libc::EINVAL) => Ok(()),
        result => result,
    }
}

fn replace(at: &Location, mode: u32, fill: impl FnOnce(&mut File) -> io::Result<()>) -> io::Result<()> {
    let dir = &at.dir.fd;
    // Hidden, and with a suffix that readers of *.conf, *.prom, *.service and *.yaml ignore.
    let mut temporary = OsString::from(".");
    temporary.push(&at.name);
    temporary.push(format!(".{}", std::process::id()));
    let remove_temporary = || unlinkat(dir, &*temporary, UnlinkatFlags::NoRemoveDir);
    // A killed process with the same PID may have left one.
    match remove_temporary() {
        Ok(()) | Err(Errno::ENOENT) => {}
        Err(e) => return Err(e.into()),
    }
    let flags = OFlag::O_WRONLY | OFlag::O_CREAT | OFlag::O_EXCL | OFlag::O_CLOEXEC;
    let mut file = File::from(openat(dir, &*temporary, flags, Mode::from_bits_truncate(mode))?);
    let written = fill(&mut file);
    // Closed before the rename, so that inotify reports no write under the final name.
    drop(file);
    let result = written.and_then(|()| Ok(renameat(dir, &*temporary, dir, &*at.name)?));
    if result.is_err() {
        let _ = remove_temporary(); // The first error is the one to report.
    }
    result
}

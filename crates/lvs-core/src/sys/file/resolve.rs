//! Resolves a path to an open directory and a name in it, checking each step against the policy.

use std::ffi::{OsStr, OsString};
use std::fs::{self, File, Permissions};
use std::io;
use std::os::fd::AsFd;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::Path;

use nix::errno::Errno;
use nix::fcntl::{AT_FDCWD, OFlag, openat, readlinkat};
use nix::libc;
use nix::sys::stat::{Mode, mkdirat};
use nix::sys::statfs::{PROC_SUPER_MAGIC, fstatfs};
use nix::unistd::geteuid;

use super::trust_policy::{Inode, Trust};

/// The kernel's limit for symbolic links in one path.
const MAX_LINKS: usize = 40;
const DIR_MODE: u32 = 0o755;

/// How a path is resolved.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Resolve {
    /// Follows a link in the last component.
    Target,
    /// Stops at the last component, even if it is a link.
    Entry,
    /// Like `Entry`, and creates missing parent directories.
    CreateParents,
}

/// An `O_PATH` descriptor. Opening one has no effect on the file and never blocks on a pipe.
pub(super) struct Handle {
    pub fd: File,
    pub inode: Inode,
}

impl Handle {
    fn open(dir: impl AsFd, name: &OsStr, flags: OFlag) -> io::Result<Self> {
        let fd = File::from(openat(dir, name, flags | OFlag::O_PATH | OFlag::O_CLOEXEC, Mode::empty())?);
        Ok(Self { inode: fd.metadata()?.into(), fd })
    }

    fn start_of(path: &Path) -> io::Result<Self> {
        Self::open(AT_FDCWD, OsStr::new(if path.is_absolute() { "/" } else { "." }), OFlag::O_DIRECTORY)
    }

    fn is_on_procfs(&self) -> io::Result<bool> {
        Ok(fstatfs(&self.fd)?.filesystem_type() == PROC_SUPER_MAGIC)
    }
}

/// The last component of a resolved path: its parent directory, its name and the file itself.
pub(super) struct Location {
    pub dir: Handle,
    pub name: OsString,
    /// The file `name` in `dir`, if it exists.
    pub file: Option<Handle>,
    /// The name is a procfs link such as `/proc/self/fd/0`, which only the kernel can follow.
    pub is_proc_link: bool,
    pub trust: Trust,
}

impl Location {
    pub(super) fn resolve(path: &Path, how: Resolve) -> io::Result<Self> {
        if path.as_os_str().len() >= libc::PATH_MAX as usize {
            return Err(Errno::ENAMETOOLONG.into());
        }

        let mut trust = Trust::new(geteuid().as_raw(), fs::metadata("/")?.uid());
        let mut dir = Handle::start_of(path)?;
        let mut pending = reversed_components(path);
        let mut links = 0;

        while let Some(name) = pending.pop() {
            let is_last = pending.is_empty();
            trust.search(&dir.inode)?;
            // procfs grants access by the reader's privileges, so its permission bits say nothing about the link's owner.
            if let Err(unsafe_reason) = trust.require_no_foreign_link() {
                if dir.is_on_procfs()? {
                    return Err(unsafe_reason.into());
                }
            }

            let mut file = lookup(&dir, &name, is_last)?;
            if file.is_none() && !is_last && how == Resolve::CreateParents {
                create_dir(&dir, &name, &trust)?;
                file = lookup(&dir, &name, is_last)?;
            }

            let follows = !is_last || how == Resolve::Target;
            let mut is_proc_link = false;
            if let Some(link) = file.take_if(|file| follows && file.inode.is(libc::S_IFLNK)) {
                links += 1;
                if links > MAX_LINKS {
                    return Err(Errno::ELOOP.into());
                }
                trust.follow(&dir.inode, &link.inode, is_last)?;
                is_proc_link = dir.is_on_procfs()?;
                if !is_proc_link {
                    let target = readlinkat(&link.fd, "")?;
                    let target = Path::new(&target);
                    pending.extend(reversed_components(target));
                    if target.is_absolute() {
                        dir = Handle::start_of(target)?;
                    }
                    continue;
                }
                file = Some(Handle::open(&dir.fd, &name, OFlag::empty())?);
            }

            if is_last {
                return Ok(Self { dir, name, file, is_proc_link, trust });
            }
            dir = file.ok_or(Errno::ENOENT)?;
            if !dir.inode.is(libc::S_IFDIR) {
                return Err(Errno::ENOTDIR.into());
            }
        }
        Err(Errno::ENOENT.into())
    }

    /// Resolves a path whose last component is about to be created, replaced or removed.
    pub(super) fn for_change(path: &Path) -> io::Result<Self> {
        let location = Self::resolve(path, Resolve::Entry)?;
        location.trust.modify(&location.dir.inode)?;
        Ok(location)
    }

    /// Opens the last component of the path again, without following a symbolic link.
    pub(super) fn reopen(&self) -> io::Result<Handle> {
        Handle::open(&self.dir.fd, &self.name, OFlag::O_NOFOLLOW)
    }
}

/// Splits a path into names, last first. A trailing slash becomes `.`, so that it still requires a directory.
fn reversed_components(path: &Path) -> Vec<OsString> {
    let bytes = path.as_os_str().as_bytes();
    let names = bytes.rsplit(|byte| *byte == b'/').filter(|name| !name.is_empty());
    let trailing = bytes.ends_with(b"/").then_some(b".".as_slice());
    trailing.into_iter().chain(names).map(|name| OsStr::from_bytes(name).to_owned()).collect()
}

fn lookup(dir: &Handle, name: &OsStr, is_last: bool) -> io::Result<Option<Handle>> {
    let open = |flags| Handle::open(&dir.fd, name, flags | OFlag::O_NOFOLLOW);
    // O_PATH triggers an automount only together with O_DIRECTORY.
    let found = match open(if is_last { OFlag::empty() } else { OFlag::O_DIRECTORY }) {
        Err(e) if e.kind() == io::ErrorKind::NotADirectory => open(OFlag::empty()),
        found => found,
    };
    match found {
        Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(None),
        found => found.map(Some),
    }
}

fn create_dir(parent: &Handle, name: &OsStr, trust: &Trust) -> io::Result<()> {
    trust.modify(&parent.inode)?;
    match mkdirat(&parent.fd, name, Mode::from_bits_truncate(DIR_MODE)) {
        Err(Errno::EEXIST) => return Ok(()),
        result => result?,
    }
    // Undo a strict umask. If another user could have swapped the directory in the meantime, only its owner gains access.
    let is_swappable = trust.is_shared(&parent.inode) && !parent.inode.has(libc::S_ISVTX);
    change_dir_mode(parent, name, |mode| mode | if is_swappable { libc::S_IRWXU } else { DIR_MODE })
}

/// Changes the permission bits of the directory `name`, without following a link.
pub(super) fn change_dir_mode(parent: &Handle, name: &OsStr, change: impl Fn(u32) -> u32) -> io::Result<()> {
    let flags = OFlag::O_DIRECTORY | OFlag::O_NOFOLLOW | OFlag::O_CLOEXEC;
    let dir = File::from(openat(&parent.fd, name, flags, Mode::empty())?);
    let mode = dir.metadata()?.mode() & !libc::S_IFMT;
    if change(mode) == mode { Ok(()) } else { dir.set_permissions(Permissions::from_mode(change(mode))) }
}

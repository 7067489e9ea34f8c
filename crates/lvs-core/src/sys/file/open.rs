//! The safe replacement for [`std::fs::OpenOptions`].

use std::fs::File;
use std::io;
use std::path::Path;

use nix::errno::Errno;
use nix::fcntl::{OFlag, openat};
use nix::libc;
use nix::sys::stat::Mode;

use super::resolve::{Location, Resolve};
use super::trust_policy::{Access, Inode, UnsafePath};

/// Opens a regular file for reading.
///
/// # Errors
/// See [`Open::open`].
pub fn open(path: impl AsRef<Path>) -> io::Result<File> {
    Open::read().open(path)
}

/// The file types that a caller accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Accept {
    Regular,
    RegularOrStream,
    Fifo,
}

/// Options for opening a file. By default, only an existing regular file is accepted.
#[derive(Clone, Copy, Debug)]
#[must_use]
pub struct Open {
    access: Access,
    flags: OFlag,
    mode: u32,
    accept: Accept,
}

impl Open {
    /// Opens for reading.
    pub fn read() -> Self {
        Self { access: Access::Read, flags: OFlag::O_RDONLY, mode: 0, accept: Accept::Regular }
    }

    /// Opens for writing in place. Prefer [`replace_file`](super::replace_file) unless the inode or its owner must stay.
    pub fn write() -> Self {
        Self { access: Access::Write, flags: OFlag::O_WRONLY, ..Self::read() }
    }

    /// Opens a named pipe of any owner for reading and writing, in non-blocking mode.
    pub(crate) fn fifo() -> Self {
        Self { flags: OFlag::O_RDWR, accept: Accept::Fifo, ..Self::write() }
    }

    /// Writes at the end of the file.
    pub fn append(self) -> Self {
        Self { flags: self.flags | OFlag::O_APPEND, ..self }
    }

    /// Empties the file once it has passed all checks.
    pub fn truncate(self) -> Self {
        Self { flags: self.flags | OFlag::O_TRUNC, ..self }
    }

    /// Creates a missing file with `mode`, less the umask.
    pub fn create(self, mode: u32) -> Self {
        Self { flags: self.flags | OFlag::O_CREAT, mode, ..self }
    }

    /// Like [`Self::create`], but fails with `AlreadyExists` if the name exists, even as a dangling link.
    pub fn create_new(self, mode: u32) -> Self {
        Self { flags: self.flags | OFlag::O_EXCL, ..self }.create(mode)
    }

    /// Also accepts devices, inherited descriptors (`/dev/stdin`, `/dev/fd/63`) and named pipes of root or the caller. Opening
    /// these can block.
    pub fn allow_streams(self) -> Self {
        Self { accept: Accept::RegularOrStream, ..self }
    }

    /// Opens the file.
    ///
    /// # Errors
    /// The system's error, or `InvalidInput` with an `UnsafePath`.
    pub fn open(self, path: impl AsRef<Path>) -> io::Result<File> {
        let how = if self.flags.contains(OFlag::O_EXCL) { Resolve::Entry } else { Resolve::Target };
        self.open_at(&Location::resolve(path.as_ref(), how)?)
    }

    pub(super) fn open_at(self, at: &Location) -> io::Result<File> {
        let mut flags = self.flags.difference(OFlag::O_TRUNC) | OFlag::O_CLOEXEC | OFlag::O_NOCTTY;
        flags.set(OFlag::O_NOFOLLOW, !at.is_proc_link);
        // Checked before the open, because opening a device can have side effects.
        match &at.file {
            Some(_) if flags.contains(OFlag::O_EXCL) => return Err(Errno::EEXIST.into()),
            Some(file) => self.check(at, &file.inode)?,
            None if flags.contains(OFlag::O_CREAT) => at.trust.modify(&at.dir.inode)?,
            None => return Err(Errno::ENOENT.into()),
        }
        let is_stream = at.file.as_ref().is_some_and(|file| !file.inode.is(libc::S_IFREG));
        flags.set(OFlag::O_NONBLOCK, !is_stream || self.accept == Accept::Fifo);
        let file = File::from(openat(&at.dir.fd, &*at.name, flags, Mode::from_bits_truncate(self.mode))?);
        // Checked again, because the name may refer to another file by now.
        let inode = Inode::from(file.metadata()?);
        let is_created = at.file.is_none() && at.trust.is_private(&inode);
        if !is_created {
            self.check(at, &inode)?;
        }
        if self.flags.contains(OFlag::O_TRUNC) && inode.is(libc::S_IFREG) {
            file.set_len(0)?;
        }
        Ok(file)
    }

    fn check(self, at: &Location, file: &Inode) -> io::Result<()> {
        at.trust.access(&at.dir.inode, file, self.access)?;
        match self.accept {
            Accept::Fifo if file.is(libc::S_IFIFO) => Ok(()),
            Accept::Fifo => Err(UnsafePath::WrongType("named pipe").into()),
            _ if file.is(libc::S_IFREG) => Ok(()),
            _ if file.is(libc::S_IFDIR) => Err(Errno::EISDIR.into()),
            Accept::Regular => Err(UnsafePath::WrongType("regular file").into()),
            // Under sudo, an inherited pipe belongs to the invoking user.
            Accept::RegularOrStream if at.is_proc_link => Ok(at.trust.require_no_foreign_link()?),
            Accept::RegularOrStream => Ok(at.trust.stream(file)?),
        }
    }
}

//! Decides which links and files a privileged process may use. No I/O.

use std::fs::Metadata;
use std::io;
use std::os::unix::fs::MetadataExt;

use nix::libc;

/// The reason why a path was refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum UnsafePath {
    /// The path contains a symbolic link of another user, who lacks the requested access to its target. Holds the UID.
    #[error(
        "refusing to follow a symbolic link owned by user {0}; use the target's own path, or make root the link's owner (chown -h)"
    )]
    ForeignLink(u32),
    /// The file has several names, and another user may have created this one.
    #[error("refusing a hard link in a directory that other users can write to; copy the file instead")]
    HardLink,
    /// The file belongs to another user, who could block this process or control what it does. Holds the user's ID and
    /// the kind of file.
    #[error("refusing a {1} owned by user {0}; remove it, or make root its owner")]
    ForeignFile(u32, &'static str),
    /// The file has the wrong type, such as a pipe where a regular file is needed.
    #[error("not a {0}")]
    WrongType(&'static str),
}

impl From<UnsafePath> for io::Error {
    fn from(reason: UnsafePath) -> Self {
        // Not `PermissionDenied`: callers answer that with "run as root".
        Self::new(io::ErrorKind::InvalidInput, reason)
    }
}

/// A kind of access. The values are the permission bits for "other".
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Access {
    Read = 4,
    Write = 2,
    Search = 1,
}

/// The file attributes that the path trust checks use.
#[derive(Clone, Copy, Debug)]
pub(super) struct Inode {
    pub uid: u32,
    gid: u32,
    pub mode: u32,
    links: u64,
    device: u64,
}

impl From<Metadata> for Inode {
    fn from(meta: Metadata) -> Self {
        Self { uid: meta.uid(), gid: meta.gid(), mode: meta.mode(), links: meta.nlink(), device: meta.rdev() }
    }
}

impl Inode {
    /// Returns true if the file has this type, one of the `S_IF*` constants.
    pub(super) fn is(&self, file_type: u32) -> bool {
        self.mode & libc::S_IFMT == file_type
    }

    pub(super) fn has(&self, mode_bits: u32) -> bool {
        self.mode & mode_bits != 0
    }

    fn is_dev_null(&self) -> bool {
        self.is(libc::S_IFCHR) && self.device == libc::makedev(1, 3)
    }
}

/// An untrusted user whose symbolic link is part of the path.
#[derive(Clone, Copy, Debug)]
struct LinkOwner {
    uid: u32,
    /// A group that the user is known to be in. The user database is not queried, because that can block.
    gid: Option<u32>,
}

impl LinkOwner {
    fn may(self, access: Access, inode: &Inode) -> bool {
        let shift = if self.gid == Some(inode.gid) { 3 } else { 0 };
        inode.uid == self.uid || inode.has((access as u32) << shift)
    }
}

/// Tracks which untrusted users could have redirected a path, while the path is resolved.
#[derive(Debug)]
pub(super) struct Trust {
    trusted: [u32; 3],
    link_owners: Vec<LinkOwner>,
    /// Another user can change one of the directories on the path.
    pub is_exposed: bool,
    has_world_writable_dir: bool,
}

impl Trust {
    /// Trusts root, the caller and the owner of `/`. In a user namespace, the host's root appears as the last of these.
    pub(super) fn new(caller: u32, owner_of_root_dir: u32) -> Self {
        let trusted = [0, caller, owner_of_root_dir];
        Self { trusted, link_owners: Vec::new(), is_exposed: false, has_world_writable_dir: false }
    }

    fn trusts(&self, uid: u32) -> bool {
        self.trusted.contains(&uid)
    }

    /// Returns true if an untrusted user can create entries in the directory.
    pub(super) fn is_shared(&self, dir: &Inode) -> bool {
        !self.trusts(dir.uid) || dir.has(libc::S_IWGRP | libc::S_IWOTH)
    }

    fn require(&self, is_allowed: impl Fn(LinkOwner) -> bool) -> Result<(), UnsafePath> {
        let denied = self.link_owners.iter().find(|owner| !is_allowed(**owner));
        denied.map_or(Ok(()), |owner| Err(UnsafePath::ForeignLink(owner.uid)))
    }

    /// Fails if the path contains any link of an untrusted user.
    pub(super) fn require_no_foreign_link(&self) -> Result<(), UnsafePath> {
        self.require(|_| false)
    }

    /// Checks that a name may be looked up in `dir`.
    pub(super) fn search(&mut self, dir: &Inode) -> Result<(), UnsafePath> {
        self.is_exposed |= self.is_shared(dir);
        self.has_world_writable_dir |= dir.has(libc::S_IWOTH);
        self.require(|owner| owner.may(Access::Search, dir))
    }

    /// Checks that a symbolic link in `dir` may be followed, and limits the rest of the path to what its owner can access.
    pub(super) fn follow(&mut self, dir: &Inode, link: &Inode, is_last: bool) -> Result<(), UnsafePath> {
        self.reject_hard_link(dir, link)?;
        if self.trusts(link.uid) {
            return Ok(());
        }
        // The kernel's rule for fs.protected_symlinks, which does not apply to links that are resolved here.
        if is_last && dir.has(libc::S_ISVTX) && dir.has(libc::S_IWOTH) && link.uid != dir.uid {
            return Err(UnsafePath::ForeignLink(link.uid));
        }
        // In a setgid directory, the group of a link says nothing about its creator.
        self.link_owners
            .push(LinkOwner { uid: link.uid, gid: (!dir.has(libc::S_ISGID)).then_some(link.gid) });
        Ok(())
    }

    /// Rejects a hard link that an untrusted user may have created in `dir`. Without `fs.protected_hardlinks`, users
    /// can link any file into a directory that they can write to.
    pub(super) fn reject_hard_link(&self, dir: &Inode, file: &Inode) -> Result<(), UnsafePath> {
        let belongs_to_dir_owner = file.uid == dir.uid && !self.trusts(dir.uid);
        if file.links > 1 && !file.is(libc::S_IFDIR) && self.is_shared(dir) && !belongs_to_dir_owner {
            return Err(UnsafePath::HardLink);
        }
        Ok(())
    }

    /// Checks that an existing file in `dir` may be read or written.
    pub(super) fn access(&self, dir: &Inode, file: &Inode, access: Access) -> Result<(), UnsafePath> {
        if !file.has(access as u32) {
            self.reject_hard_link(dir, file)?;
        }
        self.require(|owner| owner.may(access, file))
    }

    /// Checks that entries of `dir` may be created, replaced or removed.
    pub(super) fn modify(&self, dir: &Inode) -> Result<(), UnsafePath> {
        self.require(|owner| owner.uid == dir.uid || owner.may(Access::Write, dir) && !dir.has(libc::S_ISVTX))
    }

    /// Returns true if the file is a regular file of a trusted user and has no other name.
    pub(super) fn is_private(&self, file: &Inode) -> bool {
        self.trusts(file.uid) && file.links <= 1 && file.is(libc::S_IFREG)
    }

    /// Checks that a pipe or device is safe to open, which can block. Rejects an untrusted user's named pipe, and an
    /// untrusted user's link to anything but /dev/null.
    pub(super) fn stream(&self, file: &Inode) -> Result<(), UnsafePath> {
        if file.is(libc::S_IFIFO) && !self.trusts(file.uid) {
            return Err(UnsafePath::ForeignFile(file.uid, "named pipe"));
        }
        self.require(|_| file.is_dev_null())
    }

    /// Checks that a state file belongs to a trusted user. It may also belong to the owner of `dir`, such as a service
    /// account, if no directory on the path is world-writable.
    pub(super) fn state(&self, dir: &Inode, file: &Inode) -> Result<(), UnsafePath> {
        if self.trusts(file.uid) || file.uid == dir.uid && !self.has_world_writable_dir {
            return Ok(());
        }
        Err(UnsafePath::ForeignFile(file.uid, "state file"))
    }
}

//! Checks that a program can run, and whether a user other than root can change it.
//!
//! A user who owns or can write to a script, or to a directory on its path, controls what it does. If root runs the
//! script, that is a privilege escalation. `resolve` reads the components of the path, and pure functions evaluate them.

use std::fmt;
use std::os::unix::fs::MetadataExt;
use std::path::{Component, Path, PathBuf};
use std::{fs, io};

use nix::sys::statvfs::{FsFlags, statvfs};

use super::path_search::PATH;
pub use super::path_search::find;
use super::script_user::RunAs;
use crate::shell;
use crate::sys::file;

/// Permission bits of a file's mode.
const GROUP_WRITES: u32 = 0o020;
const OTHERS_WRITE: u32 = 0o002;
pub(super) const ANYONE_EXECUTES: u32 = 0o111;
/// In a directory with this bit only the owner of an entry can replace it.
const STICKY: u32 = 0o1000;

/// One component of a path, with its owner and mode.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Part {
    /// The full path up to and including this component.
    pub path: PathBuf,
    /// The owner's user ID.
    pub uid: u32,
    /// The group ID.
    pub gid: u32,
    /// Type and permissions.
    pub mode: u32,
    /// True if the component is a directory.
    pub directory: bool,
}

/// Why a program may not be run.
#[derive(Debug, thiserror::Error)]
pub enum ProgramError {
    /// The program or a component of its path cannot be examined.
    #[error("{}: cannot be run: {error}", path.display())]
    Missing {
        /// The program as it is written, or the component that failed.
        path: PathBuf,
        /// The underlying error.
        error: io::Error,
    },
    /// A name without a slash is neither in `$PATH` nor in the standard directories.
    #[error("{0}: no such program in $PATH or {dirs}; give its whole path", dirs = PATH.join(":"))]
    NotFound(String),
    /// The path is not a regular file.
    #[error("{}: not a program file", .0.display())]
    NotAFile(PathBuf),
    /// The file has no execute permission.
    #[error("{path}: not executable; try: chmod +x {quoted}", path = .0.display(), quoted = shell::path(.0))]
    NotExecutable(PathBuf),
    /// The interpreter in the `#!` line does not exist. The kernel's own error would suggest that the script is
    /// missing.
    #[error("{}: its first line asks for {interpreter}, which is not there; install it, or fix the line", path.display())]
    NoInterpreter {
        /// The script.
        path: PathBuf,
        /// The missing interpreter.
        interpreter: String,
    },
    /// The `#!` line ends in CRLF, which makes the CR part of the interpreter's name or argument.
    #[error("{path}: saved with the line ends of Windows; try: sed -i 's/\\r$//' {quoted}", path = .0.display(), quoted = shell::path(.0))]
    WindowsLines(PathBuf),
    /// Someone other than root could change what root would run.
    #[error("{0}")]
    Writable(WritableComponent),
}

/// A path component that a user other than root can modify.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WritableComponent {
    /// The path of the component.
    pub path: PathBuf,
    /// The users who can modify the component.
    pub by: WritableBy,
}

/// The users who can modify a path component.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WritableBy {
    /// The owner, with this user ID.
    Owner(u32),
    /// The members of the group with this ID.
    Group(u32),
    /// Everyone.
    Everyone,
}

impl fmt::Display for WritableComponent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (path, quoted) = (self.path.display(), shell::path(&self.path));
        match self.by {
            WritableBy::Owner(uid) => {
                write!(
                    f,
                    "{path} belongs to user {uid}, who could change what root runs; try: chown root {quoted}"
                )
            }
            WritableBy::Group(gid) => {
                write!(
                    f,
                    "{path} can be written by group {gid}, who could change what root runs; try: chmod g-w {quoted}"
                )
            }
            WritableBy::Everyone => {
                write!(
                    f,
                    "{path} can be written by everyone, who could change what root runs; try: chmod o-w {quoted}"
                )
            }
        }
    }
}

/// A resolved program path, and all components that the resolution passed through.
#[derive(Debug)]
pub(crate) struct ResolvedProgram {
    /// The program's path without symbolic links.
    pub program: PathBuf,
    /// Every path component that was traversed, including those of symbolic link targets. The program comes last.
    pub parts: Vec<Part>,
}

/// The kernel's limit for symbolic links in one path.
pub(crate) const MAX_LINKS: usize = 40;

/// Resolves a program's path one link at a time, as the kernel does. Every directory on the way is recorded, because
/// write access to any of them allows redirecting the path.
///
/// # Errors
/// A component cannot be examined, or there are too many links.
pub(crate) fn resolve(program: &Path) -> Result<ResolvedProgram, ProgramError> {
    let mut found = ResolvedProgram { program: PathBuf::new(), parts: Vec::new() };
    let mut pending = reversed(program);
    let mut links = 0;
    while let Some(next) = pending.pop() {
        let path = found.program.join(next);
        // Unless a link was followed, the configured path is more helpful than the missing component.
        let missing = |error| {
            let path = if links == 0 { program.to_path_buf() } else { path.clone() };
            ProgramError::Missing { path, error }
        };
        let meta = fs::symlink_metadata(&path).map_err(missing)?;
        if !meta.is_symlink() {
            found.enter(Part::new(path, &meta));
            continue;
        }
        if links == MAX_LINKS {
            return Err(missing(io::Error::from_raw_os_error(nix::libc::ELOOP)));
        }
        pending.extend(reversed(&fs::read_link(&path).map_err(missing)?));
        found.link(path, meta.uid());
        links += 1;
    }
    Ok(found)
}

/// Returns the components of a path in reverse order.
fn reversed(path: &Path) -> Vec<PathBuf> {
    let named = path.components().rev().filter(|c| *c != Component::CurDir);
    named.map(|c| PathBuf::from(c.as_os_str())).collect()
}

impl ResolvedProgram {
    /// Records a component that is not a link.
    fn enter(&mut self, part: Part) {
        if part.path.ends_with("..") {
            self.program.pop();
            return;
        }
        self.program.clone_from(&part.path);
        // A path may lead through a directory twice.
        if !self.parts.contains(&part) {
            self.parts.push(part);
        }
    }

    /// Records a symbolic link as a path component if it is in a sticky directory, where its owner can replace it.
    /// Elsewhere its owner does not matter, and its permissions never do.
    fn link(&mut self, path: PathBuf, uid: u32) {
        let directory = self.parts.iter().find(|p| p.path == self.program);
        if directory.is_some_and(|p| p.mode & STICKY != 0) {
            self.parts.push(Part { path, uid, gid: 0, mode: 0, directory: false });
        }
    }
}

impl Part {
    fn new(path: PathBuf, meta: &fs::Metadata) -> Self {
        Self { path, uid: meta.uid(), gid: meta.gid(), mode: meta.mode(), directory: meta.is_dir() }
    }
}

/// Checks that the last component from [`resolve`] is an executable file.
///
/// # Errors
/// It is a directory or lacks execute permission.
pub(crate) fn check_executable(parts: &[Part]) -> Result<(), ProgramError> {
    match parts.last() {
        Some(p) if p.mode & nix::libc::S_IFMT != nix::libc::S_IFREG => {
            Err(ProgramError::NotAFile(p.path.clone()))
        }
        Some(p) if p.mode & ANYONE_EXECUTES == 0 => Err(ProgramError::NotExecutable(p.path.clone())),
        _ => Ok(()),
    }
}

/// Checks that `user` may enter each directory from [`resolve`] and execute the program.
///
/// # Errors
/// The mode of a component forbids it, and no access control list may say otherwise.
pub(super) fn check_permissions(parts: &[Part], user: &RunAs) -> Result<(), ProgramError> {
    let is_link = |part: &Part| part.mode == 0;
    let denies = |part: &&Part| !is_link(part) && !may_execute(part, user) && !file::has_acl(&part.path);
    let Some((denied, program)) = parts.iter().find(denies).zip(parts.last()) else { return Ok(()) };
    let (class, quoted) = (permission_class(denied, user).0, shell::path(&denied.path));
    let (what, bits) =
        if denied.directory { (format!("enter {quoted}"), "x") } else { ("execute it".to_owned(), "rx") };
    let why = format!("user {} may not {what}; try: chmod {class}+{bits} {quoted}", user.name);
    Err(ProgramError::Missing {
        path: program.path.clone(),
        error: io::Error::new(io::ErrorKind::PermissionDenied, why),
    })
}

fn may_execute(part: &Part, user: &RunAs) -> bool {
    user.uid == 0 || part.mode & permission_class(part, user).1 != 0
}

/// Returns chmod's letter for the permissions that apply to `user`, and their execute bit.
fn permission_class(part: &Part, user: &RunAs) -> (char, u32) {
    if part.uid == user.uid {
        ('u', 0o100)
    } else if part.gid == user.gid || user.groups.contains(&part.gid) {
        ('g', 0o010)
    } else {
        ('o', 0o001)
    }
}

/// Checks that the program's file system allows execution.
///
/// # Errors
/// It is mounted with `noexec`.
pub(super) fn check_mount(program: &Path) -> Result<(), ProgramError> {
    if !statvfs(program).is_ok_and(|mount| mount.flags().contains(FsFlags::ST_NOEXEC)) {
        return Ok(());
    }
    let error = io::Error::new(
        io::ErrorKind::PermissionDenied,
        "its file system is mounted with noexec; move it elsewhere",
    );
    Err(ProgramError::Missing { path: program.to_owned(), error })
}

/// Returns the first component that a user other than root can modify.
pub(crate) fn first_writable(parts: &[Part]) -> Option<WritableComponent> {
    let found = |p: &Part, by| Some(WritableComponent { path: p.path.clone(), by });
    parts.iter().find_map(|p| {
        // In a sticky directory, others can add entries but not replace root's. The next component is checked
        // separately.
        let shielded = p.directory && p.mode & STICKY != 0;
        if p.uid != 0 {
            found(p, WritableBy::Owner(p.uid))
        } else if p.mode & GROUP_WRITES != 0 && p.gid != 0 && !shielded {
            found(p, WritableBy::Group(p.gid))
        } else if p.mode & OTHERS_WRITE != 0 && !shielded {
            found(p, WritableBy::Everyone)
        } else {
            None
        }
    })
}

#[cfg(test)]
mod tests;

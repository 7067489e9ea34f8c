//! Exclusive ownership of the IPVS table of a network namespace. For ownership of single services, see [`service_owner`].

use std::io;
use std::path::{Path, PathBuf};

use super::service_owner;
use crate::sys::file;
use crate::sys::lock::Lock;
use crate::sys::netns;
use crate::sys::process::permission_hint::permission_hint;
use crate::sys::run_dir;

/// Ownership of the whole IPVS table. It is released on drop or when the process dies.
#[derive(Debug)]
pub struct Owner {
    _lock: Lock,
}

/// Why the table cannot be owned.
#[derive(Debug, thiserror::Error)]
pub enum OwnerError {
    /// Another process, named here, owns the table or some of its services.
    #[error("{0} keeps the IPVS table of this network namespace")]
    Taken(String),
    /// The lock file cannot be used.
    #[error("{}: {}", path.display(), reason(error))]
    File {
        /// The lock file.
        path: PathBuf,
        /// The underlying error.
        error: io::Error,
    },
}

/// Describes a lock file error, with a hint for the common causes.
fn reason(error: &io::Error) -> String {
    match error.kind() {
        io::ErrorKind::PermissionDenied => {
            format!("no permission to take this lock, which is required to change the IPVS table; {}", permission_hint())
        }
        io::ErrorKind::ReadOnlyFilesystem => {
            "this lock, which is required to change the IPVS table, cannot be made: the file system is read-only \
             (a container needs a writable /run: --tmpfs /run)"
                .to_owned()
        }
        _ => error.to_string(),
    }
}

impl Owner {
    /// Claims the table in the name of `who`, such as `tcpcheck`. The PID is appended to the name.
    ///
    /// # Errors
    /// Another process owns the table, or the lock file cannot be created.
    pub fn claim(who: &str) -> Result<Self, OwnerError> {
        let path = path()?;
        let fail = |error| OwnerError::File { path: path.clone(), error };
        run_dir::prepare(run_dir::LVS.path()).map_err(fail)?;
        match Lock::try_take(&path).map_err(fail)? {
            None => Err(OwnerError::Taken(service_owner::first().unwrap_or_else(|| holder(&path)))),
            Some(lock) => {
                // The name is only used in messages, so a full disk must not prevent the claim.
                let _ = lock.set_contents(format!("{who} (process {})\n", std::process::id()).as_bytes());
                Ok(Self { _lock: lock })
            }
        }
    }
}

/// The lock file: `/run/lvs/table-NETNS.lock`, because the IPVS table belongs to a network namespace while /run is
/// shared by all of them.
pub(super) fn path() -> Result<PathBuf, OwnerError> {
    let name = netns::name().map_err(|error| OwnerError::File { path: "/proc/self/ns/net".into(), error })?;
    Ok(run_dir::LVS.path().join(format!("table-{name}.lock")))
}

/// Returns the file in which tcpcheck publishes which VIPs it can serve ([`crate::vip_status_file`]). If several tcpcheck
/// daemons share the IPVS table, the second appends `.2` to this path, and so on.
///
/// # Errors
/// The network namespace cannot be identified.
pub fn served_file() -> io::Result<PathBuf> {
    Ok(run_dir::LVS.path().join(format!("served-{}", netns::name()?)))
}

pub(super) fn holder(path: &Path) -> String {
    let name = file::read_to_string(path).unwrap_or_default();
    if name.trim().is_empty() { "another program".to_owned() } else { name.trim().to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lock_errors_have_hints() {
        let text = |errno: nix::errno::Errno| {
            OwnerError::File { path: "/run/lvs/table.lock".into(), error: errno.into() }.to_string()
        };
        assert!(text(nix::errno::Errno::EACCES).contains(permission_hint()));
        assert!(text(nix::errno::Errno::EROFS).contains("read-only"));
        assert!(text(nix::errno::Errno::ENOSPC).starts_with("/run/lvs/table.lock: No space left"));
    }
}

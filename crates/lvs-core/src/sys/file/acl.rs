//! Detects POSIX access control lists, which can grant more than a file's mode shows.
#![allow(unsafe_code)]

use std::path::Path;
use std::ptr;

use nix::{NixPath, libc};

/// Returns true if the file has an access control list.
pub(crate) fn has_acl(path: &Path) -> bool {
    let name = c"system.posix_acl_access";
    // SAFETY: both strings end in NUL. With a size of 0, `getxattr` writes nothing and returns the attribute's size.
    let size = path
        .with_nix_path(|path| unsafe { libc::getxattr(path.as_ptr(), name.as_ptr(), ptr::null_mut(), 0) });
    size.is_ok_and(|size| size > 0)
}

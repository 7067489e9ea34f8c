//! POSIX access control lists and SELinux labels, which control access beyond a file's mode.
#![allow(unsafe_code)]

use std::ffi::CStr;
use std::fs::{File, Permissions};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{MetadataExt, PermissionsExt, fchown};
use std::path::Path;
use std::ptr;

use nix::errno::Errno;
use nix::{NixPath, libc};

use super::fifo_and_socket::descriptor_path;

const ACL: &CStr = c"system.posix_acl_access";
const SELINUX_LABEL: &CStr = c"security.selinux";
/// The kernel's `XATTR_SIZE_MAX`.
const MAX_ATTRIBUTE_BYTES: usize = 65_536;

/// Returns true if the file has an access control list.
pub(crate) fn has_acl(path: &Path) -> bool {
    // SAFETY: both strings end in NUL. With a size of 0, `getxattr` writes nothing and returns the attribute's size.
    let size =
        path.with_nix_path(|path| unsafe { libc::getxattr(path.as_ptr(), ACL.as_ptr(), ptr::null_mut(), 0) });
    size.is_ok_and(|size| size > 0)
}

/// Gives `new` the owner, group and mode of `old`, and where possible its ACL and SELinux label.
pub(super) fn copy_access(old: &File, new: &File) -> io::Result<()> {
    let metadata = old.metadata()?;
    fchown(new, Some(metadata.uid()), Some(metadata.gid()))?;
    if let Some(label) = attribute(old, SELINUX_LABEL) {
        // If the policy forbids this, the file has the default label of its directory.
        try_set_attribute(new, SELINUX_LABEL, &label);
    }
    // A new file inherits the default ACL of its directory.
    remove_acl(new)?;
    let mut mode = metadata.mode();
    if let Some(acl) = attribute(old, ACL) {
        if !try_set_attribute(new, ACL, &acl) {
            mode = mode_without_acl(mode, &acl);
        }
    }
    new.set_permissions(Permissions::from_mode(mode))
}

/// Limits the group bits to what the ACL grants the owning group. With an ACL, they are the mask for all of its entries.
fn mode_without_acl(mode: u32, acl: &[u8]) -> u32 {
    const HEADER_BYTES: usize = 4;
    const ENTRY_BYTES: usize = 8;
    const ACL_GROUP_OBJ: u8 = 4;
    // An entry begins with its tag and its permissions, as little-endian 16-bit numbers.
    for entry in acl.get(HEADER_BYTES..).unwrap_or_default().chunks(ENTRY_BYTES) {
        if let [ACL_GROUP_OBJ, 0, permissions, ..] = *entry {
            return mode & (!libc::S_IRWXG | (u32::from(permissions) << 3));
        }
    }
    mode & !libc::S_IRWXG
}

/// Reads an extended attribute. Unlike `fgetxattr`, this accepts a file that was opened with `O_PATH`.
fn attribute(file: &File, name: &CStr) -> Option<Vec<u8>> {
    let mut value = vec![0_u8; MAX_ATTRIBUTE_BYTES];
    // SAFETY: both strings end in NUL, and `getxattr` writes at most `value.len()` bytes.
    let size = descriptor_path(file).with_nix_path(|path| unsafe {
        libc::getxattr(path.as_ptr(), name.as_ptr(), value.as_mut_ptr().cast(), value.len())
    });
    value.truncate(usize::try_from(size.ok()?).ok()?);
    Some(value)
}

fn remove_acl(file: &File) -> io::Result<()> {
    if attribute(file, ACL).is_some() {
        // SAFETY: the name ends in NUL.
        Errno::result(unsafe { libc::fremovexattr(file.as_raw_fd(), ACL.as_ptr()) })?;
    }
    Ok(())
}

fn try_set_attribute(file: &File, name: &CStr, value: &[u8]) -> bool {
    // SAFETY: the name ends in NUL, and `fsetxattr` reads `value.len()` bytes.
    unsafe { libc::fsetxattr(file.as_raw_fd(), name.as_ptr(), value.as_ptr().cast(), value.len(), 0) == 0 }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn group_gains_nothing_from_a_lost_acl() {
        let entry = |tag, permissions| vec![tag, 0, permissions, 0, 255, 255, 255, 255];
        // The owner and one more user may write, and the group may read.
        let acl = [vec![2, 0, 0, 0], entry(1, 6), entry(2, 6), entry(4, 4)].concat();
        assert_eq!(mode_without_acl(0o660, &acl), 0o640);
        assert_eq!(mode_without_acl(0o604, &acl), 0o604);
        assert_eq!(mode_without_acl(0o660, &[]), 0o600);
    }
}

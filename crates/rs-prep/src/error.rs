//! Exit statuses, usage errors and the hint about missing privileges.

use lvs_core::sys::netlink::NetlinkError;
use lvs_core::sys::process::permission_hint::permission_hint;

pub(crate) const SUCCESS: u8 = 0;
/// Exit status when the operation failed or an error was found.
pub(crate) const FAILURE: u8 = 1;
/// Exit status when the command line or configuration is invalid. Nothing was changed.
pub(crate) const USAGE: u8 = 2;

/// An error in the command line or configuration, which exits with status 2.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct UsageError(pub String);

/// Returns true if a netlink request failed for lack of privileges. File permission errors need no extra hint.
pub(crate) fn is_denied(error: &anyhow::Error) -> bool {
    let mut errors = error.chain().filter_map(|cause| cause.downcast_ref::<NetlinkError>());
    errors.any(|e| std::io::Error::from(e.errno).kind() == std::io::ErrorKind::PermissionDenied)
}

/// Returns the hint to append to a permission error, unless `text` already contains it.
pub(crate) fn hint(text: &str, denied: bool) -> String {
    let has_remedy = text.contains(permission_hint());
    if denied && !has_remedy {
        format!("\nhelp: rs-prep needs CAP_NET_ADMIN; {}", permission_hint())
    } else {
        String::new()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn privilege_hint_appears_once_and_only_for_netlink() {
        assert!(hint("ip link set: EPERM", true).ends_with(permission_hint()));
        assert_eq!(hint(&format!("EPERM: {}", permission_hint()), true), "");
        let file = std::io::Error::from(std::io::ErrorKind::PermissionDenied);
        assert!(!is_denied(&anyhow::Error::from(file).context("/etc: cannot be written")));
        let kernel = NetlinkError { errno: nix::errno::Errno::EPERM, text: None };
        assert!(is_denied(&anyhow::Error::from(kernel).context("ip address add")));
    }
}

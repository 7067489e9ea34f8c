//! Errors of changes to the host.

use std::fmt::Display;

use lvs_core::sys::netlink::NetlinkError;
use lvs_core::sys::rtnl::UnknownName;
use nix::errno::Errno;

/// A change to the host failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HostError {
    /// The interface does not exist.
    #[error("there is no interface {0}")]
    NoInterface(String),
    /// Another interface has the name of this VMAC.
    #[error("{0} is still in use by another instance or program")]
    VmacInUse(String),
    /// The kernel rejected a request.
    #[error(transparent)]
    Netlink(#[from] NetlinkError),
    /// A route or rule has a name that the host does not know.
    #[error(transparent)]
    UnknownName(#[from] UnknownName),
    /// Another error, with the action that failed.
    #[error("cannot {0}: {1}")]
    Action(String, Box<HostError>),
    /// The `no_accept` filter could not be installed or extended.
    #[error(
        "no_accept: nftables: {0}: the master accepts packets for its VIPs; try: modprobe nf_tables, and a kernel that has it"
    )]
    FilterInstall(NetlinkError),
    /// Addresses could not be removed from the `no_accept` filter.
    #[error(
        "no_accept: nftables: {0}: packets for the addresses are still dropped; try: nft delete table inet vrrpd ('nft list tables' shows its name)"
    )]
    FilterRemove(NetlinkError),
}

impl HostError {
    /// Wraps `cause` with the action that failed, such as `remove vrrp.51`.
    pub fn during(action: impl Display, cause: impl Into<Self>) -> Self {
        Self::Action(action.to_string(), Box::new(cause.into()))
    }

    /// Returns the kernel's error number, if there is one.
    pub fn errno(&self) -> Option<Errno> {
        match self {
            Self::Netlink(e) | Self::FilterInstall(e) | Self::FilterRemove(e) => Some(e.errno),
            Self::Action(_, cause) => cause.errno(),
            Self::NoInterface(_) | Self::VmacInUse(_) | Self::UnknownName(_) => None,
        }
    }

    /// Returns true if the kernel rejected the change itself, as opposed to its interface being missing at the moment.
    pub fn is_rejection(&self) -> bool {
        self.errno().is_some_and(|errno| errno != Errno::ENODEV)
    }
}

/// Logs the result of an attempt to set `what`, unless it is the same as that of the previous attempt.
pub(super) fn log_attempt<E: Display + PartialEq>(
    owner: &str,
    what: &dyn Display,
    previous: Option<&E>,
    error: Option<&E>,
) {
    if let Some(message) = attempt_message(what, previous, error) {
        log::log!(if error.is_some() { log::Level::Error } else { log::Level::Info }, "{owner}: {message}");
    }
}

fn attempt_message<E: Display + PartialEq>(
    what: &dyn Display,
    previous: Option<&E>,
    error: Option<&E>,
) -> Option<String> {
    (previous != error).then(|| match error {
        Some(error) => format!("cannot set {what}: {error}: trying again every second"),
        None => format!("{what} is now set"),
    })
}

#[cfg(test)]
mod tests {
    use std::io;

    use super::*;

    #[test]
    fn each_failure_and_the_recovery_are_logged_once() {
        let message = |previous, error| attempt_message::<&str>(&"X", previous, error);
        assert_eq!(message(None, None), None);
        assert_eq!(message(None, Some(&"a")).unwrap(), "cannot set X: a: trying again every second");
        assert_eq!(message(Some(&"a"), Some(&"a")), None);
        assert!(message(Some(&"a"), Some(&"b")).is_some());
        assert_eq!(message(Some(&"b"), None).unwrap(), "X is now set");
    }

    #[test]
    fn a_missing_interface_is_not_a_rejection() {
        let kernel =
            |errno: Errno| HostError::during("create it", NetlinkError::from(io::Error::from(errno)));
        assert!(kernel(Errno::EACCES).is_rejection());
        assert!(!kernel(Errno::ENODEV).is_rejection());
        assert!(!HostError::NoInterface("eth0".to_owned()).is_rejection());
    }
}

//! The errors that keep the daemon from starting.

use std::io;

use anyhow::anyhow;
use lvs_core::sys::process::permission_hint::permission_hint;
use lvs_core::sys::rtnl::Link;
use nix::errno::Errno;

use crate::config::{DaemonConfig, Spec};
use crate::host::error::HostError;
use crate::host::snapshot::HostSnapshot;
use crate::host::vmac;
use crate::process::vrid_lock::LockError;

/// The daemon cannot start. The variant decides whether systemd restarts it.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// Another attempt may succeed without any change by the admin.
    #[error("{0:#}")]
    Transient(anyhow::Error),
    /// The admin must change the configuration or the host.
    #[error("{0:#}")]
    Permanent(anyhow::Error),
}

impl StartError {
    /// Classifies the failure of `action`. Missing privileges are permanent. Other errors are transient: file descriptors or
    /// memory may have been short, or the interfaces changed while they were read.
    pub(crate) fn io(action: &str, e: &io::Error) -> Self {
        if e.kind() == io::ErrorKind::PermissionDenied {
            let (error, hint) = (e.to_string(), permission_hint());
            // An error from the run directory already ends with the hint.
            let reason = error.strip_suffix(&format!(": {hint}")).unwrap_or(&error);
            return Self::Permanent(anyhow!(
                "cannot {action}: {reason}\nhelp: vrrpd needs CAP_NET_RAW and CAP_NET_ADMIN; {hint}"
            ));
        }
        Self::Transient(anyhow!("cannot {action}: {e}"))
    }

    /// Classifies a failure to lock the run directory of the daemon called `name`.
    pub(super) fn run_dir(name: &str, e: &io::Error) -> Self {
        match e.kind() {
            io::ErrorKind::AddrInUse => Self::Permanent(anyhow!(
                "another vrrpd runs in this network namespace ({name}, {e}): 'vrrpd status' queries it; --socket gives a second one another name"
            )),
            _ => Self::io("lock its run directory", e),
        }
    }
}

impl From<anyhow::Error> for StartError {
    fn from(e: anyhow::Error) -> Self {
        Self::Permanent(e)
    }
}

impl From<LockError> for StartError {
    fn from(e: LockError) -> Self {
        Self::Permanent(e.into())
    }
}

impl From<HostError> for StartError {
    fn from(e: HostError) -> Self {
        Self::Permanent(match e.errno() {
            Some(Errno::EPERM) => anyhow!("{e}\nhelp: vrrpd needs CAP_NET_ADMIN; {}", permission_hint()),
            _ => anyhow!("{e}"),
        })
    }
}

/// Reports all missing interfaces and all VMAC names that are taken. A missing interface is a transient error, because tunnels
/// and bonds often appear after network-online.target. It is no error for an instance that `is_running` already.
pub(crate) fn check_interfaces(
    config: &DaemonConfig,
    host: &HostSnapshot,
    is_running: impl Fn(&Spec) -> bool,
) -> Result<(), StartError> {
    let is_missing =
        |s: &&Spec| !config.dynamic_interfaces && host.link(&s.interface).is_none() && !is_running(s);
    // Only a configuration file has keywords.
    let keyword = if config.origin.is_some() { "; with dynamic_interfaces vrrpd waits for it" } else { "" };
    let missing = config.instances.iter().filter(is_missing).map(|Spec { name, interface, .. }| {
        format!("{name}: there is no interface '{interface}' ('ip link' lists them{keyword})")
    });
    let name_conflict = |s: &Spec| {
        let conflicts = |l: &&Link| !vmac::is_macvlan(l) && s.vmacs().any(|v| v.name == l.name);
        let (name, link) = (&s.name, &host.links().iter().find(conflicts)?.name);
        Some(format!(
            "{name}: the interface '{link}' already exists and is not a macvlan: give use_vmac another name"
        ))
    };
    let conflicts: Vec<String> = config.instances.iter().filter_map(name_conflict).collect();
    let kind = if conflicts.is_empty() { StartError::Transient } else { StartError::Permanent };
    let lines: Vec<String> = missing.chain(conflicts).collect();
    if lines.is_empty() { Ok(()) } else { Err(kind(anyhow!("{}", lines.join("\n")))) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_missing_privileges_are_permanent() {
        let classify = |errno: Errno| StartError::io("open sockets", &errno.into());
        for errno in [Errno::EMFILE, Errno::ENOMEM, Errno::EINTR] {
            assert!(matches!(classify(errno), StartError::Transient(_)), "{errno}");
        }
        for errno in [Errno::EPERM, Errno::EACCES] {
            let error = classify(errno);
            assert!(matches!(error, StartError::Permanent(_)), "{errno}");
            assert!(error.to_string().contains("CAP_NET_RAW"), "{error}");
        }
    }
}

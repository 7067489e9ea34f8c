//! Keeps a second vrrpd on this host from running the same virtual routers.
//!
//! Two daemons in one network namespace do not receive each other's advertisements and would both be master. Each daemon
//! therefore binds an abstract Unix socket per virtual router. The kernel scopes these names to the network namespace and frees
//! them on exit. Any user can bind a name, so only sockets of root and of our own user count as locks.

use std::collections::BTreeMap;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixListener};
use std::{fmt, io};

use lvs_core::addr::Family;
use lvs_core::sys::process::fd_limit::raise_descriptors;

use crate::config::Spec;
use crate::process::vrid_lock_owner::SocketOwner;

/// The number of file descriptors that the daemon needs in addition to the locks.
const RESERVED_FDS: u64 = 512;

/// The VRID locks that this daemon holds, as listening Unix sockets by name. The value is `None` if an untrusted
/// process has bound the name.
///
/// The sockets never accept connections. They listen only so that a second vrrpd can read the owner's PID.
#[derive(Debug, Default)]
pub struct VridLocks(BTreeMap<String, Option<UnixListener>>);

/// The virtual routers that could not be locked. Displays one line for each.
#[derive(Debug, thiserror::Error)]
#[error("{}", .0.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n"))]
pub struct LockError(Vec<LockFailure>);

#[derive(Debug)]
struct LockFailure {
    instance: String,
    vrid: u8,
    interface: String,
    error: io::Error,
}

impl fmt::Display for LockFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { instance, vrid, interface, error } = self;
        if error.kind() == io::ErrorKind::AddrInUse {
            return write!(
                f,
                "{instance}: another vrrpd of this host runs VRID {vrid} on {interface}, and both would be its master: stop that one, or give one of them another virtual_router_id ({error})"
            );
        }
        write!(f, "{instance}: cannot claim VRID {vrid} on {interface}: {error}")
    }
}

impl VridLocks {
    /// Locks these virtual routers in addition to those already locked.
    ///
    /// # Errors
    /// Another daemon runs one of the routers, or a socket cannot be bound. No new lock is kept in that case.
    pub fn take<'a>(&mut self, specs: impl Iterator<Item = &'a Spec>) -> Result<(), LockError> {
        let (mut taken, mut failures) = (BTreeMap::new(), Vec::new());
        let specs: Vec<&Spec> = specs.collect();
        // If this fails, binding a socket reports the error.
        let _ = raise_descriptors((self.0.len() + specs.len()) as u64 + RESERVED_FDS);
        for spec in specs {
            let name = name(spec);
            // Instances that differ only in their unicast peers or multicast group share a lock.
            if self.0.contains_key(&name) || taken.contains_key(&name) {
                continue;
            }
            match bind_lock(&name) {
                Ok(socket) => drop(taken.insert(name, socket)),
                Err(e) => {
                    let Spec { name, vrid, interface, .. } = spec;
                    failures.push(LockFailure {
                        instance: name.clone(),
                        vrid: *vrid,
                        interface: interface.clone(),
                        error: e,
                    });
                }
            }
        }
        if !failures.is_empty() {
            return Err(LockError(failures));
        }
        self.0.append(&mut taken);
        Ok(())
    }

    /// Takes a lock that the state file of an earlier run names. Returns false if that fails, as when another daemon holds it.
    pub fn take_leftover(&mut self, name: &str) -> bool {
        if !self.0.contains_key(name) {
            let Ok(held) = bind_lock(name) else { return false };
            self.0.insert(name.to_owned(), held);
        }
        true
    }

    /// Releases all locks except those of these virtual routers.
    pub fn keep<'a>(&mut self, specs: impl Iterator<Item = &'a Spec>) {
        let kept: Vec<String> = specs.map(name).collect();
        self.0.retain(|name, _| kept.contains(name));
    }
}

/// Returns the socket name that locks a virtual router.
pub fn name(spec: &Spec) -> String {
    let family = if spec.family == Family::Inet { 4 } else { 6 };
    format!("vrrpd-router/{}/{}/{family}", spec.vrid, spec.interface)
}

/// Binds a lock socket. If an untrusted process holds the name, logs it and returns `None`, so that it cannot block startup.
fn bind_lock(name: &str) -> io::Result<Option<UnixListener>> {
    match SocketAddr::from_abstract_name(name).and_then(|a| UnixListener::bind_addr(&a)) {
        Ok(listener) => Ok(Some(listener)),
        Err(e) if e.kind() == io::ErrorKind::AddrInUse => match SocketOwner::of(name) {
            Some(holder) if holder.is_trusted() => Err(io::Error::new(e.kind(), holder.to_string())),
            untrusted => {
                let owner = untrusted.map_or_else(|| "an unidentified process".to_owned(), |h| h.to_string());
                log::warn!(
                    "{owner}, holds the name @{name} and is not a trusted vrrpd: continuing without this lock ('ss -xap' shows it)"
                );
                Ok(None)
            }
        },
        Err(e) => Err(e),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::tests::plain;

    fn spec(vrid: u8) -> Spec {
        plain(&format!("test{}", std::process::id()), vrid, Vec::new())
    }

    #[test]
    fn only_one_daemon_can_lock_a_vrid() {
        let (mut first, mut second) = (VridLocks::default(), VridLocks::default());
        first.take([spec(1), spec(2)].iter()).expect("the VRIDs are free");
        first.take([spec(1), spec(2)].iter()).expect("locking again succeeds");
        let failures = second.take([spec(3), spec(2)].iter()).expect_err("VRID 2 is locked").to_string();
        assert!(failures.contains("another vrrpd of this host runs VRID 2 on test"), "{failures}");
        assert!(failures.contains(&format!("(process {}, ", std::process::id())), "{failures}");
        // The failed attempt has not kept VRID 3.
        first.take([spec(3)].iter()).expect("VRID 3 is free");
        first.keep([spec(1)].iter());
        second.take([spec(2), spec(3)].iter()).expect("the locks were released");
    }
}

//! Shares the IPVS table of a network namespace among several processes, each of which owns some services.
//!
//! Each process takes a slot, numbered from 1. The slot's file names the process and its services, and stays locked
//! while the process lives. All of them hold the table's lock shared, whereas [`Owner`](super::table_owner::Owner) holds it
//! exclusively.
//!
//! A full file system does not prevent a claim, because a director without health checks is worse than one without a
//! record. The slot's file then stays empty, and no further process can start until the record is written.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::table_owner::{self, OwnerError};
use crate::ipvs::table::ServiceKey;
use crate::sys::file::read_state;
use crate::sys::lock::Lock;
use crate::sys::{netns, run_dir};

/// Describes a running process whose slot's file is empty.
const UNKNOWN_OWNER: &str = "a daemon that could not record its services (is /run full?)";

/// Ownership of some virtual services. It is released on drop or when the process dies.
#[derive(Debug)]
pub struct ServiceOwner {
    /// This process's slot: its number, starting at 1, among the processes that share the IPVS table.
    pub place: usize,
    who: String,
    table: Lock,
    lock: Lock,
}

/// The reason why services cannot be claimed.
#[derive(Debug, thiserror::Error)]
pub enum ServiceOwnerError {
    /// Another process owns the whole table, or a lock file cannot be used.
    #[error(transparent)]
    Table(#[from] OwnerError),
    /// Another process owns this service. The second field names the process.
    #[error(
        "{1} already manages {0}: a service can have only one owner; remove it from one of the configurations"
    )]
    Wanted(ServiceKey, String),
}

/// The contents of a process's lock file: its name and the virtual services that it owns.
#[derive(Serialize, Deserialize)]
struct Claim {
    who: String,
    services: BTreeSet<ServiceKey>,
}

impl ServiceOwner {
    /// Takes ownership of `services`, so that no other process can claim them. `who` and the PID identify this process
    /// in error messages. Each process that shares the IPVS table gets a slot number: a free one for which `is_own`
    /// returns true, or else the first free one.
    ///
    /// # Errors
    /// Another process owns the whole table or one of the services, or has not recorded which services it owns. Also
    /// fails if the lock files cannot be created.
    pub fn claim(
        who: &str,
        services: BTreeSet<ServiceKey>,
        is_own: impl Fn(usize) -> bool,
    ) -> Result<Self, ServiceOwnerError> {
        let table = table_owner::path()?;
        let fail = |error| OwnerError::File { path: table.clone(), error };
        run_dir::prepare(run_dir::LVS.path()).map_err(fail)?;
        let Some(shared) = Lock::try_share(&table).map_err(fail)? else {
            return Err(OwnerError::Taken(table_owner::holder(&table)).into());
        };
        let _guard = lock_slots()?;
        if others(0).any(|claim| claim.who == UNKNOWN_OWNER) {
            return Err(OwnerError::Taken(UNKNOWN_OWNER.to_owned()).into());
        }
        let mut free = None;
        for slot in 1.. {
            let path = file(slot)?;
            // Slots are taken in order, so there are no files after the first missing one.
            let is_last = !path.exists();
            if is_last && free.is_some() {
                break;
            }
            let lock = Lock::try_take(&path).map_err(|error| OwnerError::File { path, error })?;
            if let Some(lock) = lock.filter(|_| free.is_none() || is_own(slot)) {
                free = Some((slot, lock));
            }
            if is_last || free.as_ref().is_some_and(|(slot, _)| is_own(*slot)) {
                break;
            }
        }
        let Some((slot, lock)) = free else {
            return Err(OwnerError::Taken("another program".to_owned()).into());
        };
        let owner =
            Self { place: slot, who: format!("{who} (process {})", std::process::id()), table: shared, lock };
        owner.write(services)?;
        Ok(owner)
    }

    /// Replaces the set of owned services.
    ///
    /// # Errors
    /// Another process owns one of them. The previous claim stays in place.
    pub fn change(&self, services: BTreeSet<ServiceKey>) -> Result<(), ServiceOwnerError> {
        let _guard = lock_slots()?;
        self.write(services)
    }

    /// Returns false if other processes cannot see which services this one owns, because the file system was full.
    /// [`Self::change`] and [`Self::renew`] try to write the record again.
    pub fn is_recorded(&self) -> bool {
        self.lock.has_contents()
    }

    /// Recreates deleted lock files, and records that this process owns `services` if that record is missing.
    ///
    /// # Errors
    /// Another process has claimed the table or a service in the meantime, or the files cannot be created.
    pub fn renew(&mut self, services: BTreeSet<ServiceKey>) -> Result<(), ServiceOwnerError> {
        let (table, slot) = (table_owner::path()?, file(self.place)?);
        let fail = |path: &Path, error| OwnerError::File { path: path.to_owned(), error };
        self.table.renew(&table).map_err(|error| fail(&table, error))?;
        let _guard = lock_slots()?;
        self.lock.renew(&slot).map_err(|error| fail(&slot, error))?;
        if self.is_recorded() { Ok(()) } else { self.write(services) }
    }

    /// Returns the services that other processes own.
    pub fn services_of_others(&self) -> BTreeSet<ServiceKey> {
        let _guard = lock_slots();
        others(self.place).flat_map(|claim| claim.services).collect()
    }

    fn write(&self, services: BTreeSet<ServiceKey>) -> Result<(), ServiceOwnerError> {
        for other in others(self.place) {
            if let Some(key) = services.intersection(&other.services).next() {
                return Err(ServiceOwnerError::Wanted(*key, other.who));
            }
        }
        let path = file(self.place)?;
        let claim = serde_json::to_vec(&Claim { who: self.who.clone(), services }).map_err(io::Error::from);
        match claim.and_then(|claim| self.lock.set_contents(&claim)) {
            Err(error) if matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded) => Ok(()),
            written => Ok(written.map_err(|error| OwnerError::File { path, error })?),
        }
    }
}

/// Returns the path in /run/lvs of a file of a `tcpcheck watch` daemon. `slot` is the daemon's number among those that
/// share the IPVS table. `ending` is `.json` for its state and `.sock` for its control socket.
///
/// # Errors
/// The network namespace cannot be identified.
pub fn watch_file(slot: usize, ending: &str) -> io::Result<PathBuf> {
    let slot = if slot == 1 { String::new() } else { format!("-{slot}") };
    Ok(run_dir::LVS.path().join(format!("tcpcheck-{}{slot}{ending}", netns::name()?)))
}

/// Returns the existing control sockets of all `tcpcheck watch` daemons in this network namespace.
pub fn sockets() -> impl Iterator<Item = PathBuf> {
    let slots = (1..).take_while(|slot| file(*slot).is_ok_and(|path| path.exists()));
    slots.filter_map(|slot| watch_file(slot, ".sock").ok().filter(|path| path.exists()))
}

/// Returns the name of the lowest-numbered running process that owns a share of the IPVS table.
pub(super) fn first() -> Option<String> {
    let _guard = lock_slots();
    others(0).next().map(|claim| claim.who)
}

/// Returns true if a running process owns services of the IPVS table, which only tcpcheck does.
pub fn any_claimed() -> bool {
    first().is_some()
}

/// Returns the name and services of each running process that shares the IPVS table, except the one numbered `own`.
fn others(own: usize) -> impl Iterator<Item = Claim> {
    let files = (1..).map_while(|slot| Some((slot, file(slot).ok().filter(|path| path.exists())?)));
    let taken = files.filter(move |(slot, path)| *slot != own && matches!(Lock::try_take(path), Ok(None)));
    taken.map(|(_, path)| {
        let claim = read_state(path).ok().and_then(|text| serde_json::from_slice(&text).ok());
        claim.unwrap_or_else(|| Claim { who: UNKNOWN_OWNER.to_owned(), services: BTreeSet::new() })
    })
}

/// Takes the lock that serializes access to the lock files of the processes that share the IPVS table.
fn lock_slots() -> Result<Lock, OwnerError> {
    let path = run_dir::LVS.path().join("keepers.lock");
    Lock::take(&path).map_err(|error| OwnerError::File { path, error })
}

fn file(slot: usize) -> Result<PathBuf, OwnerError> {
    let name = netns::name().map_err(|error| OwnerError::File { path: "/proc/self/ns/net".into(), error })?;
    Ok(run_dir::LVS.path().join(format!("keeper-{name}-{slot}.lock")))
}

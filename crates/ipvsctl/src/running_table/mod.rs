//! Reads and edits the [running table](lvs_protocol::running_table) of `tcpcheck watch --rules`. On a host without one,
//! these functions use only the kernel's table.

use std::io;
use std::time::Duration;

use lvs_core::ipvs::load::{Loaded, Ops, Stop};
use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::table::Table;
use lvs_core::ipvs::{Ipvs, IpvsError};
use lvs_core::rule::NoNames;
use lvs_core::sys::lock::Lock;
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::sys::resolver::System;
use lvs_protocol::running_table::{Edit, RunningTable, SharedFile, add_missing, rule_text};
use lvs_protocol::tcpcheck::{self, Request};

use crate::output::print_error;

// Locks, reads and stores the running table, and notifies its daemon.

/// How long to wait for the daemon's response. A daemon that was too busy to respond still finds the edit.
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(500);
/// A daemon that holds the lock for longer than this is taken to hang.
const LOCK_TIMEOUT: Duration = Duration::from_secs(3);

/// Returns the table as the admin has edited it, including the services of other programs.
pub(crate) fn read(kernel: &mut Client) -> Result<Table, IpvsError> {
    let Some(running) = or_warn(read_current()) else { return kernel.read() };
    let mut table = running.table();
    add_missing(&mut table, kernel.read()?);
    Ok(table)
}

fn read_current() -> io::Result<Option<RunningTable>> {
    let Some(running) = RunningTable::read()? else { return Ok(None) };
    request_sync(&running);
    SharedFile::Table.read()
}

/// Applies `ops` to the kernel's table and to the running table.
pub(crate) fn load(kernel: &mut Client, ops: &dyn Ops) -> Loaded {
    match Editor::open(kernel) {
        Some(mut editor) => editor.load(ops, &mut || None),
        None => kernel.load(ops, &mut || None),
    }
}

/// Records that the rules file agrees with the running table, if `-S` has just been redirected to it.
pub(crate) fn detect_save() {
    // A mere listing must not wait for a lock.
    if !RunningTable::read().ok().flatten().is_some_and(|mut running| running.detect_save(&System)) {
        return;
    }
    if let Ok(Some((mut running, _locks))) = lock() {
        // After a failure, the daemon and the next edit repeat the comparison.
        if running.detect_save(&System) && SharedFile::Table.write(&running).is_ok() {
            request_sync(&running);
        }
    }
}

/// Exclusive access to the running table. It behaves like the table of a kernel on which no server has failed.
pub(crate) struct Editor<'a> {
    kernel: &'a mut Client,
    running: RunningTable,
    edit: Edit,
    _locks: Locks,
}

type Locks = (Option<Lock>, Lock);

impl<'a> Editor<'a> {
    /// Waits for other edits to finish. Returns `None` if there is no running table that can be edited.
    pub(crate) fn open(kernel: &'a mut Client) -> Option<Self> {
        let (mut running, _locks) = or_warn(lock())?;
        running.detect_save(&NoNames);
        let withheld = or_warn(SharedFile::Withheld.read()).unwrap_or_default();
        let edit = Edit { table: running.table(), cleared: running.cleared.clone(), withheld };
        Some(Self { kernel, running, edit, _locks })
    }

    /// Returns true if `op` concerns a service of the running table.
    pub(crate) fn owns(&self, op: &Op) -> bool {
        self.edit.owns(op)
    }
}

impl Ipvs for Editor<'_> {
    fn read(&mut self) -> Result<Table, IpvsError> {
        let (mut table, in_kernel) = (self.edit.table.clone(), self.kernel.read()?);
        // `apply` must add a service again that the kernel has lost while no daemon was running.
        table.services.retain(|key, _| in_kernel.services.contains_key(key));
        add_missing(&mut table, in_kernel);
        Ok(table)
    }

    fn apply(&mut self, ops: &[Op]) -> Vec<Result<(), IpvsError>> {
        let mut results = vec![Ok(()); ops.len()];
        for (index, error) in self.load(&ops, &mut || None).refused {
            results[index] = Err(error);
        }
        results
    }

    fn load(&mut self, ops: &dyn Ops, stop: Stop<'_>) -> Loaded {
        let mut loaded = self.edit.load(self.kernel, ops, stop);
        if loaded.refused.len() == ops.count() {
            return loaded;
        }
        self.running.rules = rule_text(&self.edit.table);
        self.running.cleared.clone_from(&self.edit.cleared);
        match SharedFile::Table.write(&self.running) {
            Ok(()) => request_sync(&self.running),
            Err(e) => {
                let text = format!("only the kernel was changed, so tcpcheck may undo that: {e}");
                let last = ops.count() - 1;
                loaded.refused.retain(|(index, _)| *index != last);
                loaded.refused.push((last, IpvsError { errno: 0, text }));
            }
        }
        loaded
    }
}

fn lock() -> io::Result<Option<(RunningTable, Locks)>> {
    let Some(running) = RunningTable::read()?.filter(|running| running.is_editable) else { return Ok(None) };
    let turn = Lock::take(&SharedFile::TurnLock.path()?)?;
    request_sync(&running);
    let locks = (SharedFile::EditLock.lock(LOCK_TIMEOUT)?, turn);
    Ok(SharedFile::Table.read()?.map(|running| (running, locks)))
}

fn request_sync(running: &RunningTable) {
    let daemon = tcpcheck::Client { socket: running.socket.clone(), timeout: RESPONSE_TIMEOUT };
    // A stopped daemon reads the running table when it starts.
    let _ = daemon.send(&Request::SyncRules);
}

/// An unusable file in /run must not lock the admin out of the kernel's table.
fn or_warn<T>(result: io::Result<Option<T>>) -> Option<T> {
    result.unwrap_or_else(|e| {
        print_error("ipvsctl", format!("warning: ignoring the state of 'tcpcheck watch --rules': {e}"));
        None
    })
}

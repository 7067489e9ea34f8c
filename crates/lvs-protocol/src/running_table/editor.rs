//! ipvsctl's side of the protocol: changes the kernel's table and the running table under one lock.

use std::io;
use std::path::Path;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::Ipvs;
use lvs_core::ipvs::load::{Loaded, Ops, Stop};
use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::table::{ServiceKey, Table};
use lvs_core::rule::Names;

use super::edit::Edit;
use super::store::Turn;
use super::{Access, RunningTable, Store, WriteError, rule_lines};

/// The part of the running table that an [`Editor`] can change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EditScope {
    /// All services and servers.
    Table,
    /// One real server. The rest of the table is not parsed, so that a script's loop over all servers stays fast.
    Server(ServiceKey, Endpoint),
}

impl EditScope {
    /// Returns the smallest scope for these operations.
    pub fn of(ops: &dyn Ops) -> Self {
        if ops.count() != 1 {
            return Self::Table;
        }

        match ops.at(0) {
            Op::AddServer(service, server, _)
            | Op::EditServer(service, server, _)
            | Op::DelServer(service, server) => Self::Server(service, server),
            _ => Self::Table,
        }
    }
}

/// Exclusive access to a running table. It behaves like the table of a kernel on which no server has failed.
pub struct Editor {
    store: Store,
    /// The table as it was before the changes in `edit`.
    running: RunningTable,
    scope: EditScope,
    edit: Edit,
    /// True once another process has stored rules that `edit` is not based on.
    is_superseded: bool,
    access: Access,
    _turn: Turn,
}

impl Editor {
    /// Waits for other edits to finish, and reads the table. Returns `None` if there is none that can be edited.
    ///
    /// `request_sync` is called just before the table is locked, so that the daemon can first enter the edits of other
    /// programs.
    pub fn open(
        mut store: Store,
        scope: EditScope,
        request_sync: impl FnOnce(&RunningTable),
    ) -> io::Result<Option<Self>> {
        let Some(mut running) = store.read()?.filter(|running| running.is_editable) else { return Ok(None) };
        let turn = store.wait_for_turn()?;
        request_sync(&running);
        let access = store.lock()?;
        if store.is_outdated() || !store.has_table() {
            let Some(current) = store.read()? else { return Ok(None) };
            running = current;
        }

        let edit = running.begin_edit(scope);
        Ok(Some(Self { store, running, scope, edit, is_superseded: false, access, _turn: turn }))
    }

    /// Reads the servers to which the following edits give no clients.
    pub fn read_withheld(&mut self) -> io::Result<()> {
        self.edit.withheld = self.store.read_withheld()?;
        Ok(())
    }

    /// Returns the services and servers of the scope, with the edits so far.
    pub fn table(&self) -> &Table {
        &self.edit.table
    }

    /// Returns true if `op` concerns a service of the running table.
    pub fn owns(&self, op: &Op) -> bool {
        self.edit.owns(op)
    }

    /// Returns true if the running table has this server, but the kernel must give it no clients.
    pub fn withholds(&self, service: &ServiceKey, server: Endpoint) -> bool {
        let entry = self.edit.table.services.get(service);
        entry.is_some_and(|entry| entry.servers.contains_key(&server))
            && self.edit.withheld.contains(service, server)
    }

    /// Returns true if another server of the service got new clients before the edits, even one outside the scope.
    pub fn has_other_server(&self, service: ServiceKey, server: Endpoint) -> bool {
        rule_lines::servers(self.running.rules(), service).any(|(other, settings)| {
            other != server && settings.weight > 0 && !self.edit.withheld.contains(&service, other)
        })
    }

    /// Returns the absolute path of the rules file.
    pub fn rules_file(&self) -> &str {
        &self.running.file
    }

    /// Returns the daemon's control socket.
    pub fn socket(&self) -> &Path {
        &self.running.socket
    }

    /// Returns the files of the running table.
    pub fn store(&self) -> &Store {
        &self.store
    }

    /// Applies `ops` to the kernel's table, and to the running table in memory.
    pub fn load(&mut self, kernel: &mut impl Ipvs, ops: &dyn Ops, stop: Stop<'_>) -> Loaded {
        self.edit.load(kernel, ops, stop)
    }

    /// Stores the edits so far, and returns the stored table. Fails if the daemon has loaded other rules while this process
    /// was suspended. `names` resolves the names in the rules file.
    pub fn commit(&mut self, names: &dyn Names) -> Result<&RunningTable, WriteError> {
        if self.store.is_outdated() {
            // The daemon's record has its new file, socket and saved rules, which must not be overwritten.
            match self.store.read()? {
                Some(current) if current.is_editable && current.rules() == self.running.rules() => {
                    self.running = current;
                }
                _ => self.is_superseded = true,
            }
        }
        if self.is_superseded {
            return Err(WriteError::Replaced);
        }

        // After the edit, the rules file would no longer be recognized as a save.
        if self.scope == EditScope::Table || !self.store.is_newer_than(&self.running.file) {
            self.running.detect_save(names);
        }

        self.running.finish_edit(&self.edit, self.scope);
        self.store.write(&self.running, &self.access)?;
        Ok(&self.running)
    }
}

//! Changes the kernel's table together with the running table.

use std::io;

use lvs_core::ipvs::load::{Loaded, Ops, Stop};
use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::table::Table;
use lvs_core::ipvs::{Ipvs, IpvsError};
use lvs_core::rule::NoNames;
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::sys::resolver::Lookups;
use lvs_protocol::running_table::{EditScope, Editor, RunningTable, Store};

use super::kept_server::last_server_warning;
use super::stopped_daemon::warn_if_withheld;
use super::sync::{announce_deletion, request_sync};
use super::{or_warn, views};
use crate::output::print_error;

/// Applies `ops` to the kernel's table and to the running table.
pub(crate) fn load(kernel: &mut Client, ops: &dyn Ops) -> Loaded {
    load_through(open_scope(EditScope::of(ops)), kernel, ops)
}

/// Like [`load`], for a single change. Warns if it takes out the server that tcpcheck keeps as the last one.
pub(crate) fn load_with_warning(kernel: &mut Client, ops: &[Op; 1]) -> Loaded {
    let editor = open_scope(EditScope::of(ops));
    let warning = editor.as_ref().and_then(|editor| last_server_warning(editor, &ops[0]));
    let loaded = load_through(editor, kernel, ops);
    if let Some(warning) = warning.filter(|_| loaded.refused.is_empty()) {
        print_error("ipvsctl", warning);
    }
    loaded
}

fn load_through(editor: Option<Editor>, kernel: &mut Client, ops: &dyn Ops) -> Loaded {
    let Some(mut editor) = editor else { return kernel.load(ops, &mut || None) };
    let loaded = load_and_commit(&mut editor, kernel, ops, &mut || None);
    let servers = (0..ops.count()).filter_map(|index| match ops.at(index) {
        Op::AddServer(service, server, _) | Op::EditServer(service, server, _) => Some((service, server)),
        _ => None,
    });
    warn_if_withheld(&editor, servers);
    loaded
}

/// Waits for other edits to finish. Returns `None` if there is no running table that can be edited.
pub(crate) fn open_editor() -> Option<Editor> {
    open_scope(EditScope::Table)
}

fn open_scope(scope: EditScope) -> Option<Editor> {
    let mut editor = or_warn(open(scope))?;
    or_warn(editor.read_withheld());
    Some(editor)
}

/// Records that the rules file agrees with the running table, if a redirected `-S` has just written it.
pub(crate) fn detect_save() {
    // A mere listing must not wait for a lock.
    let names = Lookups::as_loaded();
    if !Store::read_existing().ok().flatten().is_some_and(|mut running| running.detect_save(&names)) {
        return;
    }
    // The editor detects the save again under the lock. After a failure, the daemon and the next edit do.
    let Ok(Some(mut editor)) = open(EditScope::Table) else { return };
    if let Ok(running) = editor.commit(&names) {
        request_sync(running);
    }
}

/// Records that the rules file has all edits of `running`.
pub(crate) fn record_save(running: &RunningTable) {
    if !running.has_unsaved_edits() {
        return;
    }
    let record = |stored: &mut RunningTable| _ = stored.record_save(running.as_save());
    // After a failure, the next save or reload finds the edits in the file.
    if Store::create().is_ok_and(|mut store| store.edit(record).is_ok()) {
        request_sync(running);
    }
}

fn open(scope: EditScope) -> io::Result<Option<Editor>> {
    match Store::existing()? {
        Some(store) => Editor::open(store, scope, request_sync),
        None => Ok(None),
    }
}

/// If the result cannot be stored, the last operation counts as refused.
fn load_and_commit(editor: &mut Editor, kernel: &mut Client, ops: &dyn Ops, stop: Stop<'_>) -> Loaded {
    let deletes = |index| matches!(ops.at(index), Op::Flush | Op::DelService(_) | Op::DelServer(..));
    if (0..ops.count()).any(deletes) {
        announce_deletion(editor.socket());
    }

    let mut loaded = editor.load(kernel, ops, stop);
    if loaded.refused.len() == ops.count() {
        return loaded;
    }
    match editor.commit(&NoNames) {
        Ok(running) => request_sync(running),
        Err(e) => {
            let text = format!("only the kernel was changed, so tcpcheck may undo that: {e}");
            let last = ops.count() - 1;
            loaded.refused.retain(|(index, _)| *index != last);
            loaded.refused.push((last, IpvsError { errno: 0, text }));
        }
    }
    loaded
}

/// The kernel's table and the running table as the one table that `apply` changes towards `want`.
pub(crate) struct EditedTables<'a> {
    editor: Editor,
    kernel: &'a mut Client,
    want: &'a Table,
}

impl<'a> EditedTables<'a> {
    pub(crate) fn new(editor: Editor, kernel: &'a mut Client, want: &'a Table) -> Self {
        Self { editor, kernel, want }
    }

    /// Returns true if `op` concerns a service of the running table.
    pub(crate) fn owns(&self, op: &Op) -> bool {
        self.editor.owns(op)
    }

    /// Prints a warning if a wanted server stays out of service because of a daemon that has stopped.
    pub(crate) fn warn_if_withheld(&self) {
        let mut servers = Vec::new();
        for (service, entry) in &self.want.services {
            servers.extend(entry.servers.keys().map(|server| (*service, *server)));
        }
        warn_if_withheld(&self.editor, servers.into_iter());
    }
}

impl Ipvs for EditedTables<'_> {
    fn read(&mut self) -> Result<Table, IpvsError> {
        Ok(views::for_apply(self.editor.table().clone(), self.kernel.read()?, self.want))
    }

    fn apply(&mut self, ops: &[Op]) -> Vec<Result<(), IpvsError>> {
        let mut results = vec![Ok(()); ops.len()];
        for (index, error) in self.load(&ops, &mut || None).refused {
            results[index] = Err(error);
        }
        results
    }

    fn load(&mut self, ops: &dyn Ops, stop: Stop<'_>) -> Loaded {
        load_and_commit(&mut self.editor, self.kernel, ops, stop)
    }
}

//! Merges the running table and the file's, which have both changed since they last agreed.

use std::fmt;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::plan::{Op, Scope, changes, step};
use lvs_core::ipvs::table::{ServiceKey, Table};

/// A service, or one of its servers.
pub(super) type Entry = (ServiceKey, Option<Endpoint>);

/// Returns what an operation adds, edits or deletes.
pub(super) fn entry_of(op: &Op) -> Option<Entry> {
    match *op {
        Op::AddServer(key, server, _) | Op::EditServer(key, server, _) | Op::DelServer(key, server) => {
            Some((key, Some(server)))
        }
        _ => op.service().map(|key| (*key, None)),
    }
}

/// An edit of the running table that would undo a change of the file.
#[derive(Debug)]
pub(in crate::commands::save) struct Conflict {
    edit: Op,
    /// The file's rule, or `None` if it has been deleted.
    in_file: Option<String>,
}

impl fmt::Display for Conflict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let in_file = self.in_file.as_deref().unwrap_or("the rule is deleted or invalid");
        write!(f, "  table: {}\n  file:  {in_file}", self.edit)
    }
}

/// Returns `in_file` with the changes from `loaded` to `running`.
pub(super) fn merge(loaded: &Table, running: &Table, in_file: &Table) -> Result<Table, Vec<Conflict>> {
    let (mut merged, mut conflicts) = (in_file.clone(), Vec::new());

    for edit in changes(loaded, running, &Scope::Everything) {
        let Some(entry) = entry_of(&edit) else { continue };
        let rule_in_file = rule(in_file, entry);
        if rule_in_file == rule(running, entry) {
            continue;
        }

        if rule_in_file != rule(loaded, entry) {
            conflicts.push(Conflict { edit, in_file: rule_in_file });
        } else if let Some(server) = changed_server_that_is_deleted(&edit, loaded, in_file) {
            conflicts.push(Conflict { edit, in_file: rule(in_file, server) });
        } else if !step(&mut merged, &edit) {
            // The file no longer has the service of a new server.
            conflicts.push(Conflict { edit, in_file: Some(Op::DelService(entry.0).to_string()) });
        }
    }

    if conflicts.is_empty() { Ok(merged) } else { Err(conflicts) }
}

/// Returns the rule that adds an entry, in the spelling that is the same for equal settings.
fn rule(table: &Table, (key, server): Entry) -> Option<String> {
    let service = table.services.get(&key)?;
    let op = match server {
        Some(server) => Op::AddServer(key, server, *service.servers.get(&server)?),
        None => Op::AddService(key, service.service.clone()),
    };
    Some(op.to_string())
}

/// If `edit` deletes a service, returns one of its servers that the file has added or changed.
fn changed_server_that_is_deleted(edit: &Op, loaded: &Table, in_file: &Table) -> Option<Entry> {
    let Op::DelService(key) = edit else { return None };
    let (old, new) = (&loaded.services.get(key)?.servers, &in_file.services.get(key)?.servers);
    let (server, _) = new.iter().find(|(server, settings)| old.get(server) != Some(settings))?;
    Some((*key, Some(*server)))
}

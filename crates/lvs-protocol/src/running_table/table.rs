//! The stored running table, and its relation to the rules file.

use std::collections::BTreeSet;
use std::path::PathBuf;

use lvs_core::addr::Endpoint;
use lvs_core::conf::{self, Severity};
use lvs_core::ipvs::plan::{Op, Scope, changes};
use lvs_core::ipvs::table::{ServiceEntry, ServiceKey, Table};
use lvs_core::rule::{Names, NoNames};
use lvs_core::sys::file;
use lvs_core::sys::resolver::Hosts;
use lvs_core::table_file::TableFile;
use serde::{Deserialize, Serialize};

use super::edit::Edit;
use super::moves::Moves;
use super::{EditScope, Withheld, rule_lines};
use crate::checksums::Checksum;

/// The running table. Each table in it is stored as [`rule_text`], so equal tables have equal text.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunningTable {
    /// The absolute path of the rules file.
    pub file: String,
    /// The daemon's control socket.
    pub socket: PathBuf,
    /// False if the daemon reverts edits, because its table must match that of other directors.
    pub is_editable: bool,
    /// The table with all edits.
    rules: String,
    /// The rules that the file had when it was last loaded, or last agreed with the running table.
    saved: String,
    /// The table before `-C`, until a service is added or the daemon restores it.
    cleared: Option<String>,
    /// The addresses with which the file was last loaded. Earlier releases ignore and omit them.
    #[serde(default, skip_serializing_if = "Hosts::is_empty")]
    hosts: Hosts,
}

/// The observation that the running table has been saved to the rules file.
#[derive(Debug)]
pub struct Save {
    previous: String,
    rules: String,
}

/// The rules file is empty, as it is after an interrupted `ipvsctl -Sn > FILE`.
#[derive(Debug, thiserror::Error)]
#[error("{0} has no rules; save the running table with 'ipvsctl save'")]
pub struct EmptyFile(String);

impl RunningTable {
    /// Returns an empty table, into which `file` has not been loaded yet.
    pub fn new(file: String, is_editable: bool) -> Self {
        let (rules, saved) = (String::new(), String::new());
        Self { file, socket: PathBuf::new(), is_editable, rules, saved, cleared: None, hosts: Hosts::new() }
    }

    /// Returns the services and their servers.
    pub fn table(&self) -> Table {
        parse_rules(&self.rules)
    }

    /// Returns the table of the last load or recorded save.
    pub fn saved_table(&self) -> Table {
        parse_rules(&self.saved)
    }

    /// Returns the services and their servers as [`rule_text`].
    pub fn rules(&self) -> &str {
        &self.rules
    }

    /// Replaces the services and their servers. Returns true if that changes them.
    pub fn set_table(&mut self, table: &Table) -> bool {
        let previous = std::mem::replace(&mut self.rules, rule_text(table));
        previous != self.rules
    }

    /// Takes the rules of `other`, and keeps the fields that describe the daemon.
    pub fn take_rules_of(&mut self, other: Self) {
        (self.rules, self.saved, self.cleared) = (other.rules, other.saved, other.cleared);
        self.hosts = other.hosts;
    }

    pub(super) fn begin_edit(&self, scope: EditScope) -> Edit {
        let table = match scope {
            EditScope::Table => self.table(),
            EditScope::Server(service, server) => rule_lines::excerpt(&self.rules, service, server),
        };
        Edit { table, cleared: self.cleared.clone(), withheld: Withheld::default() }
    }

    pub(super) fn finish_edit(&mut self, edit: &Edit, scope: EditScope) {
        match scope {
            EditScope::Table => self.rules = rule_text(&edit.table),
            EditScope::Server(service, server) => {
                if let Some(entry) = edit.table.services.get(&service) {
                    rule_lines::set_server(
                        &mut self.rules,
                        service,
                        server,
                        entry.servers.get(&server).copied(),
                    );
                }
            }
        }
        self.cleared.clone_from(&edit.cleared);
    }

    /// Returns true if the table has been empty since a `-C`.
    pub fn is_cleared(&self) -> bool {
        self.cleared.is_some()
    }

    /// Restores the table if it has been empty since a `-C`.
    pub fn undo_clear(&mut self) {
        if let Some(rules) = self.cleared.take() {
            self.rules = rules;
        }
    }

    /// Returns true if the table has changed since the last load or recorded save.
    pub fn has_unsaved_edits(&self) -> bool {
        self.rules != self.saved
    }

    /// Returns the edits since the last load or recorded save.
    pub fn unsaved_edits(&self) -> Vec<Op> {
        if !self.has_unsaved_edits() {
            return Vec::new();
        }
        changes(&parse_rules(&self.saved), &self.table(), &Scope::Everything).collect()
    }

    /// Returns to the table of the last load or recorded save.
    pub fn drop_unsaved_edits(&mut self) {
        (self.rules, self.cleared) = (self.saved.clone(), None);
    }

    /// Returns the unsaved edits that `other` lacks. It may change further settings of an edited entry, or delete it.
    pub fn edits_missing_from(&self, other: &Table) -> Vec<Op> {
        if !self.has_unsaved_edits() {
            return Vec::new();
        }
        let (saved, table) = (self.saved_table(), self.table());
        let different: BTreeSet<_> =
            changes(other, &table, &Scope::Everything).map(|op| target(&op)).collect();
        let edits = changes(&saved, &table, &Scope::Everything);
        edits.filter(|op| different.contains(&target(op)) && is_undone(op, &saved, other)).collect()
    }

    /// Reads the rules file. Returns `None` if it is unreadable or has errors.
    pub fn read_file(&self, names: &dyn Names) -> Option<Table> {
        let bytes = file::read(&self.file).ok()?;
        let parsed = TableFile::parse(&self.file, &conf::decode(&bytes), names);
        (!has_errors(&parsed)).then_some(parsed.table)
    }

    /// Returns true if loading a file with this table would change nothing.
    pub fn is_loaded(&self, in_file: &Table) -> bool {
        let text = rule_text(in_file);
        text == self.rules || text == self.saved
    }

    /// Returns the checksum of a file's table, without the services of other programs that a save includes.
    pub fn checksum_of_file(&self, in_file: &Table) -> Checksum {
        let (known, _) = self.split_off_new_services(in_file);
        Checksum::of(&rule_text(&known))
    }

    /// Returns true if no load or save has been recorded since `earlier` was read.
    pub fn has_same_save_as(&self, earlier: &Self) -> bool {
        self.saved == earlier.saved
    }

    /// Returns the save that has given the rules file the table `in_file`, unless it is recorded already.
    pub fn find_save(&self, in_file: &Table) -> Option<Save> {
        if !self.has_unsaved_edits() || self.is_cleared() || rule_text(in_file) == self.saved {
            return None;
        }
        let (known, _) = self.split_off_new_services(in_file);
        (rule_text(&known) == self.rules).then(|| self.as_save())
    }

    /// Returns the save of all edits so far. The file may have other changes, which its next load applies.
    pub fn as_save(&self) -> Save {
        Save { previous: self.saved.clone(), rules: self.rules.clone() }
    }

    /// Records a save, even if the table has been edited since. Returns false if a later load or save has superseded it.
    pub fn record_save(&mut self, save: Save) -> bool {
        let is_latest = self.saved == save.previous;
        if is_latest {
            self.saved = save.rules;
        }
        is_latest
    }

    /// Reads the rules file if there are unsaved edits. If it has them, records that and returns true.
    pub fn detect_save(&mut self, names: &dyn Names) -> bool {
        if !self.has_unsaved_edits() {
            return false;
        }
        let Some(in_file) = self.read_file(names) else { return false };
        self.find_save(&in_file).is_some_and(|save| self.record_save(save))
    }

    /// Returns the addresses that the file's host names had at its last load.
    pub fn hosts(&self) -> &Hosts {
        &self.hosts
    }

    /// Moves each entry whose host name has a new address in `hosts`. Only the edits of a server that leaves are lost.
    /// `in_file` has those addresses.
    ///
    /// Call it before [`Self::merge`], which would take a new address for a change of the file.
    pub fn follow_hosts(&mut self, in_file: &Table, hosts: &Hosts) {
        if self.hosts == *hosts {
            return;
        }

        self.undo_clear();
        let (mut table, mut saved) = (self.table(), parse_rules(&self.saved));
        let moves = Moves::find((&saved, &self.hosts), (in_file, hosts));
        moves.apply(&mut table, &mut saved, in_file);
        (self.rules, self.saved) = (rule_text(&table), rule_text(&saved));
        self.hosts.clone_from(hosts);
    }

    /// Replaces the table with the file's if that has changed since the two last agreed. Returns the edits that this drops.
    ///
    /// A file that has only gained services from a save drops none. Such services are `in_kernel`, or at least some still are.
    /// A file with errors removes nothing, because what it lacks may be on a line that was skipped.
    pub fn merge(
        &mut self,
        file: &TableFile,
        in_kernel: &BTreeSet<ServiceKey>,
    ) -> Result<Vec<Op>, EmptyFile> {
        self.undo_clear();
        if file.table.services.is_empty() && !self.rules.is_empty() {
            return Err(EmptyFile(self.file.clone()));
        }
        let mut loaded = file.table.clone();
        if has_errors(file) {
            // What stays would otherwise count as an unsaved edit, which a save would write back.
            add_missing(&mut loaded, self.saved_table());
        }
        let text = rule_text(&loaded);
        if text == self.saved && self.is_editable {
            return Ok(Vec::new());
        }
        let (known, new) = self.split_off_new_services(&file.table);
        let is_from_save = new.services.keys().any(|key| in_kernel.contains(key));
        if is_from_save && rule_text(&known) == self.saved && self.is_editable {
            let mut table = self.table();
            add_missing(&mut table, new);
            (self.rules, self.saved) = (rule_text(&table), text);
            return Ok(Vec::new());
        }
        let mut table = file.table.clone();
        if has_errors(file) {
            add_missing(&mut table, self.table());
        }
        let dropped = self.edits_missing_from(&table);
        (self.rules, self.saved) = (rule_text(&table), text);
        Ok(dropped)
    }

    /// Adds the services and servers of the loaded file that its load has skipped. All unsaved edits stay, also deletions.
    pub fn add_skipped_rules(&mut self, in_file: Table) {
        let (mut table, mut saved) = (self.table(), parse_rules(&self.saved));
        let mut skipped = in_file.clone();
        skipped.services.retain(|key, entry| {
            let Some(loaded) = saved.services.get(key) else { return true };
            entry.servers.retain(|server, _| !loaded.servers.contains_key(server));
            table.services.contains_key(key)
        });

        add_missing(&mut table, skipped);
        add_missing(&mut saved, in_file);
        (self.rules, self.saved) = (rule_text(&table), rule_text(&saved));
    }

    /// Splits a file's table into the services that are running or were saved, and the new ones. A save has new services if
    /// other programs have added them, because `-S` prints those too.
    fn split_off_new_services(&self, in_file: &Table) -> (Table, Table) {
        let (running, saved) = (self.table(), parse_rules(&self.saved));
        let (mut known, mut new) = (Table::default(), Table::default());
        for (key, entry) in &in_file.services {
            let is_known = running.services.contains_key(key) || saved.services.contains_key(key);
            let part = if is_known { &mut known } else { &mut new };
            part.services.insert(*key, entry.clone());
        }
        (known, new)
    }
}

fn has_errors(file: &TableFile) -> bool {
    file.findings.iter().any(|finding| finding.severity == Severity::Error)
}

fn target(op: &Op) -> (Option<ServiceKey>, Option<Endpoint>) {
    match *op {
        Op::AddServer(key, server, _) | Op::EditServer(key, server, _) | Op::DelServer(key, server) => {
            (Some(key), Some(server))
        }
        _ => (op.service().copied(), None),
    }
}

/// Returns true if `other`, whose entry differs from the edited one, takes back what `edit` has changed in `saved`.
fn is_undone(edit: &Op, saved: &Table, other: &Table) -> bool {
    fn is_lost<T: PartialEq>(old: &T, edited: &T, new: &T) -> bool {
        edited != old && edited != new
    }

    let entries = edit.service().and_then(|key| saved.services.get(key).zip(other.services.get(key)));
    match edit {
        Op::EditService(_, edited) => entries.is_some_and(|(old, new)| {
            let (old, new) = (&old.service, &new.service);
            is_lost(&old.scheduler, &edited.scheduler, &new.scheduler)
                || is_lost(&old.flags, &edited.flags, &new.flags)
                || is_lost(&old.persistence, &edited.persistence, &new.persistence)
                || is_lost(&old.netmask, &edited.netmask, &new.netmask)
                || is_lost(&old.engine, &edited.engine, &new.engine)
        }),
        Op::EditServer(_, endpoint, edited) => {
            let servers =
                entries.and_then(|(old, new)| old.servers.get(endpoint).zip(new.servers.get(endpoint)));
            servers.is_some_and(|(old, new)| {
                is_lost(&old.forward, &edited.forward, &new.forward)
                    || is_lost(&old.weight, &edited.weight, &new.weight)
                    || is_lost(&old.upper, &edited.upper, &new.upper)
                    || is_lost(&old.lower, &edited.lower, &new.lower)
            })
        }
        _ => true,
    }
}

/// Formats a table as numeric rule lines in a fixed order.
pub fn rule_text(table: &Table) -> String {
    changes(&Table::default(), table, &Scope::Everything).map(|op| format!("{op}\n")).collect()
}

/// Parses the result of [`rule_text`].
pub fn parse_rules(text: &str) -> Table {
    TableFile::parse("", text, &NoNames).table
}

/// Adds the services and servers of `other` that `table` lacks.
pub fn add_missing(table: &mut Table, other: Table) {
    for (key, ServiceEntry { service, servers }) in other.services {
        let entry = table.services.entry(key).or_insert(ServiceEntry::new(service));
        for (endpoint, server) in servers {
            entry.servers.entry(endpoint).or_insert(server);
        }
    }
}

#[cfg(test)]
mod tests;

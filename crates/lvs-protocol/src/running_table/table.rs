//! The stored running table, and its relation to the rules file.

use std::io;
use std::path::PathBuf;

use lvs_core::conf::{self, Severity};
use lvs_core::ipvs::plan::{Scope, changes};
use lvs_core::ipvs::table::{ServiceEntry, Table};
use lvs_core::rule::{Names, NoNames};
use lvs_core::sys::{file, run_dir};
use lvs_core::table_file::TableFile;
use serde::{Deserialize, Serialize};

use super::SharedFile;

/// The running table. Each table in it is stored as [`rule_text`], so equal tables have equal text.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunningTable {
    /// The absolute path of the rules file.
    pub file: String,
    /// The daemon's control socket.
    pub socket: PathBuf,
    /// False if the daemon reverts edits, because its table must match that of other directors.
    pub is_editable: bool,
    /// The table with all edits.
    pub rules: String,
    /// The rules that the file had when it was last loaded, or last agreed with the running table.
    pub saved: String,
    /// The table before `-C`, until a service is added or the daemon restores it.
    pub cleared: Option<String>,
}

impl RunningTable {
    /// Reads the running table, which outlasts its daemon. Returns `None` if this network namespace has none.
    pub fn read() -> io::Result<Option<Self>> {
        if !SharedFile::Table.exists() {
            return Ok(None);
        }
        // This deletes the table of an earlier boot, which a container's /run may still have.
        run_dir::prepare(run_dir::LVS.path())?;
        SharedFile::Table.read()
    }

    /// Returns the services and their servers.
    pub fn table(&self) -> Table {
        parse_rules(&self.rules)
    }

    /// Returns the current rules of the file as [`rule_text`], or `None` if it is unreadable or has errors.
    pub fn rules_in_file(&self, names: &dyn Names) -> Option<String> {
        let bytes = file::read(&self.file).ok()?;
        let parsed = TableFile::parse(&self.file, &conf::decode(&bytes), names);
        let is_valid = parsed.findings.iter().all(|finding| finding.severity < Severity::Error);
        is_valid.then(|| rule_text(&parsed.table))
    }

    /// Checks whether the table has been saved to the file since the last call, and if so, records that and returns true.
    pub fn detect_save(&mut self, names: &dyn Names) -> bool {
        let has_edits = self.rules != self.saved && self.cleared.is_none();
        let is_saved = has_edits && self.rules_in_file(names).as_ref() == Some(&self.rules);
        if is_saved {
            self.saved.clone_from(&self.rules);
        }
        is_saved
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

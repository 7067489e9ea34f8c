//! `--rules`: the daemon's side of the [running table](lvs_protocol::running_table), which it uses as its configuration.
//!
//! [`Rules`] decides which table is current, and returns it as a configuration. It never touches the kernel or the monitor's
//! state. `load` has its methods for a start and a reload, and `edits` has those for the edits of ipvsctl and other programs.

mod edits;
mod file_comparison;
mod load;
mod outside_edits;
mod replica;
mod rules_file;
#[cfg(test)]
mod tests;
mod withheld;

use std::collections::BTreeSet;

use lvs_core::conf::{Config, Parsed};
use lvs_core::ipvs::plan::{Op, Timeouts};
use lvs_core::ipvs::table::ServiceKey;
use lvs_core::table_file::TableFile;
use lvs_core::time::Time;
use lvs_protocol::checksums::{Checksum, Checksums};
use lvs_protocol::running_table::{Access, RunningTable};

use self::edits::EditSchedule;
pub(crate) use self::file_comparison::FileComparison;
pub(crate) use self::load::{
    HostServices, RulesReload, Settings, discard_for, preview, preview_failed_servers, preview_reload,
};
pub(crate) use self::outside_edits::{OutsideEdits, Trust};
use self::replica::Replica;
pub(crate) use self::rules_file::{Resolved, read as read_file};
use self::withheld::WithheldServers;
use crate::config::build_checks::ServerId;
use crate::monitor::Monitor;

/// The state of a daemon with `--rules`.
pub(crate) struct Rules {
    settings: Settings,
    replica: Replica,
    withheld: WithheldServers,
    schedule: EditSchedule,
    /// The connection timeouts of a JSON file.
    timeouts: Option<Timeouts>,
    /// Keeps ipvsctl out until the start has written the kernel's table.
    start_access: Option<Access>,
    /// The services that the start skipped because of bad rules, until the kernel has them or the file is reloaded.
    skipped_services: Vec<ServiceKey>,
}

impl Rules {
    /// Returns the daemon's copy of the running table.
    pub(crate) fn running(&self) -> &RunningTable {
        self.replica.running()
    }

    /// Returns the real servers of a configuration that have failed, even if the monitor no longer knows them.
    pub(crate) fn failed_servers(&self, config: &Config) -> BTreeSet<ServerId> {
        self.withheld.failed_servers(config)
    }

    /// Publishes for ipvsctl which servers must get no clients.
    pub(crate) fn publish_withheld(&mut self, monitor: &Monitor, now: Time) {
        self.withheld.update(monitor, &self.replica, now);
    }

    /// Returns the checksum of the running table, which is computed only after a change.
    pub(crate) fn checksum(&self) -> Checksum {
        self.replica.checksum()
    }

    /// Publishes this director's checksums for vrrpd.
    pub(crate) fn publish_checksums(&self, checksums: Checksums, now: Time) {
        // The writers of the other files in /run/lvs report a full disk.
        if let Err(e) = self.replica.write_checksums(checksums, now) {
            log::debug!("cannot publish the checksums: {e}");
        }
    }

    /// Explains why the kernel does not show an edit. For all other edits, the note is empty.
    pub(crate) fn note_on(&self, op: &Op) -> String {
        self.withheld.note_on(op)
    }

    /// Returns the services that the start skipped because of bad rules, and that the kernel has lacked ever since.
    pub(crate) fn skipped_services(&mut self, is_in_kernel: impl Fn(&ServiceKey) -> bool) -> &[ServiceKey] {
        self.skipped_services.retain(|key| !is_in_kernel(key));
        &self.skipped_services
    }

    /// Recreates the deleted files of the running table.
    pub(crate) fn restore_files(&mut self) {
        self.replica.restore_files();
    }

    /// Returns the running table as a configuration, with the findings of `file`.
    fn config(&self, mut file: TableFile) -> Parsed {
        (file.table, file.timeouts) = (self.running().table(), self.timeouts);
        file.into_config(&self.settings.file)
    }
}

//! Compares the rules file with the running table.

use lvs_core::conf::schema::Tool;
use lvs_core::runtime::loaded_config::LoadedConfig;
use lvs_core::sys::resolver::Lookups;
use lvs_protocol::running_table::{RunningTable, Save};

/// How the rules file relates to the running table.
pub(crate) struct FileComparison {
    /// The number of edits that the file lacks.
    pub unsaved_changes: usize,
    /// The file's fingerprint, if loading it would change nothing. A file to which the table was saved needs no reload.
    pub loaded: Option<LoadedConfig>,
    /// A save that is not recorded yet, such as one through a pipe.
    pub save: Option<Save>,
}

impl FileComparison {
    /// Reads the file. Call it outside the event loop.
    pub(crate) fn read(running: &RunningTable) -> Self {
        let loaded = LoadedConfig::read(running.file.as_ref(), Tool::Tcpcheck);
        // The host names keep the addresses of the last load, so a status request does not wait for DNS each time.
        let Some(in_file) = running.read_file(&Lookups::as_loaded()) else {
            return Self::without_file(running);
        };
        Self {
            unsaved_changes: running.edits_missing_from(&in_file).len(),
            loaded: running.is_loaded(&in_file).then_some(loaded),
            save: running.find_save(&in_file),
        }
    }

    /// Returns the result for a file that cannot be read.
    pub(crate) fn without_file(running: &RunningTable) -> Self {
        Self { unsaved_changes: running.unsaved_edits().len(), loaded: None, save: None }
    }
}

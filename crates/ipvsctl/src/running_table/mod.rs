//! Reads and edits the [running table](lvs_protocol::running_table) of `tcpcheck watch --rules`. On a host without one,
//! these functions use only the kernel's table.

mod edit;
mod kept_server;
mod stopped_daemon;
mod sync;
pub(crate) mod views;

pub(crate) use edit::{EditedTables, detect_save, load, load_with_warning, open_editor, record_save};

use crate::output::print_error;

/// An unusable file in /run must not lock the admin out of the kernel's table.
fn or_warn<T: Default>(result: std::io::Result<T>) -> T {
    result.unwrap_or_else(|e| {
        print_error("ipvsctl", format!("warning: ignoring the state of 'tcpcheck watch --rules': {e}"));
        T::default()
    })
}

//! The ipvsadm-compatible interface, including ipvsadm-save and ipvsadm-restore.
//!
//! lvs-core parses the arguments (`rule::parse`), and this module executes the commands. The [`ProgramName`] selects
//! ipvsadm's or ipvsctl's output and exit statuses.

pub(crate) mod complete;
mod dispatch;
mod help;
pub(crate) mod list;
mod pending;
mod persona;
mod report_changes;
mod restore;
mod save;
mod session;

pub(crate) use dispatch::{restore_script, run, save_script};
pub(crate) use persona::ProgramName;

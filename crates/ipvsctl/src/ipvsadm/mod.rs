//! The ipvsadm-compatible interface, including ipvsadm-save and ipvsadm-restore.
//!
//! lvs-core parses the arguments (`rule::parse`), and this module executes the commands. The [`ProgramName`] selects
//! ipvsadm's or ipvsctl's output and exit statuses.

mod dispatch;
mod help;
mod invocation;
pub(crate) mod list;
mod notify_tcpcheck;
pub(crate) mod option_completion;
mod program_name;
mod restore;
mod restore_queue;
mod save;

pub(crate) use dispatch::{restore_script, run, save_script};
pub(crate) use program_name::ProgramName;

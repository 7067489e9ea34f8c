//! The ipvsadm-compatible interface, including ipvsadm-save and ipvsadm-restore.
//!
//! lvs-core parses the arguments (`rule::parse`), and this module executes the commands. The [`ProgramName`] selects
//! ipvsadm's or ipvsctl's output and exit statuses.

mod dispatch;
mod exit_status;
mod help;
mod invocation;
pub(crate) mod list;
mod notify_tcpcheck;
pub(crate) mod option_completion;
mod program_name;
mod refusal;
mod restore;
mod restore_queue;
mod save;
mod save_restore_scripts;

pub(crate) use dispatch::run;
pub(crate) use program_name::ProgramName;
pub(crate) use save_restore_scripts::{restore_script, save_script};

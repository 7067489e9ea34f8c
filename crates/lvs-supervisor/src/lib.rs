//! The `keepalived` command, which supervises `vrrpd` and `tcpcheck` as child processes.
//!
//! It is linked into the vrrpd executable, because sites have a link named `keepalived` to that file.

mod child_arguments;
mod child_status;
mod command;
mod config_test;
mod extra_options;
mod genhash;
mod options;
pub mod parent_socket;
mod pending_loads;
mod pid_file;
mod supervised;
mod supervisor;
mod syslog;

pub use command::{VERSION, is_invoked_as_keepalived, run};
pub use options::Options;

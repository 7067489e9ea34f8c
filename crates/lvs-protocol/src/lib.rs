//! The requests and JSON documents that the commands of lvs-tools exchange, and a client for each daemon.
//!
//! The serialized forms are stable. Scripts read the JSON, and after an upgrade a client meets a running daemon of the
//! previous release. A new field therefore needs `#[serde(default)]`.

#[macro_use]
mod string_enum;

pub mod candidates;
pub mod checksums;
pub mod config_source;
mod daemon_units;
pub mod doctor;
pub mod findings;
pub mod firewall_rules;
pub mod help;
pub mod ipvs_sysctl;
pub mod kubernetes;
pub mod marks;
pub mod options_file;
pub mod paths;
pub mod plan;
pub mod reset_after_advice;
pub mod rs_prep;
pub mod running_table;
pub mod safeguards;
mod server_selection;
pub mod shared_drains;
pub mod sysctl_command;
pub mod tcpcheck;
pub mod vrrpd;

/// The error for a request that a daemon does not know, because it has not been restarted since an upgrade.
const DAEMON_TOO_OLD: &str = "the running daemon is too old for this option; restart it";

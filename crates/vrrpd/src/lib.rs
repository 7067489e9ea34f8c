//! vrrpd, a VRRP daemon that moves virtual IP addresses between hosts on failover.
//!
//! This library target exists for tests and fuzzing only. It is not a stable API.
//!
//! [`protocol`] parses and validates advertisements and contains the state machine, without I/O or a clock. An
//! [`instance`] combines one state machine with its [`config`]. [`host`] applies addresses and routes to the kernel, and
//! [`daemon`] is the event loop that routes events between these modules and the other features.

pub mod commands;
pub mod compat;
pub mod config;
pub mod daemon;
pub mod host;
pub mod instance;
mod keepalived_log;
pub mod maintenance;
pub mod notify;
pub mod peers;
pub mod process;
pub mod protocol;
pub mod record;
pub mod report;
pub mod script_lookup;
pub mod split_brain;
pub mod track;

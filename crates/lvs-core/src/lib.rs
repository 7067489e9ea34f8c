//! The library that the LVS tools share.
//!
//! It has four layers, and each uses only those listed before it:
//!
//! 1. Values and algorithms without I/O: [`addr`], [`time`], [`text`], [`ipvs`], [`rule`], [`routing`] and a few others.
//! 2. The configuration, also without I/O: [`conf`], [`desired`], [`table_file`] and [`table_findings`].
//! 3. [`sys`] wraps system calls and contains all `unsafe` code. It does not use the configuration.
//! 4. [`runtime`] loads the configuration and provides daemon services, scripts and notifications.
//!
//! The last two layers need the feature `sys`. Without it, the crate has no dependency that can do I/O.
//! `scripts/lab/layers` checks these rules.

pub mod addr;
mod compat;
pub mod compatibility;
pub mod conf;
pub mod desired;
pub mod draining;
pub mod ipvs;
#[cfg(feature = "sys")]
mod keepalived_in_scripts;
pub mod nlattr;
pub mod prometheus;
pub mod rate_limit;
pub mod routing;
pub mod rule;
#[cfg(feature = "sys")]
pub mod runtime;
pub mod script_queue;
pub mod shell;
#[cfg(feature = "sys")]
pub mod sys;
pub mod table_file;
pub mod table_findings;
pub mod text;
pub mod time;
pub mod vip_status_file;

#[doc(hidden)]
pub use compat::{connection, gate, plan, queue, served, table};

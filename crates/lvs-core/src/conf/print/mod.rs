//! Prints a configuration in keepalived's format. Parsing the output gives the same configuration.
//!
//! A line is printed if it differs from the default or if readers expect to see it. Definitions and includes are
//! expanded. Keywords that the typed configuration does not store, such as those for SNMP, are omitted.

mod auth_hmac;
mod config;
mod global;
mod quoting;
mod row;
mod service;
mod track;
mod vrrp;
mod writer;

pub use config::{print, print_with_auth, virtual_server};
use quoting::{command_line, escape, owner, quote, seconds};
use writer::Writer;

#[cfg(test)]
mod tests;

//! Prints a configuration in keepalived's format. Parsing the output gives the same configuration.
//!
//! A line is printed if it differs from the default or if readers expect to see it. Definitions and includes are
//! expanded. Keywords that the typed configuration does not store, such as those for SNMP, are omitted.

mod addresses_and_routes;
mod config;
mod global_defs;
mod health_checks;
mod quoting;
mod simple_keywords;
mod virtual_servers;
mod vrrp_instances;
mod writer;

pub use config::{print, virtual_server};
use quoting::{command_line, escape, owner, quote, seconds};
use writer::Writer;

#[cfg(test)]
mod tests;

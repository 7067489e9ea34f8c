//! Reports whether an LVS cluster is healthy, and if not, why.
//!
//! The checks live in `vrrpd`, `tcpcheck`, `ipvsctl` and `rs-prep`. `collect` runs those commands and parses their JSON into
//! `evidence`. `diagnose` and `compare` are pure functions that turn it into a `report`, and `output_formats` formats the report.

mod cli;
mod collect;
mod compare;
mod config_summary;
mod diagnose;
mod evidence;
mod output_formats;
mod problem;
mod ranking_and_effects;
mod report;
mod subprocess;

pub use cli::main;

//! Reports whether an LVS cluster is healthy, and if not, why.
//!
//! `collect` gathers the `evidence`: the JSON output of `vrrpd`, `tcpcheck`, `ipvsctl` and `rs-prep`, and what `observe` reads
//! from the kernel about the clients. `diagnose` and `compare` are pure functions that turn it into a `report`, and `output_formats` formats the report.
//! `firewall` is the subcommand that prints a site's firewall rules.

mod cli;
mod collect;
mod compare;
mod config_summary;
mod diagnose;
mod evidence;
mod firewall;
mod floating;
mod observe;
mod output_formats;
mod ranking;
mod report;
mod subprocess;

pub use cli::main;

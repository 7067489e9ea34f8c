//! Turns the evidence about one host into a report, with one module per source of problems. These modules do no I/O.

mod advertisements;
mod client_path;
mod config_findings;
mod connection_sync;
mod daemons;
mod fixes;
mod flapping;
mod floating_ips;
mod gateways;
mod health_checks;
mod host;
mod ipvs_table;
mod next_boot;
mod options;
mod other_directors;
mod real_server;
mod reverse_path;
mod rs_prep_findings;
mod split_brain;
mod trackers;
mod traffic;
mod vip_holders;
mod virtual_services;
mod vrrp;

pub(crate) use host::diagnose;

#[cfg(test)]
mod tests;

//! Diagnoses the clients' path to each virtual service and floating IP, and gives each its verdict.

pub(super) mod client_path;
pub(super) mod floating_ips;
mod gateways;
pub(super) mod health_checks;
pub(super) mod ipvs_table;
mod own_firewall;
pub(super) mod reverse_path;
pub(super) mod rs_prep_findings;
mod traffic;
pub(super) mod virtual_services;

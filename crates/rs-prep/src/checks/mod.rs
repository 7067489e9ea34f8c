//! The checks of `rs-prep check`, one module per subject. Each is a pure function from the observed state to findings.
//! `plan::fix` turns findings into the steps of `check --fix`.

mod arp_leaks;
mod default_gateway;
mod firewall_rules;
mod listener;
mod local_ipvs_table;
mod nat_real_server;
pub(crate) mod next_boot;
mod notes;
mod redirect;
mod removal_safety;
pub(crate) mod rp_filter;
mod run_all;
mod tunnel;
mod vip_address;

pub(crate) use notes::notes;
pub(crate) use run_all::run_all;

#[cfg(test)]
mod tests;

//! Reads what the kernel knows about the clients and their path: sockets, IPVS connections, routes and firewall rules.

pub(crate) mod connections;
pub(crate) mod hash_order;
pub(crate) mod ipvsadm_service;
pub(crate) mod layout;
pub(crate) mod network;
pub(crate) mod programs;
pub(crate) mod requests;
pub(crate) mod run_directories;
pub(crate) mod sockets;
pub(crate) mod units;
pub(crate) mod vrrp_support;

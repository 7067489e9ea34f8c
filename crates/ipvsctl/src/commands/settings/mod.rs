//! `ipvsctl settings`: checks the kernel settings and firewall rules that affect the clients of the current IPVS table.

mod command;
mod connection_table;
mod entry;
mod firewall;
mod host_state;
mod ip_forwarding;
mod neighbour_table;
mod persist;
mod schedule_icmp;

pub(crate) use command::{Args, run};

//! `ipvsctl settings`: checks the kernel settings and firewall rules that affect the clients of the current IPVS table.

mod command;
mod connection_table;
mod entry;
mod firewall;
mod host_state;

pub(crate) use command::{Args, run};

//! `-L`: lists the table, timeouts, sync daemons or connections, byte for byte as ipvsadm does.
//!
//! The `list` subcommand shares the columns ([`Layout`]), and `-S` shares the table traversal ([`each`]).

mod command;
mod connection_columns;
mod parallel_lookup;
mod reverse_dns;
mod sort_order;
mod table_columns;
mod traverse;

pub(crate) use command::{daemon, run, services, spelling};
pub(crate) use reverse_dns::Reader;
pub(crate) use table_columns::{Columns, Layout, heading};
pub(crate) use traverse::{Print, each};

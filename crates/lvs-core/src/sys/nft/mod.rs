//! nftables over netlink: a table that drops packets to chosen addresses, and queries about the host's other tables.

mod drop_table;
mod encode;
mod expression;
mod family;
mod query;
mod uapi;

pub use drop_table::Filter;
pub use query::is_loaded;
pub(crate) use query::{Table, input_chains, tables};

#[cfg(test)]
mod tests;

//! nftables over netlink: a table that drops packets to chosen addresses, and queries about the host's other tables.

mod drop_table;
mod encode;
mod expression;
mod family;
mod query;
mod uapi;

pub use drop_table::Filter;
pub use query::{InputChain, any_table, input_chains, is_loaded};

#[cfg(test)]
mod tests;

//! The keyword tables: each keyword's block, arguments, description and the tools that use it.
//!
//! The parser validates against these tables, and lvs-keepalived.conf(5) and spelling suggestions are generated from
//! them. Each keyword is kept on one line, however long.

pub(super) mod block_names;
pub(super) mod field_binding;
pub(super) mod global_defs;
pub(super) mod health_check_keywords;
pub(super) mod top_level_keywords;
pub(super) mod tracking_keywords;
mod types;
pub(super) mod virtual_server_keywords;
pub(super) mod vrrp_instance_keywords;

pub use top_level_keywords::{TOP, blocks};
pub(crate) use top_level_keywords::{blocks_allowing, daemon_of};
pub use types::{Block, Keyword, Status, Tool};
use types::{CHECK, DAEMONS, LVS, TABLE, VRRP, keyword};

#[cfg(test)]
mod tests;

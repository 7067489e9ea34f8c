//! The keyword tables: each keyword's block, arguments, description and the tools that use it.
//!
//! The parser validates against these tables, and lvs-keepalived.conf(5) and spelling suggestions are generated from
//! them. Each keyword is kept on one line, however long.

pub(super) mod check;
pub(super) mod global;
mod keyword;
mod man;
pub(super) mod row;
pub(super) mod service;
mod top_level;
pub(super) mod track;
pub(super) mod vrrp;

pub use keyword::{Block, Keyword, Status, Tool};
use keyword::{CHECK, DAEMONS, LVS, TABLE, VRRP, keyword};
pub use man::page;
pub use top_level::{TOP, blocks};
pub(crate) use top_level::{blocks_allowing, daemon_of};

#[cfg(test)]
mod tests;

//! Builds the typed configuration from the syntax tree, and reports mistakes within one line or block.
//!
//! `top_level` dispatches each block to its reader, and `keyword_lookup` matches each line against the keyword tables.
//! `simple_keywords` stores the values that a table row describes. The other modules read keywords with custom syntax.

mod context;
mod email;
mod fallback;
mod global_defs;
mod keyword_lookup;
mod routes_and_rules;
mod script_commands;
mod simple_keywords;
pub(super) mod top_level;
mod track_weights;
mod tracked_items;
mod unknown_keywords;
mod values;
mod virtual_server;
pub(super) mod vrrp_instance;

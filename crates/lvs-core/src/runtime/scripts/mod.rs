//! Validates and runs the programs that a configuration names.

pub mod accounts;
pub mod job;
mod path_search;
pub mod runner;
mod script_user;
pub mod script_warnings;
pub mod security;
mod shebang;
mod stderr;

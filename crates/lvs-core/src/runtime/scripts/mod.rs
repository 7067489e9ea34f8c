//! Validates and runs the programs that a configuration names.

pub mod accounts;
pub mod job;
pub mod runner;
pub mod script_warnings;
pub mod security;
mod stderr;

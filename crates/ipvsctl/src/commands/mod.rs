//! The subcommands, which ipvsadm does not have. [`main`] parses the command line and runs one.
//!
//! Each subcommand has a module with its options (`Args`) and a `run` function that does the I/O. Decisions and
//! formatting are pure functions.

mod apply;
mod check;
mod cli;
mod completions;
mod connections;
mod drain;
mod export;
mod hash_check;
mod list;
mod metrics;
mod overview;
mod save;
mod service_args;
mod settings;
mod top;

pub(crate) use cli::{command, help, main};

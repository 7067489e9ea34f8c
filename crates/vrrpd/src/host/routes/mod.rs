//! Routes and rules. The configuration uses iproute2's syntax with all of its options, so they are applied by running `ip`.
//!
//! [`tracker`] records what is installed, `install_remove` applies a batch of changes on a worker thread, and
//! [`ip_command`] runs the program.

mod exact_match;
mod install_remove;
pub mod ip_command;
mod recheck_schedule;
pub mod tracker;

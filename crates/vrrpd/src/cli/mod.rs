//! The command line.

mod args;
mod client;
mod dispatch;
mod flush;
mod handover;
mod is_master;
mod output;
mod progress_line;
mod release;
mod single_router;
mod snmp_pass_persist;
mod start_daemon;
mod usage_hints;

pub use dispatch::run;

#[cfg(test)]
mod tests;

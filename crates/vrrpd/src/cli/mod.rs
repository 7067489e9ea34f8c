//! The command line.

mod args;
mod cleanup;
mod client;
mod dispatch;
mod flush;
mod handover;
mod is_master;
mod option_notes;
mod other_directors;
mod output;
mod progress_line;
mod release;
mod reload;
mod single_router;
mod snmp_pass_persist;
mod start_daemon;
mod usage_hints;
mod validate_options;

pub use dispatch::run;

#[cfg(test)]
mod tests;

//! The command line and the subcommands. No other module imports this one.

mod args;
mod client;
mod copy_notices;
mod daemon;
mod dispatch;
mod flush;
mod handover;
mod is_master;
mod other_directors;
mod output;
mod plan;
mod progress_line;
mod release;
mod reload;
mod snmp_pass_persist;
mod usage_hints;

pub use dispatch::run;

#[cfg(test)]
mod tests;

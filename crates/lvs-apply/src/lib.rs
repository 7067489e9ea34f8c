//! Brings a director to its configuration files, unless that would break something.
//!
//! `steps` and `probes` do the I/O, by running the other `commands`. Both daemons' `check --plan` describe the `director`.
//! `compare`, `new_paths` and `verdicts` are pure functions over what runs and what is planned, and `report` formats their results.
//! `candidates` are files that get installed only if they pass, and `next` decides how a run on them ends.

mod candidates;
mod change;
mod cli;
mod commands;
mod compare;
mod director;
mod files;
#[cfg(test)]
mod fixtures;
mod mode;
mod new_paths;
mod next;
mod probes;
mod prompt;
mod report;
mod run;
mod steps;
mod unsaved_edits;
mod verdicts;

pub use cli::main;

//! Brings a director to its configuration files, unless that would break something.
//!
//! `steps` does all I/O, by running the other `commands`. Both daemons' `check --plan` describe the `director`. `changes` and
//! `verdicts` are pure functions that compare what runs with what is planned, and `report` formats their results.

mod changes;
mod cli;
mod commands;
mod director;
#[cfg(test)]
mod fixtures;
mod report;
mod steps;
mod verdicts;

pub use cli::main;

//! `tcpcheck TARGET...`: checks each target once and prints the results.

pub(crate) mod args;
mod command;
pub(crate) mod name_lookup;
mod report;
pub(crate) mod target_list;

pub(crate) use command::run;

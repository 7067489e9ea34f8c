//! `tcpcheck check --plan`: compares the files with the running daemon, and tries the checks that it does not run yet.

mod command;
mod new_checks;
mod option_differences;
mod server_health;

pub(crate) use command::run;

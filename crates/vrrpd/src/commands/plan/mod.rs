//! `vrrpd check --plan`: compares the files with the running daemon.

mod command;
mod differences;
mod vips;

pub(super) use command::run;

//! Reads the daemons' units and their environment files as systemd does, without asking a daemon.
//!
//! `syntax` parses a file, `variable` finds a daemon's options, and `unit` the arguments that precede them.

pub(crate) mod arguments;
pub(crate) mod password;
pub(crate) mod syntax;
pub(crate) mod unit;
pub(crate) mod variable;

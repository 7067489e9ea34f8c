//! The two forms of output of `tcpcheck status`.

pub(crate) mod plain;
pub(super) mod terminal;

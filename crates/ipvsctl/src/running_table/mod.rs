//! Reads and edits the [running table](lvs_protocol::running_table) of `tcpcheck watch --rules`. On a host without one,
//! these functions use only the kernel's table.

mod access;
mod edit;

pub(crate) use access::{Editor, detect_save, load, read};

//! Reads a table from a keepalived.conf, the JSON of `list --json`, or rule lines. The name `-` means standard input.
//!
//! `detect_format` detects the format. `table` returns a file's IPVS table, and `read` its full contents.

pub(crate) mod input_limits;
pub mod json;
mod load;
pub(crate) mod prune_safety;
pub(crate) mod rules;

pub(crate) use load::{
    ConfigId, Content, FileArg, InputFormat, PruneArgs, bytes, detect_format, name, read, table, table_of,
};

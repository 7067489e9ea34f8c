//! Reads a table from a keepalived.conf, the JSON of `list --json`, or rule lines. The name `-` means standard input.
//!
//! `table` returns a file's IPVS table, and `read` its full contents.

mod file_argument;
pub(crate) mod input_limits;
mod load;
mod prune_safety;
mod unknown_format;

pub(crate) use file_argument::FileArg;
pub(crate) use load::{Content, bytes, name, read, table, table_of};
pub(crate) use prune_safety::PruneArgs;
pub(crate) use unknown_format::unrecognized_format;

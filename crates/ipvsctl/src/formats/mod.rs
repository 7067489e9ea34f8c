//! Reads a table from a keepalived.conf, the JSON of `list --json`, or rule lines. The name `-` means standard input.
//!
//! `detect_format` detects the format. `table` returns a file's IPVS table, and `read` its full contents.

mod detect;
mod file_argument;
pub(crate) mod input_limits;
pub mod json;
mod load;
mod prune_safety;
pub(crate) mod rules;

pub(crate) use detect::{InputFormat, detect_format, unrecognized_format};
pub(crate) use file_argument::FileArg;
pub(crate) use load::{Content, bytes, name, read, table, table_of};
pub(crate) use prune_safety::PruneArgs;

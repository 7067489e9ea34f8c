//! Drained servers: the [`drain_list`], and the `--drain-file` that loads it.
//!
//! The monitor applies the list, and `control` has the `drain` and `resume` commands.

pub(crate) mod drain_file;
pub mod drain_list;

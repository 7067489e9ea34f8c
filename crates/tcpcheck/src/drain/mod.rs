//! Drained servers: the [`drain_list`], and the `--drain-file` that loads it.
//!
//! The monitor applies the list, and `control` responds to the requests that change it.

pub(crate) mod drain_file;
pub mod drain_list;
pub(crate) mod evacuation;

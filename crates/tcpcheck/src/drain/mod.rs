//! Drained servers: the [`drain_list`], the `--drain-file` that loads it, and the entries that are `shared` with other directors.
//!
//! The monitor applies the list, and `control` responds to the requests that change it.

pub(crate) mod drain_file;
pub mod drain_list;
pub(crate) mod evacuation;
pub(crate) mod saved;
pub(crate) mod shared;
pub(crate) mod stored;

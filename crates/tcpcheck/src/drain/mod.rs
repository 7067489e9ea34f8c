//! servers in place during a drain. The monitor applies the list, and `control` has the `drain` and `resume` commands.

pub(crate) mod drain_file;
pub mod drain_list;

//! Drained servers: the [`drain_list`], the `--drain-file` that loads it, and `keep_sh_slots`, which keeps the clients of other
//! servers in place during a drain. The monitor applies the list, and `control` has the `drain` and `resume` commands.

pub(crate) mod drain_file;
pub mod drain_list;
pub(crate) mod keep_sh_slots;

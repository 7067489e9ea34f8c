//! `ipvsctl apply` and `ipvsctl diff`: the minimal changes that make the kernel's table match a file.

mod command;
mod commit;
mod json_snapshot;
mod unapplied_settings;

pub(crate) use command::{Args, DiffArgs, run, run_diff};

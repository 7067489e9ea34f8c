//! `ipvsctl apply` and `ipvsctl diff`: the minimal changes that make the kernel's table match a file.

mod command;
mod left_out;
mod write_and_roll_back;

pub(crate) use command::{Args, DiffArgs, run, run_diff};

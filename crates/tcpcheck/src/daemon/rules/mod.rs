//! Connects `--rules` to the event loop. The decisions about the running table are in [`crate::rules`].

pub(super) mod checksums;
pub(super) mod compare_rules_file;
pub(super) mod retry_names;
mod running_table;

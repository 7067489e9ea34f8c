//! The parts of the daemon that serve `--rules`. The decisions about the running table are in [`crate::rules`].

pub(super) mod checksums;
pub(super) mod compare_rules_file;
pub(super) mod retry_names;

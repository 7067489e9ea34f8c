//! `--rules`: the [running table](lvs_protocol::running_table), which ipvsctl edits and the daemon uses as its configuration.

pub(crate) mod merge;
pub(crate) mod store;
pub(crate) mod withheld;

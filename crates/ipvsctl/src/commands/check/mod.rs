//! `ipvsctl check FILE`: reports errors that prevent loading a table, and warns about likely failures in operation.
//!
//! [`run`] parses the file, queries this host's routes to the real servers, and passes both to lvs-core's `warnings`.

mod command;

pub(crate) use command::{Args, run};

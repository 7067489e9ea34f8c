//! The hosts of the lab, the switch between them, and the commands that run on them.
//!
//! A host is a set of Linux namespaces with its own process 1 ([`init`]).

pub(crate) mod binary_paths;
pub(crate) mod command;
pub(crate) mod daemon;
mod host;
pub mod init;
pub(crate) mod kernel_features;
mod namespaces;
pub(crate) mod switch;
pub(crate) mod wait;

pub use host::Host;

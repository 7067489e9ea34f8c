//! Routes and policy routing rules as values.
//!
//! An [`Entry`] is a parsed line in the syntax of `ip route` or `ip rule`. It may name interfaces and tables, so it
//! becomes a [`Resolved`] entry when it is installed. The kernel reports its own entries in that form too.

mod encap;
mod entry;
mod resolved;
mod route;
mod rule;
mod segments;
pub(crate) mod uapi;
mod words;

pub use entry::{Entry, Object};
pub(crate) use entry::{Namespace, Placement};
pub use resolved::Resolved;
pub(crate) use words::time;
pub use words::{ParseError, without_names};

#[cfg(test)]
mod tests;

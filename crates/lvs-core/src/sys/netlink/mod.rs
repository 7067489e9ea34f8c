//! Netlink sockets and messages, and the IPVS client.

mod batch;
mod error;
pub mod ipvs;
mod message;
mod socket;

pub(crate) use batch::Request;
pub use error::NetlinkError;
pub(crate) use message::Message;
pub(crate) use socket::{DumpEnd, Netlink};

#[cfg(test)]
mod tests;

//! Netlink sockets and messages, and the IPVS client.

mod batch;
mod error;
pub mod ipvs;
mod message;
mod socket;

pub use batch::Request;
pub use error::NetlinkError;
pub use message::Message;
pub use socket::{DumpEnd, Netlink};

#[cfg(test)]
mod tests;

//! Exchanges tcpcheck's checksums and those of the VIPs with the other directors, so that each can report a difference.
//! The same sockets carry tcpcheck's shared `drains`.
//!
//! This module passes nothing to a router or to the handover's state machines.

mod directors;
mod drains;
mod exchange;
mod message;
mod sockets;
mod unicast;
mod vips;

pub use drains::DrainMessage;
pub(super) use exchange::Comparison;

//! Exchanges tcpcheck's checksums and those of the VIPs with the other directors, so that each can report a difference.
//!
//! The result is only reported. This module has sockets of its own, and passes nothing to a router or to the handover's
//! state machines.

mod directors;
mod exchange;
mod message;
mod unicast;
mod vips;

pub(super) use exchange::Comparison;

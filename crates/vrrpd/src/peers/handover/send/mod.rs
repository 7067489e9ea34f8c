//! Sends connection state from the old master to its successor, and forwards the packets that the successor relays.

mod kernel_feed;
mod outbox;
mod packet_relay;
mod table_dump;

pub(in crate::peers) use kernel_feed::{FLUSH_TIME, KernelFeed};
pub(in crate::peers) use outbox::{Selection, addresses};
pub(in crate::peers) use packet_relay::Relay;
pub(in crate::peers) use table_dump::{Job, Pass, Tally, send_connections};

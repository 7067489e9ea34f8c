//! Sends connection state from the old master to its successor, and forwards the packets that the successor relays.

mod kernel_feed;
mod outbox;
mod packet_relay;
mod table_dump;

pub(super) use kernel_feed::{FLUSH_TIME, KernelFeed};
pub(super) use outbox::{Selection, addresses};
pub(super) use packet_relay::Relay;
pub(super) use table_dump::{Job, Pass, Tally, send_connections};

//! Sends connection state from the old master to its successor, and forwards the packets that the successor relays.

mod kernel_feed;
mod outbox;
mod outcome;
mod packet_relay;
mod precopy;
mod sender;
mod table_dump;

pub(super) use kernel_feed::FLUSH_TIME;
pub(super) use outbox::{PendingTransfers, Selection, addresses};
pub(super) use precopy::{MAX_COPY_TIME, Member, Precopy, Surroundings};
pub(super) use sender::{RELAY_DURATION, StateSender};
pub(super) use table_dump::{Pass, Progress, send_connections};

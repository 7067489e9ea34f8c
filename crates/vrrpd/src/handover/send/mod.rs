//! Sends connection state from the old master to its successor, and forwards the packets that the successor relays.

mod packet_relay;
mod sender;
mod table_dump;

pub(super) use sender::{RELAY_DURATION, StateSender};
pub(super) use table_dump::{PendingTransfers, Selection, addresses, send_connections, start};

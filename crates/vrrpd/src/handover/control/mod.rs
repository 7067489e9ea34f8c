//! The messages with which directors arrange a handover, sent to the multicast group of the kernel's sync daemons.
//!
//! Every message is repeated for as long as it is true, so a lost one needs no special treatment.

mod channels;
mod message;

pub(super) use channels::{Channels, Envelope};
pub(super) use message::{Kind, MAX_ENDPOINTS, Message};

//! Receives connection state on the new master, and suppresses TCP resets until the old master has sent all of it.

mod capture_replay;
mod ftp_templates;
mod packet_buffer;
mod receiver;
mod suppress_resets;
mod takeover_timeouts;

pub(super) use receiver::{StateReceiver, serves};
pub(super) use suppress_resets::{ReplyMute, clean};
pub(super) use takeover_timeouts::Predecessor;

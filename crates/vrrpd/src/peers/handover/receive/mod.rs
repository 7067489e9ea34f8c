//! Receives connection state on the new master, and suppresses TCP resets until the old master has sent all of it.

mod capture_replay;
mod ftp_templates;
mod suppress_resets;

pub(in crate::peers) use capture_replay::Capture;
pub(in crate::peers) use ftp_templates::FtpServices;
pub(in crate::peers) use suppress_resets::{ReplyMute, clean};

//! Reports events on standard output (`--events`) and through the notify scripts, FIFOs and email of keepalived.conf.

mod dispatch;
pub(crate) mod events_output;

pub(crate) use dispatch::Notifications;

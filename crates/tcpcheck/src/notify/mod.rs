//! Reports events on standard output (`--events`) and through the notify scripts, FIFOs and email of keepalived.conf.

mod dispatch;
pub(crate) mod events_output;
pub(crate) mod fifo;
pub(crate) mod mail;
pub(crate) mod scripts;

pub(crate) use dispatch::Notifications;

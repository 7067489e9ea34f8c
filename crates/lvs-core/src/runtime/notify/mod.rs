//! Notifications about state changes: scripts, named pipes and email.

mod failures;
pub(crate) mod fifo;
mod fifo_readers;
#[cfg(feature = "mail")]
pub mod mail;
mod scripts;
pub mod startup_shutdown;

pub use failures::{NotifyFailure, NotifyStatus};
pub use fifo_readers::NotifyPipes;
pub use scripts::{KEEPALIVED_EXIT_DELAY, NotifyScripts};

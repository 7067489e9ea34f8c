//! What the commands share on top of [`crate::sys`]: loading the configuration, daemon services, scripts and notifications.

pub mod bfd;
#[cfg(feature = "cli")]
pub mod cli;
pub mod config;
pub mod daemon;
pub mod firewall;
pub mod inotify;
pub mod loaded_config;
pub mod notify;
pub mod ownership;
pub mod scripts;
pub mod track_file;

//! Observes the tracked objects: runs scripts, reads files, counts processes, and follows BIRD and tcpcheck.

mod follow_checks;
mod proc_fs;
mod process_monitor;
mod script_runner;
mod table_probe;
mod watcher;

pub use follow_checks::Follower;
pub use watcher::{TrackChange, TrackWatcher, TrackedBlocks};

#[cfg(test)]
mod tests;

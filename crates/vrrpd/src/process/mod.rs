//! Resources of the daemon process: its files in /run, its scheduling priority, and its locks on VRIDs.

pub mod realtime;
pub mod vrid_lock;
pub mod vrid_lock_owner;

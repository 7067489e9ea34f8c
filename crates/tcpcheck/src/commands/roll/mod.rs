//! `tcpcheck roll`: updates one real server at a time, as a client of the daemon.
//!
//! `preconditions` decides when a server may be updated, `steps` drains, updates and resumes it, and `observation` decides whether
//! it works afterwards. The daemon records which drains belong to a roll, and sets the sysctls that they need.

mod observation;
mod preconditions;
mod steps;
mod twin;
mod update_command;
mod updated_servers;

pub(crate) use steps::{RollArgs, run};

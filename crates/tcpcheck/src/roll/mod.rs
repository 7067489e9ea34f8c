//! `tcpcheck roll`: updates one real server at a time, as a client of the daemon.
//!
//! `preconditions` decides whether a server may be updated, and `steps` drains, updates, resumes and observes it. The daemon
//! records which drains belong to a roll, so the only state here is that of `sysctls`.

mod preconditions;
mod steps;
mod sysctls;
mod update_command;

pub(crate) use steps::{RollArgs, run};
pub(crate) use sysctls::is_running;

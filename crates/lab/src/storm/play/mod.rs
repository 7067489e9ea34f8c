//! Runs schedules on a cluster of network namespaces.
//!
//! Many clusters run in parallel, so a run starts few processes. Servers and clients are threads, requests go directly to
//! the daemons' control sockets, and kernel state is read over netlink.

mod client;
mod cluster;
mod control;
mod director;
mod disk;
mod doctor;
mod execute;
mod jobs;
mod journal;
mod network;
mod observe;
mod process;
mod responder;
mod routing;
mod run;
mod shared_drains;
mod site;

pub use cluster::Cluster;
pub use run::{CONVERGENCE_TIMEOUT, Report, run};
pub use site::Coverage;

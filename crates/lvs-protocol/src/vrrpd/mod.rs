//! The control socket and the status of vrrpd.

mod connections;
pub mod control_protocol;
pub mod run_dir;
mod status;
mod tracker;

pub use connections::*;
pub use status::*;
pub use tracker::*;

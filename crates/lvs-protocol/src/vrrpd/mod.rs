//! The control socket and the status of vrrpd.

mod connections;
pub mod control_protocol;
mod directors;
pub mod run_dir;
mod status;
mod tracker;

pub use connections::*;
pub use directors::*;
pub use status::*;
pub use tracker::*;

//! The command line, and every subcommand except the daemon itself.
//!
//! Code belongs here if it runs in the administrator's shell. No other module imports this one.

mod attendance;
pub(crate) mod cli;
pub(crate) mod client;
mod confirmation;
pub(crate) mod drain;
mod drain_wait;
mod evacuate;
pub(crate) mod explain;
pub(crate) mod genhash;
pub(crate) mod hints;
mod local_vrrpd;
pub(crate) mod once;
mod other_addresses;
mod other_directors;
pub(crate) mod plan;
pub(crate) mod roll;
mod servers;
pub(crate) mod status;

//! The daemon's configuration, with all defaults applied.

mod daemon_config;
mod from_conf;
mod instance_spec;
pub mod load_file;
pub mod notify;
pub mod realtime;
mod routes_and_rules;
pub mod split_brain_mode;
mod timing;
mod vip;

pub use daemon_config::{Setup, Source, StaticConfig};
pub use from_conf::setup;
pub use instance_spec::Spec;
pub use routes_and_rules::IpLine;
pub use timing::{Gaps, LinkDelay};
pub use vip::{Vip, Vmac};

#[cfg(test)]
pub(crate) mod tests;

//! The daemon's configuration, with all defaults applied.

mod balanced;
mod daemon_config;
mod dumped_settings;
mod from_conf;
mod instance_spec;
pub mod load_file;
pub mod notify;
pub(crate) mod routes_and_rules;
pub mod split_brain_mode;
mod summary;
mod vip;

pub use balanced::Balanced;
pub use daemon_config::{
    Choice, ConfigSource, DaemonConfig, GarpIntervals, LinkDelay, RealtimeConfig, Safeguards, StaticConfig,
};
pub use from_conf::from_keepalived_conf;
pub use instance_spec::Spec;
pub use routes_and_rules::IpLine;
pub(crate) use summary::{CONNECTION_SYNC, have_secrets_changed, summarize};
pub use vip::{Vip, Vmac};

#[cfg(test)]
pub(crate) mod tests;

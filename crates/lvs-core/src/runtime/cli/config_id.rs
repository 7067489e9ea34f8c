//! The `--config-id` option.

use clap::Args;

use crate::runtime::config;

/// The `--config-id` option, which selects the `@NAME` lines of keepalived.conf.
#[derive(Clone, Debug, Default, Args)]
pub struct ConfigId {
    /// Use the @NAME lines of keepalived.conf [default: the host name up to its first dot]
    #[arg(long, short = 'i', value_name = "NAME", hide_short_help = true)]
    config_id: Option<String>,
}

impl ConfigId {
    /// Applies the ID to every configuration that this process reads from now on.
    pub fn apply(&self) {
        config::set_config_id(self.config_id.clone());
    }
}

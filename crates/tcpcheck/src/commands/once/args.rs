//! The arguments of `tcpcheck TARGET...`.

use std::net::IpAddr;
use std::time::Duration;

use clap::Args;
use lvs_core::time::parse_duration;

use super::target_list::{TargetArg, argument};
use crate::config::options::Close;

/// Check targets once (exit status 0: all up, 1: some down, 2: invalid usage)
#[derive(Debug, Args)]
#[command(next_help_heading = "To check once, without the daemon")]
pub(crate) struct OnceArgs {
    /// HOST:PORT, ping://HOST, udp://HOST:PORT, dns://HOST/NAME, smtp://HOST, http://HOST/PATH or https://HOST/PATH; - reads
    /// more targets from standard input, one per line
    #[arg(required = true, value_name = "TARGET", value_parser = argument, help_heading = None)]
    pub targets: Vec<TargetArg>,
    /// Timeout of each attempt
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = parse_duration)]
    pub timeout: Duration,
    /// Number of retries after a failed attempt
    #[arg(long, default_value_t = 1, value_name = "N")]
    pub retries: u32,
    /// Delay between a failed attempt and the retry
    #[arg(long, value_name = "TIME", default_value = "1s", value_parser = parse_duration)]
    pub delay: Duration,
    /// Source address
    #[arg(long, value_name = "ADDRESS")]
    pub bind: Option<IpAddr>,
    /// Outgoing interface
    #[arg(long, value_name = "INTERFACE")]
    pub dev: Option<String>,
    /// How to close a successful connection
    #[arg(long, value_enum, default_value_t = Close::Fin)]
    pub close: Close,
    /// Print a JSON array
    #[arg(long, conflicts_with = "quiet")]
    pub json: bool,
    /// Print nothing; only set the exit status
    #[arg(long, short)]
    pub quiet: bool,
}

//! The subcommands and options, with their help texts.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Args, Parser, Subcommand};
use lvs_core::runtime::cli::{BraceTolerance, CompletionsArgs, ConfigId, dynamic_candidates};
use lvs_core::runtime::daemon::metrics_server;
use lvs_core::time::parse_duration;
use lvs_protocol::options_file::{CheckCommand, Daemon, default_config};
use lvs_protocol::vrrpd::control_protocol;

use super::daemon::single_router::RouterArgs;
use super::{client, handover};
use crate::config::split_brain_mode::Mode;

/// Fail over virtual IP addresses between hosts with VRRP version 2 or 3.
///
/// The daemon runs in the foreground and logs to standard error. SIGHUP reloads the configuration. SIGTERM moves the
/// VIPs to another router and exits.
#[derive(Debug, Parser)]
#[command(name = "vrrpd", version, args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
#[command(after_help = "Example: vrrpd --interface ens192 --vrid 51 --priority 100 --vip 192.168.15.111")]
pub(super) struct Cli {
    #[command(subcommand)]
    pub(super) subcommand: Option<Subcommands>,
    #[command(flatten)]
    pub(super) run: DaemonArgs,
}

#[derive(Debug, Subcommand)]
pub(super) enum Subcommands {
    /// Show the state of each VRRP instance
    #[command(after_help = "Example: vrrpd status --watch")]
    Status {
        /// Print JSON; vrrpd(8) describes the fields
        #[arg(long)]
        json: bool,
        /// Refresh every second
        #[arg(long)]
        watch: bool,
        /// Print nothing; only set the exit status
        #[arg(long, short, conflicts_with_all = ["json", "watch"])]
        quiet: bool,
        #[command(flatten)]
        target: SocketArgs,
    },
    /// Print the state; exit with 0 if this host is master and holds the VIPs, 1 if not, and 2 if that is unknown
    #[command(after_help = "Example: vrrpd is-master")]
    IsMaster {
        #[command(flatten)]
        args: InstanceArgs,
        /// Do not print the state
        #[arg(long, short)]
        quiet: bool,
        /// Wait at most this long for this host to become master
        #[arg(long, value_name = "TIME", value_parser = parse_duration)]
        wait: Option<Duration>,
    },
    /// Print the Prometheus metrics of a running daemon
    #[command(after_help = "Example: vrrpd metrics")]
    Metrics(SocketArgs),
    /// Serve SNMP requests: 'pass_persist .1.3.6.1.4.1.9586.100.5 /usr/sbin/vrrpd snmp' in snmpd.conf
    #[command(after_help = "Example: vrrpd snmp")]
    Snmp(SocketArgs),
    /// Fail over to another router and stay out of the election (maintenance mode)
    #[command(after_help = "Example: vrrpd release --require-successor")]
    Release {
        #[command(flatten)]
        args: InstanceArgs,
        /// If no other router takes over, keep the VIPs and fail
        #[arg(long)]
        require_successor: bool,
        /// Move the VIPs when copying the connections has taken this long; idle ones that the backup lacks are reset
        #[arg(long, value_name = "TIME", value_parser = parse_duration)]
        copy_timeout: Option<Duration>,
    },
    /// End maintenance mode and rejoin the election
    #[command(after_help = "Example: vrrpd resume")]
    Resume {
        #[command(flatten)]
        args: InstanceArgs,
        /// Wait until this host is master or follows one; exit with status 1 after this time
        #[arg(long, value_name = "TIME", value_parser = parse_duration)]
        wait: Option<Duration>,
    },
    /// Send gratuitous ARP for the VIPs to refresh ARP caches
    #[command(after_help = "Example: vrrpd garp")]
    Garp(InstanceArgs),
    /// Reload the configuration and wait for the result (exit status 1 if it is refused)
    #[command(after_help = "Example: vrrpd reload --all")]
    Reload {
        /// Reload whatever runs here: the keepalived command, or tcpcheck and vrrpd with their options in /etc/default/lvs-tools
        #[arg(long)]
        all: bool,
        /// Also fail if an option is not applied, no server passes a changed check, or a removed VIP still has a service
        #[arg(long, requires = "all", conflicts_with = "pid")]
        strict: bool,
        /// Reload the keepalived command that has this process ID
        #[arg(long, conflicts_with_all = ["all", "socket"], value_parser = clap::value_parser!(i32).range(1..))]
        pid: Option<i32>,
        #[command(flatten)]
        target: SocketArgs,
    },
    /// Remove the addresses, routes, rules and interfaces that a killed daemon left behind
    #[command(after_help = "Example: vrrpd flush")]
    Flush {
        /// Also remove what this keepalived.conf configures, not only what the state file lists
        #[arg(long, short = 'f', value_name = "FILE")]
        config: Option<PathBuf>,
        #[command(flatten)]
        id: ConfigId,
        #[command(flatten)]
        braces: BraceTolerance,
        /// Read the configuration as the keepalived command does
        #[arg(long, hide = true)]
        as_keepalived: bool,
        #[command(flatten)]
        target: SocketArgs,
    },
    /// Run a command that stops keepalived on the master, and send all IPVS connections to the next master
    #[command(after_help = "Example: vrrpd handover systemctl disable --now keepalived")]
    Handover(handover::HandoverArgs),
    /// Validate the VRRP settings of a configuration, and the daemon's options, without changing anything
    #[command(after_help = "Example: vrrpd check")]
    #[command(defer(|check| check.mut_arg("config", |file| file.default_value(default_config(Daemon::Vrrpd)))))]
    Check(CheckCommand),
    /// Print a shell completion script
    #[command(after_help = "Example: vrrpd completions bash")]
    Completions(CompletionsArgs),
}

/// Selects the daemon by its socket name.
#[derive(Debug, Args)]
pub(super) struct SocketArgs {
    /// The name of the daemon's control socket
    #[arg(long, value_name = "NAME", default_value = control_protocol::NAME, value_parser = name)]
    pub(super) socket: String,
}

#[derive(Debug, Args)]
pub(super) struct InstanceArgs {
    /// The name of the instance [default: all instances]
    #[arg(add = dynamic_candidates(client::instances))]
    pub(super) instance: Option<String>,
    #[command(flatten)]
    pub(super) target: SocketArgs,
}

#[derive(Debug, Args)]
pub(super) struct DaemonArgs {
    #[command(flatten)]
    pub(super) router: RouterArgs,
    /// Lower an instance's priority while tcpcheck finds no healthy real server for its VIPs
    #[arg(long)]
    pub(super) follow_checks: bool,
    /// Run the vrrp_instance blocks of this keepalived.conf
    #[arg(long, short = 'f', value_name = "FILE", required_unless_present_any = ["interface", "default_config"])]
    pub(super) config: Option<PathBuf>,
    /// The keepalived.conf to run if neither --config nor --interface is given (for service files)
    #[arg(long, value_name = "FILE")]
    pub(super) default_config: Option<PathBuf>,
    /// Instead of running, do 'vrrpd flush' for a daemon that had these options (for service files)
    #[arg(long)]
    pub(super) cleanup: bool,
    #[command(flatten)]
    pub(super) id: ConfigId,
    #[command(flatten)]
    pub(super) braces: BraceTolerance,
    /// Whether to probe for a second master with ARP and repair the cause [default: $VRRPD_SPLIT_BRAIN, else repair]
    #[arg(long, value_name = "MODE")]
    pub(super) split_brain: Option<Mode>,
    /// Do not transfer IPVS connections at a planned failover [also: VRRPD_NO_CONNECTION_HANDOVER=1]
    #[arg(long)]
    pub(super) no_connection_handover: bool,
    /// BIRD's control socket, for track_bfd [default: /run/bird/bird.ctl, else /run/bird.ctl]
    #[arg(long, value_name = "PATH")]
    pub(super) bird_socket: Option<PathBuf>,
    /// Record all inputs and actions of the virtual routers in this file
    #[arg(long, value_name = "FILE")]
    pub(super) record: Option<PathBuf>,
    /// Serve Prometheus metrics over HTTP at this address, or at this port on loopback [default: off]
    #[arg(long, value_name = "[ADDRESS:]PORT", value_parser = metrics_server::address)]
    pub(super) metrics_listen: Option<SocketAddr>,
    /// Also log debug messages
    #[arg(long, short, action = clap::ArgAction::Count)]
    pub(super) verbose: u8,
    #[command(flatten)]
    pub(super) target: SocketArgs,
}

impl DaemonArgs {
    /// Returns the keepalived.conf to run, or `None` if the options configure the router.
    pub(super) fn config_path(&self) -> Option<&Path> {
        self.config.as_deref().or(self.default_config.as_deref()).filter(|_| self.router.interface.is_none())
    }
}

/// Validates a daemon's name, which becomes part of its file names.
fn name(text: &str) -> anyhow::Result<String> {
    let is_valid = !text.is_empty() && text.len() <= 40 && !text.contains('/');
    anyhow::ensure!(is_valid, "write a name, up to 40 bytes without '/'");
    Ok(text.to_owned())
}

//! The subcommands and options, with their help texts.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Args, Parser, Subcommand};
use lvs_core::runtime::cli::{BraceTolerance, CompletionsArgs, ConfigId, dynamic_candidates};
use lvs_core::runtime::daemon::metrics_server;
use lvs_core::time::parse_duration;
use lvs_protocol::help::{Group, MAX_COLUMNS, group_subcommands};
use lvs_protocol::options_file::{CheckCommand, Daemon, default_config};
use lvs_protocol::vrrpd::control_protocol;

use super::daemon::single_router::{ROUTER, RouterArgs};
use super::{client, handover};
use crate::config::split_brain_mode::Mode;

const USAGE: &str = "vrrpd <COMMAND>
       vrrpd <OPTIONS>    (runs the daemon)";
const GROUPS: [Group; 4] = [
    ("Everyday commands", &["status", "release", "resume"]),
    ("Scripts and monitoring", &["is-master", "metrics", "snmp"]),
    ("Configuration", &["check", "reload", "completions"]),
    ("Repair and migration", &["garp", "flush", "handover"]),
];
const RARE_COMMANDS: [&str; 4] = ["snmp", "garp", "flush", "handover"];
const EXAMPLES: &str = "\
'vrrpd -h' shows the everyday commands and options, and 'vrrpd --help' shows all.
The service reads the daemon's options from VRRPD_OPTIONS in /etc/default/lvs-tools.
'lvs-apply -h' shows all steps to set up a cluster, or to add another --vip.

Examples:
  vrrpd --interface ens192 --vrid 51 --vip 192.168.15.111
  vrrpd status                         # is this director MASTER or BACKUP?
  vrrpd release                        # on the master: fail over
  vrrpd resume                         # on the same host: become available again";

// The headings of the daemon's options.
const FILE: &str = "With a keepalived.conf";
const FAILOVER: &str = "Failover";
const MONITORING: &str = "Monitoring and control";
const SERVICE_FILES: &str = "For service files";

/// Fail over virtual IP addresses (VIPs) between hosts with VRRP version 2 or 3.
///
/// The daemon runs in the foreground and logs to standard error. SIGHUP reloads the configuration. SIGTERM moves the
/// VIPs to another router and exits.
#[derive(Debug, Parser)]
#[command(name = "vrrpd", version, args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
#[command(arg_required_else_help = true, max_term_width = MAX_COLUMNS, after_help = EXAMPLES)]
#[command(defer(|vrrpd| group_subcommands(vrrpd, USAGE, &GROUPS, &RARE_COMMANDS)))]
pub(super) struct Cli {
    #[command(subcommand)]
    pub(super) subcommand: Option<Subcommands>,
    #[command(flatten)]
    pub(super) run: DaemonArgs,
}

#[derive(Debug, Subcommand)]
pub(super) enum Subcommands {
    /// Show the state of each VRRP instance, such as MASTER or BACKUP
    #[command(
        after_help = "Exit status: 0 if the daemon responds, 1 if not. To test for the master, use 'vrrpd is-master'.\n\n\
        Example: vrrpd status --watch"
    )]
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
    /// Test whether this host is master and holds the VIPs
    #[command(after_help = "Exit status: 0 if it is, 1 if not, 2 if that is unknown.\n\n\
        Example: vrrpd is-master")]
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
    /// Serve SNMP requests for snmpd
    #[command(
        after_help = "Add this line to snmpd.conf: pass_persist .1.3.6.1.4.1.9586.100.5 /usr/sbin/vrrpd snmp\n\n\
        Example: vrrpd snmp"
    )]
    Snmp(SocketArgs),
    /// Fail over: move the VIPs to another host (maintenance mode)
    #[command(
        after_help = "Run this on the master. It stays out of the election until 'vrrpd resume' or a reboot.\n\
        If no other host takes the VIPs, this one keeps them, and the exit status is 1.\n\n\
        Example: vrrpd release"
    )]
    Release {
        #[command(flatten)]
        args: InstanceArgs,
        /// Give up the VIPs even if no other host takes them
        #[arg(long)]
        force: bool,
        /// Keep the VIPs and fail if no other host takes them (the default)
        #[arg(long, conflicts_with = "force", hide_short_help = true)]
        require_successor: bool,
        /// Move the VIPs when copying the connections has taken this long; idle ones that the backup lacks are reset
        #[arg(long, value_name = "TIME", value_parser = parse_duration)]
        copy_timeout: Option<Duration>,
    },
    /// End maintenance mode and rejoin the election
    #[command(
        after_help = "With equal priorities or --nopreempt, the VIPs stay where they are. To move them back, run 'vrrpd release' and then 'vrrpd resume' on the new master.\n\n\
        Example: vrrpd resume"
    )]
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
    /// Reload the configuration and wait for the result
    #[command(
        after_help = "Exit status: 1 if the reload is refused. 'lvs-apply' tests a change before it reloads.\n\n\
        Example: vrrpd reload --all"
    )]
    Reload {
        /// Reload whatever runs here: the keepalived command, or tcpcheck and vrrpd with their options in /etc/default/lvs-tools
        #[arg(long)]
        all: bool,
        /// Also fail if an option is not applied, no server passes a changed check, or a removed VIP still has a service
        #[arg(long, requires = "all", conflicts_with = "pid")]
        strict: bool,
        /// Load a changed rules file even if that drops unsaved edits of the table
        #[arg(long, requires = "all", conflicts_with = "pid")]
        force: bool,
        /// Reload the keepalived command that has this process ID
        #[arg(long, conflicts_with_all = ["all", "socket"], value_parser = clap::value_parser!(i32).range(1..))]
        pid: Option<i32>,
        #[command(flatten)]
        target: SocketArgs,
    },
    /// Remove what a killed daemon left behind
    #[command(after_help = "This removes its addresses, routes, rules and interfaces.\n\n\
        Example: vrrpd flush")]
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
    /// Stop keepalived, and send its IPVS connections to the next master
    #[command(after_help = "Example: vrrpd handover systemctl disable --now keepalived")]
    Handover(handover::HandoverArgs),
    /// Validate the VRRP settings and the daemon's options
    #[command(
        after_help = "This changes nothing. Exit status: 0 valid, 1 warnings with --strict, 2 errors.\n\n\
        Example: vrrpd check"
    )]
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
    #[arg(long, value_name = "NAME", default_value = control_protocol::NAME, value_parser = name, display_order = 100)]
    #[arg(hide_short_help = true)]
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
    /// Lower the priority while tcpcheck finds no healthy real server, so that another host takes over [default with --vip,
    /// beside 'tcpcheck watch --rules']
    #[arg(long, help_heading = ROUTER, hide_short_help = true)]
    pub(super) follow_checks: bool,
    /// Keep the priority whatever tcpcheck finds
    #[arg(long, conflicts_with = "follow_checks", help_heading = ROUTER, hide_short_help = true)]
    pub(super) no_follow_checks: bool,
    /// Run the vrrp_instance blocks of this keepalived.conf
    #[arg(long, short = 'f', value_name = "FILE", help_heading = FILE)]
    #[arg(required_unless_present_any = ["interface", "vrid", "vip", "default_config"])]
    pub(super) config: Option<PathBuf>,
    /// The keepalived.conf to run if neither --config nor --interface is given
    #[arg(long, value_name = "FILE", hide_short_help = true, help_heading = SERVICE_FILES)]
    pub(super) default_config: Option<PathBuf>,
    /// Instead of running, do 'vrrpd flush' for a daemon that had these options
    #[arg(long, hide_short_help = true, help_heading = SERVICE_FILES)]
    pub(super) cleanup: bool,
    #[command(flatten, next_help_heading = FILE)]
    pub(super) id: ConfigId,
    #[command(flatten)]
    pub(super) braces: BraceTolerance,
    /// Whether to probe for a second master with ARP and repair the cause [default: $VRRPD_SPLIT_BRAIN, else repair]
    #[arg(long, value_name = "MODE", help_heading = FAILOVER, hide_short_help = true)]
    pub(super) split_brain: Option<Mode>,
    /// Do not transfer IPVS connections at a planned failover [also: VRRPD_NO_CONNECTION_HANDOVER=1]
    #[arg(long, help_heading = FAILOVER, hide_short_help = true)]
    pub(super) no_connection_handover: bool,
    /// Do not correct the backup's persistence templates after sticky clients have moved [also: VRRPD_NO_TEMPLATE_REPAIR=1]
    #[arg(long, help_heading = FAILOVER, hide_short_help = true)]
    pub(super) no_template_repair: bool,
    /// BIRD's control socket, for track_bfd [default: /run/bird/bird.ctl, else /run/bird.ctl]
    #[arg(long, value_name = "PATH", help_heading = FILE, hide_short_help = true)]
    pub(super) bird_socket: Option<PathBuf>,
    /// Record all inputs and actions of the virtual routers in this file
    #[arg(long, value_name = "FILE", hide_short_help = true, help_heading = MONITORING)]
    pub(super) record: Option<PathBuf>,
    /// Serve Prometheus metrics over HTTP at this address, or at this port on loopback [default: off]
    #[arg(long, value_name = "[ADDRESS:]PORT", value_parser = metrics_server::address, help_heading = MONITORING)]
    #[arg(hide_short_help = true)]
    pub(super) metrics_listen: Option<SocketAddr>,
    /// Also log debug messages
    #[arg(long, short, action = clap::ArgAction::Count, help_heading = MONITORING, hide_short_help = true)]
    pub(super) verbose: u8,
    #[command(flatten, next_help_heading = MONITORING)]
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

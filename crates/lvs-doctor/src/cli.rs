//! The command line and the exit status.

use std::ffi::OsString;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail};
use clap::{Args, CommandFactory, Parser, Subcommand, ValueHint};
use lvs_core::runtime::cli::{CompletionsArgs, parse};
use lvs_core::runtime::config;
use lvs_core::sys::output::{print, print_error};
use lvs_core::time::parse_duration;
use lvs_protocol::help::{MAX_COLUMNS, hide_globals};
use lvs_protocol::options_file::{self, Daemon};

use crate::report::{Report, Status};
use crate::{collect, compare, diagnose, firewall, output_formats};

const TOOL: &str = "lvs-doctor";
const USAGE_ERROR: u8 = 2;
const NAGIOS_UNKNOWN: u8 = 3;
/// The heading of the options that select an output format.
const MONITORING: &str = "Scripts and monitoring";
const FORMATS: &[&str] = &["json", "nagios", "metrics"];
const EXAMPLES: &str = "\
Exit status: 0 healthy, 1 not healthy or unknown, 2 usage error.

Examples:
  lvs-doctor                            # as root, on a director or real server
  lvs-doctor --json >d1.json            # save a report on each director
  lvs-doctor compare d1.json d2.json    # would a failover work?
  lvs-doctor firewall ufw 192.168.15.100 192.168.15.101    # print this director's rules";

/// Report whether this director or real server is healthy, and if not, why. Changes nothing.
#[derive(Debug, Parser)]
#[command(name = TOOL, version, max_term_width = MAX_COLUMNS, after_help = EXAMPLES)]
#[command(defer(|doctor| hide_globals(hide_globals(doctor, "completions", FORMATS), "firewall", FORMATS)))]
struct Cli {
    /// The keepalived.conf or rules file [default: the one the daemons loaded, or /etc/keepalived/keepalived.conf]
    #[arg(long, short = 'f', value_name = "FILE", value_hint = ValueHint::FilePath)]
    config: Option<String>,
    /// Select the @NAME lines of the configuration [default: as the daemons do, or the short host name]
    #[arg(long, short = 'i', value_name = "NAME")]
    config_id: Option<String>,
    /// Report a released VRRP instance as forgotten after this time
    #[arg(long, value_name = "TIME", default_value = "1h", value_parser = parse_duration)]
    max_release: Duration,
    /// Print one JSON object
    #[arg(long, global = true, conflicts_with_all = ["nagios", "metrics"], help_heading = MONITORING)]
    json: bool,
    /// Act as a Nagios plugin: exit with 0 OK, 1 WARNING, 2 CRITICAL or 3 UNKNOWN
    #[arg(long, global = true, conflicts_with = "metrics", help_heading = MONITORING)]
    nagios: bool,
    /// Print Prometheus metrics, for node_exporter's textfile collector
    #[arg(long, global = true, help_heading = MONITORING)]
    metrics: bool,
    #[command(subcommand)]
    command: Option<Command>,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Report the differences between directors that would break a failover
    #[command(after_help = "Example: lvs-doctor compare d1.json d2.json\n\
        Without files: lvs-doctor compare <(ssh d1 lvs-doctor --json) <(ssh d2 lvs-doctor --json)")]
    Compare {
        /// The output of 'lvs-doctor --json' on each director
        #[arg(value_name = "REPORT", num_args = 2.., required = true)]
        reports: Vec<PathBuf>,
    },
    /// Print the commands that open this director's firewall for its configuration
    #[command(after_help = "Run it as root on each director, review the commands, and run them.\n\n\
        Example: lvs-doctor firewall firewalld 192.168.15.100 192.168.15.101")]
    Firewall(FirewallArgs),
    /// Print the shell completion script
    #[command(after_help = "Example: lvs-doctor completions bash")]
    Completions(CompletionsArgs),
}

#[derive(Debug, Args)]
struct FirewallArgs {
    /// The program that manages the firewall
    tool: firewall::Tool,
    /// The addresses of all directors, including this one
    #[arg(value_name = "DIRECTOR", required = true, value_parser = firewall::parse_director)]
    directors: Vec<IpAddr>,
    /// The keepalived.conf or rules file [default: the one that the daemons will load]
    #[arg(long, short = 'f', value_name = "FILE", value_hint = ValueHint::FilePath)]
    config: Option<String>,
    /// Select the @NAME lines of the configuration [default: as the daemons will, or the short host name]
    #[arg(long, short = 'i', value_name = "NAME")]
    config_id: Option<String>,
    /// Print no commands, but test the present rules, as the last of the commands does
    #[arg(long)]
    check: bool,
}

/// Runs the command and returns its exit status.
pub fn main(args: impl IntoIterator<Item = OsString>) -> ExitCode {
    let args: Vec<_> = args.into_iter().collect();
    // Nagios would read status 2 as CRITICAL.
    let is_nagios = args.iter().any(|arg| arg == "--nagios");
    let failure = if is_nagios { NAGIOS_UNKNOWN } else { USAGE_ERROR };
    ExitCode::from(match parse::<Cli>(TOOL, args) {
        Ok(cli) => run(&cli).unwrap_or_else(|error| {
            if !cli.nagios || print(&output_formats::nagios_error(&format!("{error:#}"))).is_err() {
                print_error(TOOL, format_args!("{error:#}"));
            }
            failure
        }),
        Err(0) => 0,
        Err(_) => {
            // The reason is already on standard error, which Nagios does not show.
            if is_nagios {
                let _ = print(&output_formats::nagios_error("invalid arguments; see lvs-doctor --help"));
            }
            failure
        }
    })
}

fn run(cli: &Cli) -> Result<u8> {
    let report = match &cli.command {
        Some(Command::Completions(args)) => return Ok(args.run(Cli::command()).map(|()| 0)?),
        Some(Command::Firewall(args)) => return run_firewall(cli, args),
        Some(Command::Compare { reports }) => {
            compare::compare(&reports.iter().map(|path| read_report(path)).collect::<Result<Vec<_>>>()?)?
        }
        None => diagnose::diagnose(
            &collect::collect(cli.config.as_deref(), cli.config_id.clone())?,
            cli.max_release,
        ),
    };
    let text = match cli {
        Cli { json: true, .. } => serde_json::to_string_pretty(&report)? + "\n",
        Cli { nagios: true, .. } => output_formats::nagios(&report),
        Cli { metrics: true, .. } => output_formats::metrics(&report),
        _ => output_formats::text(&report),
    };
    print(&text).context("cannot write to standard output")?;
    Ok(match report.status {
        Status::Healthy => 0,
        Status::Critical if cli.nagios => 2,
        Status::Unknown if cli.nagios => NAGIOS_UNKNOWN,
        _ => 1,
    })
}

fn run_firewall(cli: &Cli, args: &FirewallArgs) -> Result<u8> {
    if cli.json || cli.nagios || cli.metrics {
        bail!("'firewall' prints only shell commands; omit --json, --nagios and --metrics");
    }
    let of_daemons =
        [Daemon::Tcpcheck, Daemon::Vrrpd].map(|daemon| options_file::value(daemon, "--config-id"));
    let config_id = args.config_id.as_deref().or(cli.config_id.as_deref());
    config::set_config_id(config_id.map(str::to_owned).or(of_daemons.into_iter().flatten().next()));

    let file = args.config.as_deref().or(cli.config.as_deref());
    let request = firewall::Request { tool: args.tool, directors: &args.directors, file, config_id };
    if !args.check {
        print(&request.script()?).context("cannot write to standard output")?;
        return Ok(0);
    }

    let outcome = request.check()?;
    for warning in outcome.warnings.lines() {
        print_error(TOOL, format_args!("warning: {warning}"));
    }
    let failures = outcome.failures.lines();
    if failures.is_empty() {
        return Ok(0);
    }
    let help = "change the rules above, then print and run the commands again";
    print_error(TOOL, format_args!("the firewall is not open\n{}\n{help}", failures.join("\n")));
    Ok(1)
}

fn read_report(path: &Path) -> Result<Report> {
    let bytes = config::read(path).map_err(|reason| anyhow!("{}: {reason}", path.display()))?;
    serde_json::from_slice(&bytes)
        .with_context(|| format!("{} is not the output of 'lvs-doctor --json'", path.display()))
}

#[cfg(test)]
mod tests {
    use lvs_core::runtime::cli::{bad_examples, missing_in_manual};

    use super::*;

    #[test]
    fn examples_parse_and_the_manual_names_every_option() {
        assert_eq!(bad_examples::<Cli>(), [""; 0]);
        assert_eq!(missing_in_manual::<Cli>(include_str!("../../../man/lvs-doctor.8")), [""; 0]);
    }
}

//! Command-line parsing, subcommand dispatch and error reporting.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::Result;
use clap::error::{ContextKind, ContextValue};
use clap::{CommandFactory, Parser, Subcommand, ValueEnum};
use lvs_core::runtime::cli::{CompletionsArgs, parse};
use lvs_core::runtime::config;
use lvs_protocol::help::{Group, MAX_COLUMNS, for_completion, group_subcommands, hide_globals};

use crate::cluster::vip;
use crate::commands::vip_args::KEEPALIVED_CONF;
use crate::commands::{check, down, heal, persist, probe, probe_paths, unpersist, up};
use crate::error::{FAILURE, SUCCESS, USAGE, UsageError, hint, is_denied};
use crate::output::{self, Output};
use crate::plan::boot_files::Format;
use crate::state_file;

const GROUPS: [Group; 3] = [
    ("On a real server", &["up", "check", "down"]),
    ("On a director", &["probe", "heal"]),
    ("Setup", &["persist", "unpersist", "completions"]),
];
const RARE_COMMANDS: [&str; 2] = ["persist", "unpersist"];
/// The global options that do not affect a subcommand.
const UNUSED_OPTIONS: [(&str, &[&str]); 4] = [
    ("probe", &["state_dir"]),
    ("heal", &["state_dir", "config_id"]),
    ("unpersist", &["state_dir", "config_id"]),
    ("completions", &["state_dir", "config_id", "quiet"]),
];
const EXAMPLES: &str = "\
Examples:
  rs-prep up 192.168.15.111                  # accept the VIP
  rs-prep check                              # verify this real server
  rs-prep probe 192.168.15.111 --port 443    # test from a director";

/// Configure and check an LVS real server (backend): put the virtual IP on lo and hide it from ARP
#[derive(Debug, Parser)]
#[command(name = "rs-prep", version, max_term_width = MAX_COLUMNS, after_help = EXAMPLES, defer(help_layout))]
pub(crate) struct Cli {
    /// Directory in which up saves the original settings for down
    #[arg(long, value_name = "DIR", global = true, default_value = state_file::DEFAULT_DIR)]
    #[arg(hide_short_help = true, display_order = 102)]
    pub state_dir: PathBuf,
    /// Apply the @NAME lines of --config [default: the host name up to the first dot]
    #[arg(long, short = 'i', value_name = "NAME", global = true, help_heading = KEEPALIVED_CONF)]
    #[arg(hide_short_help = true)]
    pub config_id: Option<String>,
    /// Print nothing on success
    #[arg(short, long, global = true, display_order = 101)]
    pub quiet: bool,
    #[command(subcommand)]
    pub subcommand: Command,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Accept traffic for VIPs on this host, without answering ARP for them
    #[command(after_help = "\
This changes the ARP settings first, and then adds the address and the host route.
Where systemd runs, the VIP also returns at every boot.

Examples:
  rs-prep up 192.168.15.111
  rs-prep up 192.168.15.111 -n")]
    Up(up::Args),
    /// Remove VIPs from this host
    #[command(after_help = "\
The original settings are restored after the last VIP.
What up has written to the boot files is removed too.

Examples:
  rs-prep down 192.168.15.111
  rs-prep down --all")]
    Down(down::Args),
    /// Check this real server, and show how to fix each error
    #[command(after_help = "Example: rs-prep check 192.168.15.111")]
    Check(check::Args),
    /// Test who answers ARP for a VIP, and whether the real servers accept it
    #[command(after_help = "Example: rs-prep probe 192.168.15.111 --dev ens192 --port 443")]
    Probe(probe::Args),
    /// Test the paths that lvs-apply passes as JSON on standard input
    #[command(hide = true, after_help = "Example: rs-prep probe-paths")]
    ProbePaths,
    /// Send gratuitous ARP from the master to correct stale ARP caches
    #[command(after_help = "Example: rs-prep heal 192.168.15.111 --dev ens192")]
    Heal(heal::Args),
    /// Print or write the files that restore the VIPs and settings at boot
    #[command(after_help = "Example: rs-prep persist 192.168.15.111 --format unit --write")]
    Persist(persist::Args),
    /// Remove the files that persist wrote
    #[command(after_help = "Example: rs-prep unpersist")]
    Unpersist(unpersist::Args),
    /// Print a shell completion script
    #[command(after_help = "Example: rs-prep completions bash")]
    Completions(CompletionsArgs),
}

fn help_layout(mut command: clap::Command) -> clap::Command {
    for (subcommand, options) in UNUSED_OPTIONS {
        command = hide_globals(command, subcommand, options);
    }
    group_subcommands(command, "rs-prep [OPTIONS] <COMMAND>", &GROUPS, &RARE_COMMANDS)
}

/// Runs rs-prep. The exit status is 0 on success, 1 on failure, and 2 for an invalid command line or configuration.
pub fn main(args: impl IntoIterator<Item = OsString>) -> ExitCode {
    let args = with_config_option(args.into_iter().collect());
    if let Some(message) = missing_format(&args).or_else(|| guessed_subcommand(&args)) {
        output::print_notice(format_args!("{message}"));
        return ExitCode::from(USAGE);
    }
    let cli: Cli = match parse("rs-prep", args) {
        Ok(cli) => cli,
        Err(status) => return ExitCode::from(status),
    };
    let mut out = Output::new(cli.quiet);
    let code = run(&cli, &mut out).unwrap_or_else(|error| {
        let text = format!("{error:#}");
        let why = hint(&text, is_denied(&error));
        output::print_notice(format_args!("{text}{why}"));
        if error.is::<UsageError>() { USAGE } else { FAILURE }
    });
    ExitCode::from(code)
}

/// Inserts `--config` before a file that is given in place of the VIPs, as the other commands' `check FILE` takes it.
fn with_config_option(mut args: Vec<OsString>) -> Vec<OsString> {
    let Err(error) = Cli::try_parse_from(&args) else { return args };
    if let (Some(ContextValue::String(name)), Some(ContextValue::String(value))) =
        (error.get(ContextKind::InvalidArg), error.get(ContextKind::InvalidValue))
    {
        let position = args.iter().rposition(|word| word == value.as_str());
        if let Some(position) = position.filter(|_| name == "[VIP]..." && Path::new(value).exists()) {
            args.insert(position, "--config".into());
        }
    }
    args
}

/// Returns the error for `persist` without `--format`. That of clap would not list the values.
fn missing_format(args: &[OsString]) -> Option<String> {
    let error = Cli::try_parse_from(args).err()?;
    let ContextValue::Strings(missing) = error.get(ContextKind::InvalidArg)? else { return None };
    if !missing.iter().any(|option| option.starts_with("--format")) {
        return None;
    }
    let names: Vec<_> = Format::value_variants().iter().map(|format| format.name()).collect();
    Some(format!(
        "persist needs --format, one of: {}; '--format unit' suits any host with systemd",
        names.join(", ")
    ))
}

/// Returns the error for a likely guess that resembles no subcommand.
fn guessed_subcommand(args: &[OsString]) -> Option<String> {
    let error = Cli::try_parse_from(args).err()?;
    let ContextValue::String(word) = error.get(ContextKind::InvalidSubcommand)? else { return None };
    let advice = match word.as_str() {
        "status" | "show" | "list" => "to see the VIPs and their state, run: rs-prep check".to_owned(),
        other => {
            let vip = vip::parse(other).ok()?;
            format!("to add this VIP, run: rs-prep up {vip}")
        }
    };
    Some(format!("'{word}' is not a subcommand; {advice}"))
}

/// Runs the selected subcommand and returns its exit status.
fn run(cli: &Cli, out: &mut Output) -> Result<u8> {
    config::set_config_id(cli.config_id.clone());
    match &cli.subcommand {
        Command::Up(args) => up::up(&cli.state_dir, args, out),
        Command::Down(args) => down::down(&cli.state_dir, args, out),
        Command::Check(args) => check::check(&cli.state_dir, args, out),
        Command::Probe(args) => probe::probe(args, out),
        Command::ProbePaths => probe_paths::probe_paths(out),
        Command::Heal(args) => heal::heal(args, out),
        Command::Persist(args) => persist::persist(&cli.state_dir, args, out),
        Command::Unpersist(args) => unpersist::unpersist(args, out),
        Command::Completions(args) => Ok(args.run(for_completion(Cli::command())).map(|()| SUCCESS)?),
    }
}

#[cfg(test)]
mod tests;

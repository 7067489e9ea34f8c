//! The command line. Each subcommand's arguments are defined in the module that implements it.

use clap::{Parser, Subcommand};
use lvs_core::runtime::cli::CompletionsArgs;
use lvs_protocol::help::{Group, MAX_COLUMNS, group_subcommands};
use lvs_protocol::options_file::{CheckCommand, Daemon, default_config};

use crate::commands::client::{ReloadArgs, SocketArgs, StatusArgs};
use crate::commands::drain::DrainArgs;
use crate::commands::drain::resume::ResumeArgs;
use crate::commands::explain::ExplainArgs;
use crate::commands::once::args::OnceArgs;
use crate::commands::roll::RollArgs;
use crate::daemon::args::WatchArgs;

const USAGE: &str = "tcpcheck <COMMAND>
       tcpcheck [OPTIONS] <TARGET>...    (checks once)";
const GROUPS: [Group; 2] = [
    ("Everyday commands", &["status", "explain", "roll", "drain", "resume"]),
    ("Setup and monitoring", &["watch", "check", "reload", "metrics", "completions"]),
];
const EXAMPLES: &str = "\
'tcpcheck watch -h' shows the daemon's everyday options, and 'tcpcheck watch --help' shows all.

Examples:
  tcpcheck status                                                # on a director
  tcpcheck roll 192.168.15.109 192.168.15.110 -- ./update        # deploy, on the master
  tcpcheck 192.168.15.109:443 192.168.15.110:443 --timeout 10s   # check once";
const WATCH_EXAMPLES: &str = "\
'tcpcheck watch -h' shows the everyday options, and 'tcpcheck watch --help' shows all.
The service reads the options from TCPCHECK_OPTIONS in /etc/default/lvs-tools.
To change that file, run 'lvs-apply --edit options'.

Example: tcpcheck watch --rules /etc/lvs/rules --check https://192.168.15.111/healthz";

/// Health-check real servers (backends) and update the IPVS table
#[derive(Debug, Parser)]
#[command(name = "tcpcheck", version, args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
#[command(arg_required_else_help = true, max_term_width = MAX_COLUMNS, after_help = EXAMPLES)]
#[command(defer(|tcpcheck| group_subcommands(tcpcheck, USAGE, &GROUPS, &[])))]
pub(crate) struct Cli {
    /// The subcommand; without one, the targets are checked once
    #[command(subcommand)]
    pub action: Option<Action>,
    /// The targets and how to check them
    #[command(flatten)]
    pub once: OnceArgs,
}

/// The subcommands of tcpcheck.
#[derive(Debug, Subcommand)]
pub(crate) enum Action {
    /// Run the daemon, which checks the real servers continuously
    #[command(after_help = WATCH_EXAMPLES)]
    Watch(Box<WatchArgs>),
    /// Show the health of each real server
    #[command(
        after_help = "Exit status: 1 if a server is down, a quorum or VIP is lost, or the daemon does not respond.\n\n\
        Example: tcpcheck status --watch"
    )]
    Status(StatusArgs),
    /// Print the daemon's Prometheus metrics
    #[command(after_help = "Example: tcpcheck metrics")]
    Metrics(SocketArgs),
    /// Take real servers out of service
    #[command(
        after_help = "Existing connections continue unless --now is given. 'tcpcheck resume' ends the drain.\n\n\
        Example: tcpcheck drain 192.168.15.109 --evacuate"
    )]
    Drain(DrainArgs),
    /// Put drained real servers back into service
    #[command(after_help = "Example: tcpcheck resume 192.168.15.109")]
    Resume(ResumeArgs),
    /// Deploy: update real servers one at a time
    #[command(after_help = "\
Run this on the master. It drains a server, runs your command, and resumes the server when it is \
healthy. The first example runs './update 192.168.15.109', and then './update 192.168.15.110'.

Examples:
  tcpcheck roll 192.168.15.109 192.168.15.110 -- ./update
  tcpcheck roll -I HOST 192.168.15.109 192.168.15.110 -- ssh HOST ./update")]
    Roll(RollArgs),
    /// Run a real server's health checks once, and show each step
    #[command(after_help = "Example: tcpcheck explain 192.168.15.109:443")]
    Explain(ExplainArgs),
    /// Reload the daemon's configuration and report the result
    #[command(after_help = "Example: tcpcheck reload")]
    Reload(ReloadArgs),
    /// Validate a configuration and the daemon's options
    #[command(after_help = "This reads a keepalived.conf, rule lines or JSON, and changes nothing.\n\
        Exit status: 0 valid, 1 warnings with --strict, 2 errors.\n\n\
        Example: tcpcheck check /etc/lvs/rules")]
    #[command(defer(|check| check.mut_arg("config", |file| file.default_value(default_config(Daemon::Tcpcheck)))))]
    Check(CheckCommand),
    /// Print a shell completion script
    #[command(after_help = "Example: tcpcheck completions bash")]
    Completions(CompletionsArgs),
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn watch(flags: &str) -> Result<Box<WatchArgs>, clap::Error> {
        let words = format!("tcpcheck watch --config f {flags}");
        let cli = Cli::try_parse_from(words.split_whitespace())?;
        let Some(Action::Watch(watch)) = cli.action else { unreachable!("{words}") };
        Ok(watch)
    }

    #[test]
    fn every_subcommand_has_a_valid_example() {
        assert_eq!(lvs_core::runtime::cli::bad_examples::<Cli>(), Vec::<String>::new());
    }

    #[test]
    fn man_page_lists_every_subcommand_and_option() {
        let page = include_str!("../../../../man/tcpcheck.8");
        assert_eq!(lvs_core::runtime::cli::missing_in_manual::<Cli>(page), Vec::<String>::new());
    }

    #[test]
    fn conflicting_flags_are_rejected() {
        assert!(watch("--clear-on-exit").is_err());
        assert!(watch("--check").is_err(), "check is a subcommand, not a flag");
        assert!(watch("--clear-on-exit --ipvs").is_ok());
        let held = |flags: &str| watch(flags).unwrap();
        assert!(held("--hold-down 10m --hold-down-max 5m").conflict().is_some());
        for (flags, most) in [("", 600), (" --hold-down-max 10m", 600), (" --hold-down-max 20m", 1200)] {
            let flags = format!("--hold-down 10m{flags}");
            let held = held(&flags);
            assert_eq!(held.conflict(), None);
            assert_eq!(held.options().hold_down.unwrap().max, Duration::from_secs(most));
        }
        assert_eq!(held("--hold-down 1s").options().hold_down.unwrap().max, Duration::from_secs(300));
    }
}

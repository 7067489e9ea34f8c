//! The command-line definition of the subcommands, and their dispatch.

use std::ffi::OsString;

use clap::error::{ContextKind, ContextValue};
use clap::{CommandFactory, Parser, Subcommand};
use lvs_core::rule::{self, Opt};
use lvs_core::runtime::cli::CompletionsArgs;
use lvs_core::text::nearest;
use lvs_protocol::help::MAX_COLUMNS;

use super::{
    apply, check, completions, connections, drain, export, hash_check, list, metrics, overview, save,
    settings, top,
};
use crate::error::Failure;
use crate::output::{Results, print_error};

const TOOL: &str = "ipvsctl";

/// Nonexistent subcommands that admins may try, and what to run instead. The closest spelling would mislead: for `import` it
/// is `export`.
const GUESSES: [(&[&str], &str); 5] = [
    (&["import", "load"], "did you mean 'apply'?"),
    (&["add", "create"], "'-A' adds a service, and '-a' a real server; see 'ipvsctl -h'"),
    (&["rm", "remove", "del", "delete"], "'-D' deletes a service, and '-d' a real server; see 'ipvsctl -h'"),
    (&["reload"], "'lvs-apply' tests and applies the changes in this director's files"),
    (&["flush"], "'-C' deletes all services"),
];

/// Show and edit the kernel's IPVS table: the virtual services and their real servers (backends)
#[derive(Debug, Parser)]
#[command(name = TOOL, version, max_term_width = MAX_COLUMNS, after_help = overview::footer(), defer(overview::layout))]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

/// A subcommand with its options.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Show the IPVS table, timeouts and sync daemons
    #[command(after_help = "Example: ipvsctl list --json")]
    List(list::Args),
    /// Change the table to match a file, keeping existing connections
    #[command(after_help = "Example: ipvsctl apply -n /etc/lvs/rules")]
    Apply(apply::Args),
    /// Print the changes that 'apply' would make
    #[command(after_help = "Exit status: 0 no changes, 1 changes, 2 error.\n\n\
        Example: ipvsctl diff /etc/lvs/rules")]
    Diff(apply::DiffArgs),
    /// Save the table to the rules file, which tcpcheck loads at boot
    #[command(after_help = "Example: ipvsctl save")]
    Save(save::Args),
    /// Check a file for errors and risky settings
    #[command(after_help = "Example: ipvsctl check /etc/lvs/rules")]
    Check(check::Args),
    /// Print a shell completion script
    #[command(after_help = "Example: ipvsctl completions bash")]
    Completions(CompletionsArgs),
    /// List the connections and persistent clients
    #[command(after_help = "Example: ipvsctl connections --json")]
    Connections(connections::Args),
    /// Take a real server out of service, keeping its connections
    #[command(after_help = "While tcpcheck manages the table, use 'tcpcheck drain' instead.\n\n\
        Example: ipvsctl drain 192.168.15.109:443 --remove")]
    Drain(drain::Args),
    /// Restore the weight of a drained real server
    #[command(after_help = "While tcpcheck manages the table, use 'tcpcheck resume' instead.\n\n\
        Example: ipvsctl resume 192.168.15.109:443")]
    Resume {
        /// Succeed also for servers that are in service already
        #[arg(long)]
        if_drained: bool,
        #[command(flatten)]
        servers: drain::ServersArgs,
    },
    /// Convert the table or a file to keepalived.conf, rule lines or JSON
    #[command(after_help = "Example: ipvsctl export --format keepalived")]
    Export(export::Args),
    /// Print a checksum of the hashing, to compare directors
    #[command(after_help = "Directors with equal checksums hash clients to the same real servers.\n\n\
        Example: ipvsctl hash-check --services")]
    HashCheck(hash_check::Args),
    /// Print the table's counters as Prometheus metrics
    #[command(
        after_help = "Example: ipvsctl metrics --output /var/lib/prometheus/node-exporter/ipvsctl.prom"
    )]
    Metrics(metrics::Args),
    /// Check the kernel settings and firewall rules that affect clients
    #[command(after_help = "Example: ipvsctl settings --fix --persist")]
    Settings(settings::Args),
    /// Show live connections and traffic per service and real server
    #[command(after_help = "Example: ipvsctl top --sort active")]
    Top(top::Args),
}

/// Returns the clap definition of the subcommands.
pub(crate) fn command() -> clap::Command {
    Cli::command()
}

/// Returns the part of `ipvsctl --help` that precedes the list of ipvsadm's options.
pub(crate) fn help() -> String {
    format!("{}\n", command().after_help(overview::EXAMPLES).render_long_help())
}

/// Runs a subcommand, prints any error to standard error, and returns the exit status.
pub(crate) fn main(args: impl IntoIterator<Item = OsString>) -> u8 {
    match Cli::try_parse_from(args) {
        Ok(cli) => run(&cli.command).unwrap_or_else(|e| failed(&e)),
        Err(e) if e.use_stderr() => {
            print_error(TOOL, usage_error(&e));
            e.exit_code().try_into().unwrap_or(2)
        }
        Err(help) => {
            Results::print(&help.render().to_string());
            0
        }
    }
}

/// Formats a clap error. For an unknown subcommand, suggests the closest subcommand or ipvsadm command.
fn usage_error(e: &clap::Error) -> String {
    let text = e.to_string();
    let Some(ContextValue::String(word)) = e.get(ContextKind::InvalidSubcommand) else {
        let text = text.strip_prefix("error: ").unwrap_or(&text);
        return text.trim_end().to_owned();
    };
    // The word may be an option with a typographic dash, which the parser of rule lines names.
    if word.contains(|c: char| !c.is_ascii() && !c.is_alphabetic()) {
        if let Err(error) = rule::parse([word.as_str()].into_iter(), &rule::NoNames) {
            return error.text;
        }
    }
    if let Some((_, advice)) = GUESSES.iter().find(|(guesses, _)| guesses.contains(&word.as_str())) {
        return format!("'{word}' is not a subcommand; {advice}");
    }
    let names: Vec<String> = command().get_subcommands().map(|c| c.get_name().to_owned()).collect();
    // By spelling, `undrain` is closest to `drain`, which does the opposite.
    let undoes_drain = word.starts_with('u') && nearest(word, ["undrain", "uncordon"].into_iter()).is_some();
    let by_spelling = || nearest(word, names.iter().map(String::as_str));
    let help = match if undoes_drain { Some("resume") } else { by_spelling() } {
        Some(name) => format!("did you mean '{name}'?"),
        None => match nearest(word, ipvsadm_commands()) {
            Some(option) => format!("did you mean '--{option}'?"),
            None => {
                format!("the subcommands are {}; 'ipvsctl -h' shows them and the options", names.join(", "))
            }
        },
    };
    format!("'{word}' is not a subcommand; {help}")
}

/// Returns the long names of the ipvsadm options that are commands.
fn ipvsadm_commands() -> impl Iterator<Item = &'static str> {
    rule::options().iter().filter(|o| matches!(o.opt, Opt::Command(_))).map(|o| o.long)
}

fn run(command: &Command) -> Result<u8, Failure> {
    match command {
        Command::List(args) => list::run(args),
        Command::Apply(args) => apply::run(args),
        Command::Diff(args) => apply::run_diff(args),
        Command::Save(args) => save::run(args),
        Command::Check(args) => check::run(args),
        Command::Completions(args) => completions::run(args),
        Command::Connections(args) => connections::run(args),
        Command::Drain(args) => drain::run(args),
        Command::Resume { servers, if_drained } => drain::resume(servers, *if_drained),
        Command::Export(args) => export::run(args),
        Command::HashCheck(args) => hash_check::run(args),
        Command::Metrics(args) => metrics::run(args),
        Command::Settings(args) => settings::run(args),
        Command::Top(args) => top::run(args),
    }
}

fn failed(failure: &Failure) -> u8 {
    print_error(TOOL, failure);
    failure.status()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn error_for(line: &str) -> String {
        usage_error(&Cli::try_parse_from(line.split(' ')).unwrap_err())
    }

    #[test]
    fn unknown_subcommand_gets_suggestion() {
        assert_eq!(error_for("ipvsctl appply x"), "'appply' is not a subcommand; did you mean 'apply'?");
        assert_eq!(error_for("ipvsctl undrain x"), "'undrain' is not a subcommand; did you mean 'resume'?");
        assert_eq!(
            error_for("ipvsctl start-daemon master"),
            "'start-daemon' is not a subcommand; did you mean '--start-daemon'?"
        );
        let nothing = error_for("ipvsctl qqqq");
        assert!(
            nothing.contains("the subcommands are list, apply,") && nothing.contains("'ipvsctl -h'"),
            "{nothing}"
        );
    }

    #[test]
    fn guessed_subcommands_lead_to_the_command_with_that_effect() {
        for (typed, advice) in [("import f", "'apply'"), ("add", "'-a'"), ("rm", "'-d'"), ("flush", "'-C'")] {
            let error = error_for(&format!("ipvsctl {typed}"));
            assert!(error.contains(advice), "{error}");
        }
    }

    #[test]
    fn typographic_dash_is_not_taken_for_a_subcommand() {
        let error = error_for("ipvsctl \u{2013}A \u{2013}f 1");
        assert!(error.contains("a typographic dash (U+2013)"), "{error}");
    }

    #[test]
    fn every_subcommand_has_a_valid_example() {
        assert_eq!(lvs_core::runtime::cli::bad_examples::<Cli>(), Vec::<String>::new());
    }

    #[test]
    fn manual_lists_every_subcommand_and_option() {
        let page = include_str!("../../../../man/ipvsctl.8");
        assert_eq!(lvs_core::runtime::cli::missing_in_manual::<Cli>(page), Vec::<String>::new());
    }

    #[test]
    fn file_subcommands_accept_config_id() {
        for sub in command().get_subcommands().filter(|c| c.get_positionals().any(|p| p.get_id() == "file")) {
            assert!(sub.get_arguments().any(|a| a.get_short() == Some('i')), "{}", sub.get_name());
        }
    }

    #[test]
    fn errors_start_with_the_problem() {
        let text = error_for("ipvsctl list --jsn");
        assert!(text.starts_with("unexpected argument '--jsn'"), "{text}");
    }
}

//! The command line and the exit status.

use std::ffi::OsString;
use std::io;
use std::process::ExitCode;

use clap::error::ContextKind;
use clap::{CommandFactory, Parser, Subcommand};
use lvs_core::runtime::cli::{CompletionsArgs, parse};
use lvs_core::sys::output::print_error;
use lvs_protocol::help::MAX_COLUMNS;

use crate::candidates::Sources;
use crate::mode::Mode;
use crate::run::{self, Format, TOOL};

const EXAMPLES: &str = "\
The files are /etc/lvs/rules and /etc/default/lvs-tools. A refused change leaves them as they were.
Exit status: 0 applied or unchanged, 1 refused or not healthy, 2 invalid command or file.

Examples, for each director, beginning with the backup:
  lvs-apply --edit                  # edit, test and apply the rules
  lvs-apply --rules new-rules       # the same from a script
  lvs-apply                         # after you edit a keepalived.conf in place

To set up a cluster or add a VIP, run this on each real server:
  rs-prep up 192.168.15.112
Then run 'lvs-apply --edit both' on each director. Add the service to the rules:
  -A -t 192.168.15.112:443 -s rr
  -a -t 192.168.15.112:443 -r 192.168.15.109 -g
  -a -t 192.168.15.112:443 -r 192.168.15.110 -g
and these options:
  to VRRPD_OPTIONS:     --vip 192.168.15.112
  to TCPCHECK_OPTIONS:  --check https://192.168.15.112/healthz
On a new director, lvs-apply then prints the commands that start and enable the daemons.";

/// Test a change of this director's configuration, and apply it if the tests pass.
#[derive(Debug, Parser)]
#[command(name = TOOL, version, max_term_width = MAX_COLUMNS, args_conflicts_with_subcommands = true)]
#[command(after_help = EXAMPLES)]
struct Cli {
    #[command(flatten)]
    sources: Sources,
    #[command(flatten)]
    mode: Mode,
    /// Print one JSON object
    #[arg(long)]
    json: bool,
    /// Has no effect, because every run is strict
    #[arg(long, hide_short_help = true)]
    strict: bool,
    #[command(subcommand)]
    command: Option<Command>,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Print the shell completion script
    #[command(after_help = "Example: lvs-apply completions bash")]
    Completions(CompletionsArgs),
}

/// Runs the command and returns its exit status.
pub fn main(args: impl IntoIterator<Item = OsString>) -> ExitCode {
    let args: Vec<OsString> = args.into_iter().collect();
    if names_file(&args) {
        print_error(TOOL, "a file needs an option; use --rules FILE or --options FILE");
        return ExitCode::from(2);
    }

    ExitCode::from(match parse::<Cli>(TOOL, args) {
        Ok(cli) => run(&cli).unwrap_or_else(|error| {
            print_error(TOOL, error);
            1
        }),
        Err(status) => status,
    })
}

/// Returns true if the command line is invalid and contains a path, which the parser takes for a subcommand.
fn names_file(args: &[OsString]) -> bool {
    let Err(error) = Cli::try_parse_from(args) else { return false };
    let unexpected = [ContextKind::InvalidSubcommand, ContextKind::InvalidArg].map(|kind| error.get(kind));
    unexpected.iter().flatten().any(|word| word.to_string().contains('/'))
}

fn run(cli: &Cli) -> io::Result<u8> {
    if let Some(Command::Completions(args)) = &cli.command {
        return args.run(Cli::command()).map(|()| 0);
    }

    let format = if cli.json { Format::Json } else { Format::Text };
    let report = if cli.sources.is_empty() {
        run::on_installed_files(cli.mode, format)
    } else {
        run::on_candidates(&cli.sources, cli.mode, format)
    };
    Ok(report.status.exit_status())
}

#[cfg(test)]
mod tests {
    use lvs_core::runtime::cli::{bad_examples, missing_in_manual};

    use super::*;

    #[test]
    fn file_argument_is_recognized() {
        for (line, expected) in [
            ("lvs-apply /etc/lvs/rules", true),
            ("lvs-apply --strict ./rules", true),
            ("lvs-apply --rules ./rules --strikt", false),
            ("lvs-apply --help /etc/lvs/rules", false),
            ("/usr/sbin/lvs-apply --strikt", false),
        ] {
            let args: Vec<_> = line.split(' ').map(OsString::from).collect();
            assert_eq!(names_file(&args), expected, "{line}");
        }
    }

    #[test]
    fn examples_parse_and_the_manual_names_every_option() {
        assert_eq!(bad_examples::<Cli>(), [""; 0]);
        assert_eq!(missing_in_manual::<Cli>(include_str!("../../../man/lvs-apply.8")), [""; 0]);
    }
}

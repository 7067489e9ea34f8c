//! The command line and the exit status.

use std::ffi::OsString;
use std::io;
use std::process::ExitCode;

use clap::{CommandFactory, Parser, Subcommand};
use lvs_core::runtime::cli::{CompletionsArgs, parse};
use lvs_core::sys::output::{Results, print_error};
use lvs_protocol::help::MAX_COLUMNS;

use crate::mode::Mode;
use crate::report::Report;
use crate::steps;

const TOOL: &str = "lvs-apply";
const EXAMPLES: &str = "\
The files are /etc/lvs/rules and /etc/default/lvs-tools, or your keepalived.conf.
Exit status: 0 applied or unchanged, 1 refused or not healthy, 2 invalid command or file.

Examples:
  lvs-apply --strict                                     # after you edit a file
  lvs-apply --strict -n && systemctl restart tcpcheck    # if an option needs a restart

To add a VIP, run this on each real server:
  rs-prep up 192.168.15.112 --scope host --persist
Then, on each director, beginning with the backup, add the service to /etc/lvs/rules:
  -A -t 192.168.15.112:443 -s rr
  -a -t 192.168.15.112:443 -r 192.168.15.109 -g
  -a -t 192.168.15.112:443 -r 192.168.15.110 -g
Add these options in /etc/default/lvs-tools, and run lvs-apply --strict:
  to VRRPD_OPTIONS:     --vip 192.168.15.112
  to TCPCHECK_OPTIONS:  --check https://192.168.15.112/healthz";

/// Test the changes in this director's configuration files, and apply them unless they would break something.
#[derive(Debug, Parser)]
#[command(name = TOOL, version, max_term_width = MAX_COLUMNS, args_conflicts_with_subcommands = true)]
#[command(after_help = EXAMPLES)]
struct Cli {
    #[command(flatten)]
    mode: Mode,
    /// Print one JSON object
    #[arg(long)]
    json: bool,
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
        print_error(TOOL, "this command takes no file; it reads those of this host, which --help lists");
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
    let has_path = args.iter().skip(1).any(|arg| arg.to_string_lossy().contains('/'));
    has_path && Cli::try_parse_from(args).is_err_and(|error| error.use_stderr())
}

fn run(cli: &Cli) -> io::Result<u8> {
    if let Some(Command::Completions(args)) = &cli.command {
        return args.run(Cli::command()).map(|()| 0);
    }
    let mut report = Report::default();
    let tested = steps::test(cli.mode, &mut report);
    // If the reload is interrupted, the admin has seen what it was about.
    if !cli.json {
        Results::print(&report.findings_text());
    }
    let result = tested.and_then(|tested| steps::finish(&tested, cli.mode, &mut report));
    report.finish(result);
    if cli.json {
        Results::print(&(serde_json::to_string_pretty(&report)? + "\n"));
    } else {
        report.errors.iter().for_each(|error| print_error(TOOL, error));
        Results::print(&report.conclusion());
    }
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

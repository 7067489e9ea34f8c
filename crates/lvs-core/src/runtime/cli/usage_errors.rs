//! Parses a command line, and reports usage errors with a hint.

use std::ffi::OsString;
use std::io::Write;

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Command, Parser};

use crate::sys::output::{stderr, usage};
use crate::sys::process::deployment::Deployment;
use crate::text::nearest;

/// Parses a command line.
///
/// # Errors
/// Returns the exit status after printing a usage error, the help or the version.
pub fn parse<C: Parser>(tool: &str, args: impl IntoIterator<Item = OsString>) -> Result<C, u8> {
    let args: Vec<OsString> = args.into_iter().collect();
    C::try_parse_from(&args).map_err(|e| {
        let first = args.get(1).map(|word| word.to_string_lossy());
        let mistyped = first.and_then(|word| mistyped(&e, &C::command(), &word));
        if e.kind() == ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand {
            // Without arguments, print the help as it is, with no error prefix.
            let _ = stderr().write_all(e.to_string().as_bytes());
        } else {
            usage(tool, &mistyped.unwrap_or_else(|| e.to_string()), e.use_stderr());
        }
        u8::try_from(e.exit_code()).unwrap_or(2)
    })
}

/// Actions that belong to systemctl, but that users may try as subcommands.
const SERVICE_ACTIONS: [&str; 5] = ["start", "stop", "restart", "enable", "disable"];

/// Returns a hint if the first argument looks like a mistyped subcommand.
fn mistyped(e: &clap::Error, command: &Command, first: &str) -> Option<String> {
    let rejected = [ContextKind::InvalidSubcommand, ContextKind::InvalidValue].map(|kind| e.get(kind));
    let rejected = rejected.into_iter().flatten().any(|word| *word == ContextValue::String(first.to_owned()));
    if rejected && SERVICE_ACTIONS.contains(&first) && command.find_subcommand("reload").is_some() {
        let name = command.get_name();
        let advice = match Deployment::detect().unit(name) {
            Some(unit) if unit == name => format!("to control the service, run: systemctl {first} {unit}"),
            Some(unit) => {
                format!("to control both VRRP and the health checks, run: systemctl {first} {unit}")
            }
            None => format!("no systemd unit runs {name} here, so use the program that starts it"),
        };
        return Some(format!("'{first}' is not a subcommand; {advice}"));
    }
    let subcommand = nearest(first, command.get_subcommands().map(Command::get_name)).filter(|_| rejected)?;
    Some(format!("'{first}' is not a subcommand; did you mean '{subcommand}'?"))
}

#[cfg(test)]
mod tests {
    use clap::{CommandFactory, Subcommand};

    use super::*;

    /// Like tcpcheck, takes either targets or a subcommand.
    #[derive(Debug, Parser)]
    #[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
    struct Cli {
        #[command(subcommand)]
        subcommand: Option<Action>,
        #[arg(required = true)]
        numbers: Vec<u8>,
    }

    #[derive(Debug, Subcommand)]
    enum Action {
        Status { number: Option<u8> },
    }

    #[test]
    fn only_first_argument_gets_subcommand_hint() {
        let hint = |line: &str| {
            let args: Vec<_> = line.split(' ').collect();
            mistyped(&Cli::try_parse_from(&args).unwrap_err(), &Cli::command(), args[1])
        };
        assert_eq!(hint("x stauts"), Some("'stauts' is not a subcommand; did you mean 'status'?".to_owned()));
        for other in ["x 1000", "x 1 stauts", "x status stauts", "x status --jsn", "x xyz"] {
            assert_eq!(hint(other), None, "{other}");
        }
    }
}

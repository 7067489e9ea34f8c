//! `vrrpd --cleanup` with invalid options.
//!
//! systemd reads the options file again for the cleanup after a crash. A typo that was made while the daemon ran must not leave
//! its VIPs on this host.

use std::ffi::OsString;
use std::process::ExitCode;

use anyhow::bail;
use clap::Parser;
use clap::error::ErrorKind;
use lvs_protocol::options_file::value_in;
use lvs_protocol::vrrpd::control_protocol;

use super::start::daemon;
use crate::commands::args::Cli;
use crate::commands::flush::flush;
use crate::commands::output::print_error;
use crate::config::{ConfigSource, DaemonConfig};

/// Makes `flush` rely on the state file alone.
#[derive(Clone)]
struct UnknownConfig;

impl ConfigSource for UnknownConfig {
    fn read(&mut self) -> anyhow::Result<DaemonConfig> {
        bail!("the valid options are incomplete, so only what the state file lists was removed")
    }
}

/// Cleans up with the options that are valid, and returns status 2. Returns `None` unless `args` is an invalid cleanup command.
pub(in crate::commands) fn despite_invalid_options(args: &[OsString]) -> Option<ExitCode> {
    if args.get(1)? != "--cleanup" || !Cli::try_parse_from(args).err()?.use_stderr() {
        return None;
    }
    print_error("cleaning up despite invalid options; 'vrrpd check' names the mistake");
    let options = valid_options(&args[1..]);
    match parse(&options) {
        Ok(cli) => daemon(cli.run),
        Err(_) => {
            flush(Some(UnknownConfig), value_in(&options, "--socket").unwrap_or(control_protocol::NAME))
        }
    };
    Some(ExitCode::from(2))
}

fn parse(options: &[String]) -> Result<Cli, clap::Error> {
    Cli::try_parse_from(["vrrpd"].into_iter().chain(options.iter().map(String::as_str)))
}

/// Drops each option that is invalid, or that conflicts with an earlier one.
fn valid_options(args: &[OsString]) -> Vec<String> {
    // systemd joins the first character of a comment to the last option.
    let words: Vec<String> =
        args.iter().map(|arg| arg.to_string_lossy().trim_end_matches('#').to_owned()).collect();
    let mut valid = Vec::new();
    for option in words.chunk_by(|_, next| !next.starts_with('-')) {
        // An option takes one value or none.
        for len in [option.len().min(2), 1] {
            let extended = [valid.as_slice(), &option[..len]].concat();
            if parse(&extended).err().is_none_or(|e| e.kind() == ErrorKind::MissingRequiredArgument) {
                valid = extended;
                break;
            }
        }
    }
    valid
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn valid_options_survive_their_neighbors() {
        let line = "--cleanup --interface e --vrid 5 --vip 10.0.0.1111 --vip 10.0.0.1 \u{2013}v3 --prio 9 --vrid 6 \
                    --socket=s --sync-connections# a comment";
        let args: Vec<_> = line.split(' ').map(OsString::from).collect();
        let expected = "--cleanup --interface e --vrid 5 --vip 10.0.0.1 --socket=s --sync-connections";
        assert_eq!(valid_options(&args).join(" "), expected);
    }
}

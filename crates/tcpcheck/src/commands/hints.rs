//! Suggests the right subcommand where the parser's own suggestion would mislead.
//!
//! Spelling alone would turn `undrain` into `drain`, which does the opposite, and an option of `watch` into a target.

use std::ffi::OsString;
use std::path::Path;

use clap::error::ErrorKind;
use clap::{Command, CommandFactory};
use lvs_core::shell;
use lvs_core::text::nearest;
use lvs_protocol::tcpcheck::Drained;

use crate::commands::cli::Cli;

const RESUME_SYNONYMS: &[&str] = &[
    "undrain",
    "nodrain",
    "uncordon",
    "unpause",
    "unquiesce",
    "activate",
    "ready",
    "restore",
    "online",
    "up",
];
const DRAIN_SYNONYMS: &[&str] = &[
    "cordon",
    "pause",
    "suspend",
    "quiesce",
    "deactivate",
    "maint",
    "maintenance",
    "remove",
    "offline",
    "down",
];
const STATUS_SYNONYMS: &[&str] = &["list", "ls", "show"];

/// Returns the usage error for a command line whose first argument is a synonym of a subcommand.
pub(crate) fn for_synonym(args: &[OsString]) -> Option<String> {
    let typed = args.get(1)?.to_str().filter(|word| word.starts_with(char::is_alphabetic))?;
    let word = typed.to_ascii_lowercase().replace(['-', '_'], "");
    let names_server =
        args[2..].iter().any(|arg| arg.to_str().is_some_and(|arg| arg.parse::<Drained>().is_ok()));
    let subcommand = match word.as_str() {
        // Without a server, these words refer to the systemd service.
        "enable" | "start" if names_server => "resume",
        "disable" | "stop" if names_server => "drain",
        word if RESUME_SYNONYMS.contains(&word) || is_misspelled_undrain(word) => "resume",
        word if DRAIN_SYNONYMS.contains(&word) => "drain",
        word if STATUS_SYNONYMS.contains(&word) => "status",
        _ => return None,
    };

    let effect = match subcommand {
        "resume" => "puts a drained server back into service",
        "drain" => "takes a server out of service",
        _ => "lists the servers and their health",
    };
    Some(format!("unknown subcommand '{typed}'; did you mean '{subcommand}'? It {effect}"))
}

/// Returns the usage error for a command line that begins with an option of the daemon, but lacks `watch`.
pub(crate) fn for_daemon_option(args: &[OsString]) -> Option<String> {
    let typed = args.get(1)?.to_str().filter(|word| word.starts_with('-'))?.split('=').next()?;
    let is_option_of = |command: &Command| {
        command.get_arguments().any(|arg| {
            arg.get_long().is_some_and(|long| typed == format!("--{long}"))
                || arg.get_short().is_some_and(|short| typed == format!("-{short}"))
        })
    };
    let cli = Cli::command();
    let has_subcommand = args[1..].iter().any(|word| cli.find_subcommand(word).is_some());
    (is_option_of(cli.find_subcommand("watch")?) && !is_option_of(&cli) && !has_subcommand).then(|| {
        format!("'{typed}' needs a subcommand; 'tcpcheck watch {typed} ...' runs the daemon, and 'tcpcheck check FILE' validates a configuration")
    })
}

/// Returns the usage error for a `roll` without `--`, whose command the parser would take for a server.
pub(crate) fn for_roll_command(args: &[OsString]) -> Option<String> {
    if args.get(1)? != "roll" || args.iter().any(|arg| arg == "--") {
        return None;
    }
    let error = Cli::command().try_get_matches_from(args).err()?;
    let reason = error.to_string();
    let reason = reason.lines().next()?;
    matches!(error.kind(), ErrorKind::ValueValidation | ErrorKind::UnknownArgument)
        .then(|| format!("{reason}\nput '--' before the command: tcpcheck roll ADDRESS... -- COMMAND\n"))
}

/// Returns the usage error for `reload --all`, which only vrrpd has.
pub(crate) fn for_reload_all(args: &[OsString]) -> Option<String> {
    (args.get(1)? == "reload" && args.iter().any(|arg| arg == "--all")).then(|| {
        "'reload' has no option --all; 'lvs-apply' tests and applies the changes in all files".to_owned()
    })
}

/// Returns the usage error for `check HOST:PORT`, unless a file has that name.
pub(crate) fn for_check_of_target(args: &[OsString]) -> Option<String> {
    let [_, subcommand, target] = args else { return None };
    let target = target.to_str()?;
    let (host, port) = target.rsplit_once(':')?;
    let is_target = !host.starts_with('-') && !host.contains('/') && port.parse::<u16>().is_ok();
    if subcommand != "check" || !is_target || Path::new(target).exists() {
        return None;
    }
    let target = shell::word(target);
    Some(format!(
        "'check' validates a file, and there is no file {target}; to test that server, run: tcpcheck {target}"
    ))
}

/// Returns true if `word` resembles `undrain`. A word with a colon, such as `undrain:80`, is a target and never
/// matches.
fn is_misspelled_undrain(word: &str) -> bool {
    word.starts_with('u') && !word.contains(':') && nearest(word, ["undrain"].into_iter()).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hint(line: &str) -> Option<String> {
        for_synonym(&format!("tcpcheck {line}").split_whitespace().map(OsString::from).collect::<Vec<_>>())
    }

    #[test]
    fn synonyms_suggest_the_subcommand_with_the_same_effect() {
        for (words, subcommand) in [
            ("undrain un-drain UNDRAIN undrai udrain uncordon enable start ready up", "resume"),
            ("disable stop pause cordon maint down", "drain"),
            ("list ls show", "status"),
        ] {
            for word in words.split(' ') {
                let hint = hint(&format!("{word} 192.0.2.21:80")).unwrap_or_default();
                assert!(hint.contains(&format!("'{word}'; did you mean '{subcommand}'?")), "{word}: {hint}");
            }
        }
        assert!(hint("undrain").unwrap().contains("'resume'"));
    }

    #[test]
    fn options_of_the_daemon_suggest_watch() {
        let hint = |line: &str| for_daemon_option(&line.split(' ').map(OsString::from).collect::<Vec<_>>());
        for line in ["tcpcheck --config FILE", "tcpcheck --config=FILE", "tcpcheck --ipvs"] {
            assert!(hint(line).is_some_and(|hint| hint.contains("tcpcheck watch --")), "{line}");
        }
        for line in ["tcpcheck --help", "tcpcheck --timeout 1s host:80", "tcpcheck --socket PATH status"] {
            assert_eq!(hint(line), None, "{line}");
        }
    }

    #[test]
    fn check_of_a_target_suggests_the_single_test() {
        let hint = |line: &str| for_check_of_target(&line.split(' ').map(OsString::from).collect::<Vec<_>>());
        assert!(hint("tcpcheck check web1:80").unwrap().ends_with("run: tcpcheck web1:80"));
        for line in ["tcpcheck check ./web1:80", "tcpcheck check web1:80 --json", "tcpcheck drain web1:80"] {
            assert_eq!(hint(line), None, "{line}");
        }
    }

    #[test]
    fn other_command_lines_are_left_to_the_parser() {
        for line in [
            "",
            "enable",
            "stop --now",
            "drain 192.0.2.21",
            "resume 192.0.2.21",
            "drian",
            "undrain:80",
            "--up",
        ] {
            assert_eq!(hint(line), None, "{line}");
        }
    }
}

//! The size and contents of the help. These tests need neither privileges nor IPVS.

use std::process::{Command, Stdio};

pub(crate) const TOOLS: [&str; 6] = ["ipvsctl", "tcpcheck", "vrrpd", "rs-prep", "lvs-doctor", "lvs-apply"];
/// The commands that start a daemon, and the variables that hold their options.
const DAEMONS: [(&str, &str); 2] = [("vrrpd", "VRRPD_OPTIONS"), ("tcpcheck watch", "TCPCHECK_OPTIONS")];
/// The subcommands that only `--help` lists.
const RARE_COMMANDS: [&str; 7] = ["snmp", "garp", "flush", "handover", "persist", "unpersist", "hash-check"];
const README: &str = include_str!("../../../../README.md");
const SCREEN_LINES: usize = 50;
const SCREEN_COLUMNS: usize = 100;
const NARROW_COLUMNS: usize = 60;

/// Runs a command as on a terminal of this width, and returns its exit status, standard output and standard error.
fn run_at(columns: usize, line: &str) -> (i32, String, String) {
    let mut words = line.split(' ');
    let mut command = Command::new(lab::bin(words.next().expect("a command")));
    command.args(words).env("COLUMNS", columns.to_string()).stdin(Stdio::null());
    let output = command.output().expect(line);
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    (output.status.code().expect(line), text(&output.stdout), text(&output.stderr))
}

fn ok_at(columns: usize, line: &str) -> String {
    let (status, stdout, stderr) = run_at(columns, line);
    assert_eq!((status, stderr.as_str()), (0, ""), "{line}");
    stdout
}

fn ok(line: &str) -> String {
    ok_at(SCREEN_COLUMNS, line)
}

/// Returns the subcommands that shell completion offers.
pub(crate) fn subcommands(tool: &str) -> Vec<String> {
    let offered = ok(&format!("{tool} completions bash -- {tool} "));
    assert!(offered.contains("completions\n"), "{tool}: {offered}");
    offered.lines().filter(|name| *name != "help").map(str::to_owned).collect()
}

#[track_caller]
fn assert_fits_a_screen(command: &str) {
    let help = ok_at(2 * SCREEN_COLUMNS, &format!("{command} -h"));
    assert!(help.lines().count() <= SCREEN_LINES, "{command} -h is too long:\n{help}");
    assert!(help.lines().all(|line| line.len() <= SCREEN_COLUMNS), "{command} -h is too wide:\n{help}");
    let (description, _) = help.split_once("Usage: ").expect(command);
    assert!(!description.trim().is_empty(), "{command} -h has no description:\n{help}");
    let (_, examples) = help.split_once("\nExample").unwrap_or_default();
    assert!(examples.contains(command), "{command} -h has no example:\n{help}");

    let narrow = ok_at(NARROW_COLUMNS, &format!("{command} -h"));
    // clap does not wrap the usage.
    for line in narrow.lines().filter(|line| !line.starts_with("Usage: ")) {
        assert!(line.len() <= NARROW_COLUMNS, "{command} -h does not wrap: {line}");
    }
}

#[test]
fn every_help_fits_a_screen_with_a_description_and_an_example() {
    for tool in TOOLS {
        assert_fits_a_screen(tool);
        let help = ok(&format!("{tool} -h"));
        let long_help = ok(&format!("{tool} --help"));
        for name in subcommands(tool) {
            let row = format!("\n  {name}  ");
            let is_everyday = !RARE_COMMANDS.contains(&name.as_str());
            assert_eq!(help.matches(&row).count(), usize::from(is_everyday), "{name} in {tool} -h:\n{help}");
            assert_eq!(long_help.matches(&row).count(), 1, "{name} in {tool} --help:\n{long_help}");
            assert_fits_a_screen(&format!("{tool} {name}"));
        }
    }
}

/// Returns true if the option has its own entry in the help. A mention in an example does not count.
fn describes(help: &str, option: &str) -> bool {
    // An entry has its long option in this column, after the short one.
    let mut entries = help.lines().filter_map(|line| line.get("  -x, ".len()..));
    entries.any(|entry| entry.split([' ', '.']).next() == Some(option))
}

#[test]
fn short_help_of_a_daemon_has_the_options_of_the_readme_and_points_to_the_long_help() {
    for (command, variable) in DAEMONS {
        let help = ok(&format!("{command} -h"));
        let (_, rest) = README.split_once(&format!("{variable}=\"")).expect(variable);
        let (options, _) = rest.split_once('"').expect("a closing quote");
        for option in options.split_whitespace().filter(|word| word.starts_with("--")) {
            assert!(describes(&help, option), "{option}:\n{help}");
        }
        assert!(help.contains(&format!("'{command} --help'")), "{help}");
    }
}

#[test]
fn long_help_of_a_daemon_has_every_option() {
    for (command, _) in DAEMONS {
        let help = ok(&format!("{command} --help"));
        let tool = command.split(' ').next().unwrap_or_default();
        let offered = ok(&format!("{tool} completions bash -- {command} --"));
        assert!(offered.contains("--metrics-listen"), "{offered}");
        for option in offered.lines() {
            assert!(describes(&help, option), "{option}:\n{help}");
        }
    }
}

#[test]
fn check_names_one_default_file() {
    for command in ["vrrpd check -h", "tcpcheck check -h"] {
        let help = ok(command);
        assert!(
            help.contains("[default: those of this host]") && !help.contains("/etc/keepalived"),
            "{help}"
        );
    }
}

#[test]
fn plumbing_is_only_in_the_long_help_and_in_completion() {
    for (command, option) in [
        ("vrrpd", "--cleanup"),
        ("vrrpd", "--default-config"),
        ("vrrpd", "--record"),
        ("vrrpd", "--socket"),
        ("vrrpd", "--config-id"),
        ("vrrpd", "--bird-socket"),
        ("tcpcheck watch", "--socket"),
        ("tcpcheck watch", "--config-id"),
        ("tcpcheck watch", "--bird-socket"),
        ("vrrpd check", "--plan"),
        ("tcpcheck check", "--plan"),
        ("rs-prep up", "--state-dir"),
        ("ipvsctl", "--start-daemon"),
        ("ipvsctl drain", "--undo"),
    ] {
        assert!(!ok(&format!("{command} -h")).contains(option), "{command} {option}");
        assert!(ok(&format!("{command} --help")).contains(option), "{command} {option}");
        let tool = command.split(' ').next().unwrap_or_default();
        let offered = ok(&format!("{tool} completions bash -- {command} --"));
        assert!(offered.contains(option), "{command} {option}: {offered}");
    }
}

#[test]
fn options_without_an_effect_are_hidden_but_accepted() {
    let root = tempfile::tempdir().expect("a directory");
    let unpersist = format!("--root {}", root.path().display());
    for (command, hidden, rest) in [
        ("rs-prep probe", "--state-dir=/run/x", "-h"),
        ("rs-prep heal", "--state-dir=/run/x --config-id=a", "-h"),
        ("rs-prep unpersist", "--state-dir=/run/x --config-id=a", &unpersist),
        ("rs-prep completions", "--state-dir=/run/x --config-id=a --quiet", "bash"),
        ("lvs-doctor completions", "--json --nagios --metrics", "bash"),
    ] {
        let help = ok(&format!("{command} --help"));
        for option in hidden.split(' ') {
            assert!(!help.contains(option.split('=').next().unwrap_or_default()), "{option}:\n{help}");
            ok(&format!("{command} {option} {rest}"));
            ok(&format!("{} {rest}", command.replace(' ', &format!(" {option} "))));
        }
    }
}

#[test]
fn vrrpd_without_arguments_prints_its_help() {
    assert_eq!(run_at(SCREEN_COLUMNS, "vrrpd"), (2, String::new(), ok("vrrpd -h")));
}

#[test]
fn vrrpd_with_only_a_vip_asks_for_the_interface_and_the_vrid() {
    let (status, _, error) = run_at(SCREEN_COLUMNS, "vrrpd --vip 192.168.15.111");
    assert_eq!(status, 2);
    assert!(
        error.contains("--interface") && error.contains("--vrid") && !error.contains("--config"),
        "{error}"
    );
}

//! The overview that `ipvsctl -h` prints.

use clap::Command;
use lvs_protocol::help::{Group, group_subcommands, section};

const USAGE: &str = "ipvsctl -A|-a|-L|... [OPTIONS]
       ipvsctl <COMMAND>";

/// The options of ipvsadm that most clusters need.
const TABLE_OPTIONS: [(&str, &str); 8] = [
    ("-Ln", "List the table"),
    ("-A, -E, -D", "Add, edit or delete a virtual service"),
    ("-a, -e, -d", "Add, edit or delete a real server of a service"),
    ("-t VIP:PORT", "The TCP service; -u selects a UDP service"),
    ("-s SCHEDULER", "With -A or -E: rr (round robin), wrr, lc, wlc (default), mh and others"),
    ("-p SECONDS", "With -A or -E: keep each client on one server (sticky sessions)"),
    ("-r ADDRESS", "The real server; -w WEIGHT sets its share of new connections"),
    ("-g, -i, -m", "With -a or -e: direct routing (default), tunnel or NAT"),
];
const OPTION_WIDTH: usize = "-s SCHEDULER".len();

const GROUPS: [Group; 4] = [
    ("Everyday commands", &["save", "list", "top", "connections"]),
    ("Files", &["check", "diff", "apply", "export"]),
    ("Maintenance without tcpcheck", &["drain", "resume"]),
    ("Setup and monitoring", &["settings", "metrics", "hash-check", "completions"]),
];
const RARE_COMMANDS: [&str; 1] = ["hash-check"];

pub(super) const EXAMPLES: &str = "\
Examples:
  ipvsctl -A -t 192.168.15.111:443 -s rr                   # add a service
  ipvsctl -a -t 192.168.15.111:443 -r 192.168.15.109 -g    # add a real server
  ipvsctl save                                             # keep both at boot";

/// Returns the end of `-h`.
pub(super) fn footer() -> String {
    format!(
        "{EXAMPLES}\n\n\
         To change a running cluster, run 'lvs-apply --edit', which tests the rules first.\n\
         'ipvsctl --help' lists all commands and options. See also 'ipvsctl COMMAND -h'."
    )
}

/// Lists the options that edit the table, and then the subcommands.
pub(super) fn layout(command: Command) -> Command {
    let options = section("Edit the table, with ipvsadm's options", &TABLE_OPTIONS, OPTION_WIDTH);
    group_subcommands(command.before_help(options), USAGE, &GROUPS, &RARE_COMMANDS)
}

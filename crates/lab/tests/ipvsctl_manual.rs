//! ipvsctl(8) documents every option and subcommand, and its examples work as printed.

use lab::Lab;
use lab::fixtures::example_cluster;
use lvs_core::rule::options;

const MANUAL: &str = include_str!("../../../man/ipvsctl.8");

/// Returns the literal blocks of the EXAMPLES section, with roff escapes resolved.
fn examples() -> Vec<String> {
    let from = MANUAL.split(".Sh EXAMPLES").nth(1).expect("EXAMPLES");
    let section = from.split("\n.Sh ").next().unwrap_or_default();
    let blocks = section.split(".Bd -literal -offset indent\n").skip(1);
    blocks.filter_map(|b| b.split("\n.Ed").next()).map(|b| b.replace("\\e", "\\")).collect()
}

#[test]
fn every_example_works() {
    let all = examples();
    assert!(all.len() >= 10, "{} examples", all.len());
    let lab = Lab::new();
    let host = lab.host("d", &["192.168.15.100/21"]);
    host.ok("mkdir -p /etc/keepalived /var/tmp");
    host.write(example_cluster::FILE, example_cluster::CONFIG);
    for example in &all {
        let output = host.run(&["bash", "-euo", "pipefail", "-c", example]);
        assert_eq!(output.status, 0, "{output}");
    }
    // The last two lines of the first example are still there at the end.
    let table = host.ok("ipvsadm -Sn");
    assert!(table.contains("-a -t 192.168.15.111:443 -r 192.168.15.110:443 -g -w 1\n"), "{table}");
    assert!(table.contains("-a -f 7 -r 192.168.15.103:0 -g -w 2\n"), "{table}");
}

#[test]
fn manual_and_help_list_all_options_and_subcommands() {
    let lab = Lab::new();
    let host = lab.bare_host("h");
    let help = host.ok("ipvsctl --help");
    for option in options() {
        let name = option.long.replace('-', "\\-");
        let known = [format!("Fl -{}", option.long), format!(", -{}", option.long), format!("-{name}")];
        assert!(known.iter().any(|k| MANUAL.contains(k.as_str())), "--{} is not in the manual", option.long);
    }
    let subcommands = host.ok(&["ipvsctl", "completions", "bash", "--", "ipvsctl", ""]);
    for subcommand in subcommands.lines().filter(|name| *name != "help") {
        assert!(MANUAL.contains(&format!(".It Cm {subcommand}\n")), "{subcommand} is not in the manual");
        assert!(help.contains(subcommand), "{subcommand} is not in --help");
    }
}

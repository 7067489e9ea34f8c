//! Every subcommand follows the same rules for closed pipes, full disks, Ctrl-C, ignored signals and narrow terminals.

use lab::fixtures::tcpcheck_director::{Director, two_servers};
use lab::{Daemon, Host, Output, SECONDS, Signal, pause, wait};

use crate::help::{TOOLS, subcommands};

const VRRP: &str =
    "vrrp_instance V {\ninterface ens192\nvirtual_router_id 51\nvirtual_ipaddress {\n10.0.0.100\n}\n}\n";

/// Commands that print something, with a bad verdict where possible. What precedes a `;` is preparation.
const WITHOUT_DAEMONS: &[&str] = &[
    "ipvsctl diff",
    "ipvsctl diff --json",
    "ipvsctl -C; ipvsctl apply",
    "ipvsctl save",
    "ipvsctl list",
    "ipvsctl list --json",
    "ipvsctl connections",
    "ipvsctl check",
    "ipvsctl drain 10.0.0.1",
    "ipvsctl drain 10.0.0.1; ipvsctl resume 10.0.0.1",
    "ipvsctl export --format rules",
    "ipvsctl hash-check",
    "ipvsctl metrics",
    "ipvsctl settings",
    "ipvsctl top --once",
    "tcpcheck --retries 0 10.0.0.2:1002",
    "tcpcheck watch --explain",
    "tcpcheck check",
    "tcpcheck explain 10.0.0.2",
    "vrrpd check",
    "lvs-doctor firewall iptables 10.0.0.101 10.0.0.102",
    "vrrpd handover true",
    "ip address add 10.0.0.100/32 dev ens192; vrrpd flush --config /etc/keepalived/keepalived.conf",
    "rs-prep check 10.0.0.200",
    "rs-prep up 10.0.0.200",
    "rs-prep persist 10.0.0.200 --format unit",
    "rs-prep persist 10.0.0.200 --format unit --write; rs-prep unpersist",
    "rs-prep up 10.0.0.200; rs-prep down 10.0.0.200",
];
const WITH_DAEMONS: &[&str] = &[
    "tcpcheck status",
    "tcpcheck status --json",
    "tcpcheck metrics",
    "tcpcheck reload",
    "tcpcheck drain --force 10.0.0.1 --wait 5s",
    "tcpcheck resume 10.0.0.1",
    "tcpcheck roll 10.0.0.2 -- false",
    "vrrpd status",
    "vrrpd is-master",
    "vrrpd metrics",
    "echo PING | vrrpd snmp",
    "vrrpd garp",
    "vrrpd reload",
    "rs-prep probe 10.0.0.100",
    "rs-prep heal 10.0.0.100 --dev ens192",
    "lvs-doctor",
    "lvs-doctor compare /run/a.json /run/b.json",
    "lvs-apply",
    "lvs-apply -n --json",
    "vrrpd resume",
    "vrrpd release --force",
];

fn director() -> Director {
    let director = Director::new(&two_servers(""));
    director.host.ok("mkdir -p /etc/keepalived");
    director.host.write("/etc/keepalived/keepalived.conf", &(two_servers("") + VRRP));
    director
}

fn start_daemons(director: &Director) -> [Daemon; 2] {
    let daemons = [director.watch(""), director.host.spawn("vrrpd --config /etc/keepalived/keepalived.conf")];
    director.host.ok("vrrpd is-master --wait 20s");
    daemons
}

/// Runs a line of bash in which descriptor 9 is a pipe without a reader.
fn bash(host: &Host, line: &str) -> Output {
    host.run(&["bash", "-c", &format!("exec </dev/null 9> >(:); wait $!; {line}")])
}

fn check_output_rules(host: &Host, line: &str) -> Option<String> {
    let [normal, closed, full] = ["", ">&9", ">/dev/full"].map(|to| bash(host, &format!("{line} {to}")));
    let ignores_pipe = closed.status == normal.status && !closed.stderr.contains("Broken pipe");
    let reports_disk = full.status != 0 && full.stderr.matches("No space left").count() == 1;
    (!ignores_pipe || !reports_disk).then(|| format!("{normal}\n{closed}\n{full}"))
}

fn check_width(host: &Host, line: &str) -> Option<String> {
    let text = host
        .run(&["script", "-qec", &format!("stty cols 80 rows 24; NO_COLOR=1 {line}"), "/dev/null"])
        .stdout;
    (text.is_empty() || text.lines().any(|row| row.chars().count() > 80)).then(|| format!("{line}:\n{text}"))
}

#[test]
fn every_subcommand_follows_the_output_rules() {
    let director = director();
    let (host, _server) = (&director.host, director.serve(1001));
    let mut violations = Vec::new();
    for tool in TOOLS {
        let (help, completions) = (format!("{tool} --help"), format!("{tool} completions bash"));
        violations.extend(check_output_rules(host, &help));
        violations.extend(check_output_rules(host, &completions));
        violations.extend(check_width(host, &help));
        let table = [WITHOUT_DAEMONS, WITH_DAEMONS, &[&completions]].concat().join("\n");
        for name in subcommands(tool) {
            let subcommand = format!("{tool} {name}");
            violations
                .extend((!table.contains(&subcommand)).then(|| format!("{subcommand} is not in the table")));
            violations.extend(check_width(host, &format!("{subcommand} --help")));
        }
    }
    violations.extend(WITHOUT_DAEMONS.iter().filter_map(|line| check_output_rules(host, line)));
    let _daemons = start_daemons(&director);
    director.expect(&[1]);
    host.sh("lvs-doctor --json >/run/a.json");
    director.backends.write("/run/peer.conf", &two_servers(""));
    let peer = director.backends.spawn("tcpcheck watch --ipvs --config /run/peer.conf");
    peer.wait_for_line("watching", 10 * SECONDS);
    host.write("/run/b.json", &director.backends.run("lvs-doctor --json").stdout);
    violations.extend(WITH_DAEMONS.iter().filter_map(|line| check_output_rules(host, line)));
    for line in ["ipvsctl top --once", "ipvsctl settings", "tcpcheck status", "vrrpd status"] {
        violations.extend(check_width(host, line));
    }
    assert!(violations.is_empty(), "{}", violations.join("\n\n"));

    assert_eq!(bash(host, "tcpcheck status --watch >&9").status, 1);
    assert_eq!(bash(host, "vrrpd status --watch >&9").status, 0);
    assert_eq!(bash(host, "tcpcheck drain --force 10.0.0.2 10.0.0.1 >&9").status, 0);
    assert!(director.table().contains("10.0.0.1:80 -g -w 0"));
}

/// Interrupts a waiting command, first from another program and then from its terminal. Under `nohup`, it must
/// survive a hangup.
fn check_interrupt_rules(host: &Host, line: &str, cleanup_message: &str) {
    let until_waiting = || {
        let test = format!("ls -l /proc/$(pgrep -fx '{line}')/fd | grep -q signalfd");
        wait(10 * SECONDS, line, || host.sh(&test).status == 0);
    };
    let command = host.spawn(line);
    until_waiting();
    command.signal(Signal::SIGINT);
    assert_eq!(command.wait_for_exit(10 * SECONDS), 1, "{line}: {}", command.log());

    let command = host.spawn(&format!("env --ignore-signal=HUP,INT {line}"));
    until_waiting();
    command.signal(Signal::SIGHUP);
    command.signal(Signal::SIGINT);
    pause(SECONDS / 2);
    assert!(command.running(), "{line}: {}", command.log());
    assert_eq!(command.stop(10 * SECONDS), 1, "{line}: {}", command.log());

    let on_terminal =
        "mkfifo /run/keys; SHELL=/bin/bash env --default-signal=INT script -qec \"$0\" /dev/null <>/run/keys";
    let shell = host.spawn(&["sh", "-c", on_terminal, &format!("{line}; echo the script continues")]);
    until_waiting();
    host.sh("printf '\\3' >/run/keys; rm /run/keys");
    assert_eq!(shell.wait_for_exit(10 * SECONDS), 130, "{line}: {}", shell.log());
    shell.wait_for_line(cleanup_message, SECONDS);
}

#[test]
fn ctrl_c_stops_the_calling_script_after_the_cleanup() {
    let director = director();
    let (host, _server) = (&director.host, director.serve(1001));
    let [tcpcheck, _vrrpd] = start_daemons(&director);
    director.expect(&[1]);
    // The unanswered request leaves a connection entry for the drains to wait for.
    let client = host.lab().host("client", &["10.0.0.50/24"]);
    wait(30 * SECONDS, "a connection entry", || {
        client.run("lab get 10.0.0.100:80");
        host.read("/proc/net/ip_vs_conn").contains("TCP ")
    });
    assert_eq!(check_output_rules(host, "ipvsctl connections --json"), None);
    check_interrupt_rules(host, "tcpcheck drain --force 10.0.0.1 --wait 1m", "stays drained");
    check_interrupt_rules(host, "tcpcheck roll 10.0.0.2 -- true", "remaining: 10.0.0.2");
    check_interrupt_rules(host, "tcpcheck resume 10.0.0.2 --wait 1m", "nothing is resumed");
    tcpcheck.stop(5 * SECONDS);
    check_interrupt_rules(host, "ipvsctl drain 10.0.0.1", "stays at weight 0");
    check_interrupt_rules(host, "vrrpd release", "the release is undone");
    host.unplug();
    wait(10 * SECONDS, "the fault", || host.run("vrrpd is-master").stdout == "FAULT\n");
    check_interrupt_rules(host, "vrrpd resume --wait 1m", "V is FAULT");
    check_interrupt_rules(host, "vrrpd is-master --wait 1m", "FAULT");
}

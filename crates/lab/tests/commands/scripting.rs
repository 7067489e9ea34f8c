//! The steps that scripts rely on: guarded drains, repeatable commands and saved tables.

use lab::fixtures::tcpcheck_director::{Director, FILE, two_servers};
use lab::{Host, Lab, SECONDS};
use serde_json::{Value, json};

const RULES: &str =
    "-A -t 10.0.0.100:80 -s rr\n-a -t 10.0.0.100:80 -r 10.0.0.1\n-a -t 10.0.0.100:80 -r 10.0.0.2\n";

#[track_caller]
fn assert_refused(host: &Host, command: &str, reason: &str) {
    let before = host.ok("ipvsadm -Sn");
    let output = host.run(command);
    assert!(output.status != 0 && output.stderr.contains(reason), "{output}");
    assert_eq!(host.ok("ipvsadm -Sn"), before, "{output}");
}

#[test]
fn saved_table_is_watched_and_reloaded() {
    let director = Director::new(RULES);
    let host = &director.host;
    let serve = |last| director.backends.serve(&format!("lab server r 10.0.0.{last}:80"));
    let _first = serve(1);
    host.ok(&format!("tcpcheck check {FILE}"));
    host.ok(&format!("ipvsctl apply {FILE}"));
    let json = host.ok("ipvsctl list --json");
    host.ok("ipvsctl -C");
    let watch = director.watch("--interval 1 --reset-after never");
    director.expect(&[1]);
    watch.stop(5 * SECONDS);
    let _second = serve(2);
    // A start with rule lines is the same as --rules, whose reload takes no other format.
    host.write(FILE, &json);
    let watch = director.watch("--interval 1");
    director.expect(&[1, 2]);
    for (text, reason) in [
        ("", "old configuration"),
        ("-A -t 10.0.0.100:80\n-a -w\n", ".conf:2"),
        (&two_servers(""), "delay_loop"),
    ] {
        host.write(FILE, text);
        assert_refused(host, "tcpcheck reload", reason);
    }
    director.reload(&watch, &host.ok("ipvsctl list --json"), "reloaded");
    director.expect(&[1, 2]);
    director.reload(&watch, &RULES.replace("-t", "-u"), "not a TCP service");
}

#[test]
fn guessed_reloads_name_lvs_apply() {
    let host = Lab::new().bare_host("director");
    for command in ["ipvsctl reload", "tcpcheck reload --all"] {
        let output = host.run(command);
        assert!(output.status == 2 && output.stderr.contains("'lvs-apply'"), "{output}");
    }
}

#[test]
fn refused_drain_changes_nothing() {
    let director = Director::new(RULES);
    let (host, _server) = (&director.host, director.serve(80));
    host.ok(&format!("ipvsctl apply {FILE}"));
    for tool in ["ipvsctl", "tcpcheck"] {
        let _watch = (tool == "tcpcheck").then(|| director.watch(""));
        assert_refused(host, &format!("{tool} drain 10.0.0.1 10.0.0.7"), "10.0.0.7");
        assert_refused(host, &format!("{tool} drain {}10.0.0.7", "10.0.0.1 ".repeat(500)), "10.0.0.7");
        let guarded = format!("{tool} drain");
        assert_refused(host, &format!("{guarded} 10.0.0.1 10.0.0.2"), "nothing is drained");
        host.ok(&format!("{guarded} 10.0.0.1"));
        host.ok(&format!("{guarded} 10.0.0.1"));
        assert_refused(host, &format!("{guarded} 10.0.0.2"), "--force");
        host.ok(&format!("{guarded} --force 10.0.0.2"));
        host.ok(&format!("{tool} resume 10.0.0.2"));
        assert_refused(host, &format!("{tool} resume 10.0.0.1 10.0.0.7"), "10.0.0.7");
        host.ok(&format!("{tool} resume 10.0.0.1"));
        host.ok("ipvsctl -e -t 10.0.0.100:80 -r 10.0.0.1 -w 0");
        assert_refused(host, &format!("{guarded} 10.0.0.2"), "nothing is drained");
        host.ok("ipvsctl -e -t 10.0.0.100:80 -r 10.0.0.1 -w 1");
    }
}

#[test]
fn only_require_quorum_keeps_the_single_server_of_a_service() {
    let director = Director::new("-A -t 10.0.0.100:80 -s rr\n-a -t 10.0.0.100:80 -r 10.0.0.1 -g\n");
    let (host, _server) = (&director.host, director.serve(80));
    host.ok(&format!("ipvsctl apply {FILE}"));
    for tool in ["ipvsctl", "tcpcheck"] {
        let _watch = (tool == "tcpcheck").then(|| director.watch(""));
        assert_refused(host, &format!("{tool} drain --require-quorum 10.0.0.1"), "nothing is drained");
        host.ok(&format!("{tool} drain 10.0.0.1"));
        host.ok(&format!("{tool} resume 10.0.0.1"));
    }
}

#[test]
fn resume_ignores_a_check_that_began_before_it() {
    let check = "MISC_CHECK {\nmisc_path /etc/check\nmisc_timeout 9\nwarmup 0\n}";
    let director = Director::new(&format!(
        "virtual_server 10.0.0.100 80 {{\nprotocol TCP\nreal_server 10.0.0.1 80 {{\n{check}\n}}\n}}\n"
    ));
    director.host.script("/etc/check", "sleep 3");
    let _watch = director.watch("");
    lab::wait(5 * SECONDS, "the check runs", || director.host.run("pgrep -x sleep").status == 0);
    director.host.ok("tcpcheck drain 10.0.0.1");
    assert_refused(&director.host, "tcpcheck resume 10.0.0.1 --wait 6s", "nothing is resumed");
    assert!(director.host.run("tcpcheck status").stdout.contains("1 of 1 passed"));
}

#[test]
fn resume_if_drained_is_repeatable() {
    let director = Director::new(&format!("{RULES}-a -t 10.0.0.100:80 -r 10.0.0.9 -w 0\n"));
    let host = &director.host;
    host.ok(&format!("ipvsctl apply {FILE}"));
    host.ok("ipvsctl drain 10.0.0.1");
    for (arguments, status) in [
        ("--if-drained 10.0.0.1 10.0.0.2", 0),
        ("--if-drained 10.0.0.1", 0),
        ("10.0.0.1", 1),
        ("--if-drained 10.0.0.9", 1),
    ] {
        assert_eq!(host.run(&format!("ipvsctl resume {arguments}")).status, status, "{arguments}");
    }
    host.ok(&format!("ipvsctl diff {FILE}"));
}

#[test]
fn apply_prints_the_commands_for_what_it_leaves_out() {
    let director = Director::new(&format!("global_defs {{\nlvs_timeouts tcp 7200\n}}\n{}", two_servers("")));
    let host = &director.host;
    assert!(host.run(&format!("ipvsctl apply {FILE}")).stderr.contains("ipvsctl --set 7200"));
    host.ok("ipvsadm --set 7200 60 30");
    host.ok("ipvsadm --start-daemon master --mcast-interface ens192 --syncid 7");
    let saved = host.ok("ipvsctl list --json");
    host.sh("ipvsadm -C; ipvsadm --set 900 120 300; ipvsadm --stop-daemon master");
    for warning in host.input("ipvsctl apply -", &saved).stderr.lines() {
        host.ok(warning.split_once("run: ").expect(warning).1);
    }
    assert_eq!(host.ok("ipvsctl list --json"), saved);
    assert_eq!(host.input("ipvsctl diff -", &saved).stderr, "");
}

#[test]
fn concurrent_applies_take_turns() {
    let director = Director::new("");
    let host = &director.host;
    for (name, marks) in [("a", 1..501), ("b", 501..1001)] {
        let rules: String = marks.map(|mark| format!("-A -f {mark}\n-a -f {mark} -r 10.0.0.1\n")).collect();
        host.write(&format!("/run/{name}"), &rules);
    }
    for (option, lines) in [("", 2000), ("--prune", 1000)] {
        let both =
            host.sh(&format!("ipvsctl apply {option} /run/a & ipvsctl apply {option} /run/b && wait $!"));
        assert_eq!(both.status, 0, "{}", both.stderr);
        assert_eq!(host.ok("ipvsadm -Sn").lines().count(), lines);
    }
    assert_eq!(host.sh("ipvsctl diff --prune /run/a || ipvsctl diff --prune /run/b").status, 0);
}

#[test]
fn diff_prints_json_or_nothing() {
    let director = Director::new(RULES);
    let diff = |option| director.host.run(&format!("ipvsctl diff {option} {FILE}"));
    let (quiet, full) = (diff("-q"), diff("--json"));
    assert_eq!((quiet.status, quiet.stdout.as_str(), full.status), (1, "", 1));
    let changes: Vec<Value> = full.stdout.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    assert!(changes.iter().map(|change| &change["rule"]).eq(diff("").stdout.lines()));
    assert_eq!(changes[0]["service"]["scheduler"], "rr");
    assert_eq!(changes[1]["action"], "add");
    assert_eq!(changes[1]["service"], json!({"protocol": "tcp", "address": "10.0.0.100", "port": 80}));
    assert_eq!(changes[1]["server"]["weight"], 1);
}

//! The demos of the README's cluster and of a keepalived.conf.

use std::process::Command;

use lab::{bin, source};

const SEED: &str = "examples/seed-keepalived.conf";
/// A newcomer should be able to read all of the output.
const MAX_LINES: usize = 85;

/// Runs the demo, and returns its output after checking that it passed and printed `parts` in this order.
fn run_demo(options: &[&str], parts: &[&str]) -> String {
    let output = Command::new(bin("demo")).args(options).output().expect("the demo starts");
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(output.status.success(), "{text}{}", String::from_utf8_lossy(&output.stderr));
    let mut rest = text.as_str();
    for part in parts {
        assert!(rest.contains(part), "'{part}' is missing:\n{text}");
        rest = rest.split_once(part).unwrap_or_default().1;
    }
    assert!(text.lines().count() <= MAX_LINES, "the output is too long:\n{text}");
    text
}

#[test]
fn plain_demo_builds_and_operates_the_readmes_cluster() {
    let parts = [
        "# rs-prep up",
        "# ipvsctl -A",
        "vrid-51: MASTER",
        ": equal",
        "# tcpcheck status",
        "# lvs-apply --edit",
        "-r 192.168.15.108 -g",
        "# lvs-apply --edit options",
        "would lose its VIP",
        "Applied",
        "# tcpcheck roll",
        "# lvs-doctor",
        "192.168.15.108:443",
        "real server crash:",
        "real server host down:",
        "master fails:",
        "master is stopped:",
        "10 of 10",
        "requests lost",
    ];
    let text = run_demo(&[], &parts);
    assert!(text.ends_with(&format!("./scripts/demo --config {SEED}\n")), "{text}");
}

#[test]
fn demo_runs_the_cluster_of_a_keepalived_conf() {
    let parts =
        ["# vrrpd --config", ":7885", "persistent clients fail", "master fails:", "master is stopped:"];
    run_demo(&["--config", &source(SEED)], &parts);
}

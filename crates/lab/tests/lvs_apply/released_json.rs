//! `--json` keeps the keys, types, statuses and codes of each release. Keys and entries may be added, and prose may change.
//!
//! tests/released/RELEASE holds the reports. Record them like the files of `upgrade/main.rs`, with `LVS_LAB_RELEASED`.

use std::{env, fs};

use lab::Host;
use lab::fixtures::readme_setup::RULES_FILE;
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::files::{BOTH_CANDIDATES, CANDIDATES, Files, NEW_VIP, Setup, VIP, edit};

/// The reports of this release have every key of the others.
const RELEASE: &str = "v0_9_0";
/// The keys whose strings are meant for programs.
const STABLE_STRINGS: [&str; 4] = ["status", "kind", "code", "result"];

/// Returns true if a program that understands the `released` value of `key` finds the same in `current`.
fn is_compatible(key: &str, released: &Value, current: &Value) -> bool {
    match (released, current) {
        (Value::Object(old), Value::Object(new)) => {
            old.iter().all(|(key, value)| new.contains_key(key) && is_compatible(key, value, &new[key]))
        }
        (Value::Array(old), Value::Array(new)) => {
            old.iter().all(|entry| new.iter().any(|candidate| is_compatible(key, entry, candidate)))
        }
        (_, Value::String(_) | Value::Null) if key == "help" => true,
        (Value::String(_), Value::String(_)) if !STABLE_STRINGS.contains(&key) => true,
        _ => released == current,
    }
}

/// Runs lvs-apply, and compares its exit status and report with the release's run `name`.
#[track_caller]
fn compare(host: &Host, options: &str, name: &str) {
    let run = |program: &str| {
        let output = host.run(&format!("{program} --json {options}"));
        let report: Value = serde_json::from_str(&output.stdout).expect("a JSON report");
        json!({"exit_status": output.status, "report": report})
    };
    let file = format!("lvs-apply-{name}.json");
    if let Ok(dir) = env::var("LVS_LAB_RELEASED") {
        let text = format!("{:#}\n", run(&format!("{dir}/lvs-apply")));
        fs::write(format!("{dir}/{file}"), text).expect("a writable directory");
        return;
    }
    let text = fs::read_to_string(format!("tests/released/{RELEASE}/{file}")).expect("a recorded file");
    let released: Value = serde_json::from_str(&text).expect("recorded JSON");
    let current = run("lvs-apply");
    assert!(is_compatible("", &released, &current), "{file} has {released:#}\nbut the run gave {current:#}");
}

#[test]
fn reports_are_compatible() {
    let mut cluster = Cluster::boot(Files::new(Setup::Recommended));
    let host = &cluster.master.host.clone();
    compare(host, "", "refused-stopped");

    cluster.start();
    compare(host, "", "unchanged");

    edit(host, RULES_FILE, "-w 1", "-w one");
    compare(host, "", "invalid");

    cluster.files.with_health_page("/helthz").write(host);
    compare(host, "--strict --yes", "refused-checks");
    cluster.files.with_vips(&[1]).write(host);
    compare(host, "--strict --yes", "refused-vip");
    cluster.files.with_new_site().write(host);
    compare(host, "", "refused-servers");

    cluster.prepare_servers(NEW_VIP);
    compare(host, "-n", "passed");

    cluster.add_server(3, &[VIP]);
    cluster.files.with_servers(&[1, 3]).write(host);
    compare(host, "", "applied");
}

#[test]
fn strict_reports_are_compatible() {
    let cluster = Cluster::running(Setup::Recommended);
    let host = &cluster.master.host;
    compare(host, "--strict", "strict-unchanged");

    cluster.prepare_servers(NEW_VIP);
    cluster.files.with_new_site().write(host);
    compare(host, "--strict", "strict-applied");

    cluster.files.write(host);
    compare(host, "--strict", "strict-unconfirmed");
    compare(host, "--strict --yes", "strict-confirmed");

    cluster.servers[0].host.ok("sysctl net.ipv4.conf.all.arp_ignore=0 net.ipv4.conf.ens192.arp_ignore=0");
    compare(host, "--strict", "strict-unhealthy");
}

#[test]
fn reports_of_candidates_are_compatible() {
    let cluster = Cluster::running(Setup::Recommended);
    let host = &cluster.master.host;
    cluster.files.with_health_page("/helthz").write_to(host, CANDIDATES);
    compare(host, BOTH_CANDIDATES, "candidates-refused");

    cluster.files.with_health_page("/ready").write_to(host, CANDIDATES);
    compare(host, BOTH_CANDIDATES, "candidates-applied");
}

#[test]
fn report_of_a_dry_run_is_compatible() {
    let cluster = Cluster::running(Setup::Recommended);
    let host = &cluster.master.host;
    cluster.files.with_health_page("/ready").write_to(host, CANDIDATES);
    compare(host, &format!("-n {BOTH_CANDIDATES}"), "candidates-passed");
}

#[test]
fn comparison_allows_only_additions_and_other_prose() {
    let released = json!([{"code": "checks", "message": "old"}]);
    for (current, expected) in [
        (json!([{"code": "new"}, {"code": "checks", "message": "new", "more": 1}]), true),
        (json!([{"code": "renamed", "message": "old"}]), false),
        (json!([{"code": "checks", "message": ["old"]}]), false),
        (json!([{"code": "checks"}]), false),
        (json!([]), false),
    ] {
        assert_eq!(is_compatible("tests", &released, &current), expected, "{current}");
    }
}

//! In the recommended setup, each fix that changes a director's files or table ends its finding, and edits no file in place.
//!
//! `twins` runs the fixes for lost rules, for invalid and unapplied options, and for a harmful edit in place.
#![allow(clippy::expect_used)]

use lab::fixtures::doctor_cluster::{DoctorCluster, wait_for_report};
use lab::{SECONDS, wait};
use serde_json::Value;

use crate::twins::{twins, twins_with};

const RULES: &str = "/etc/lvs/rules";
const RESTORE_RULES: &str = "cp /run/rules";
const RESTORE_OPTIONS: &str = "cp /run/options";
const KEEP_UNSAVED: &str = "sed -i s/^#unsaved:.-/-/";

fn finding<'a>(report: &'a Value, code: &str) -> Option<&'a Value> {
    let all =
        ["problems", "notes"].into_iter().flat_map(|list| report[list].as_array().into_iter().flatten());
    all.into_iter().find(|finding| finding["code"] == code)
}

/// Waits for a finding on d1, and runs its fix there with `editor`.
#[track_caller]
fn paste_fix(cluster: &DoctorCluster, code: &str, editor: &str) -> Value {
    let report = wait_for_report(cluster.host("d1"), code, |report| finding(report, code).is_some());
    let found = finding(&report, code).expect("the finding");
    let fix = found["fix"].as_str().expect("a fix");

    assert!(!fix.contains("vi ") && !fix.contains("sed "), "{fix}");
    cluster.sh("d1", &format!("export EDITOR='{editor}'; {fix}"));
    found.clone()
}

#[track_caller]
fn fix_ends_finding(cluster: &DoctorCluster, code: &str, editor: &str) -> Value {
    let found = paste_fix(cluster, code, editor);
    wait_for_report(cluster.host("d1"), &format!("the end of {code}"), |report| {
        finding(report, code).is_none()
    });
    cluster.wait_for_service();
    found
}

#[test]
fn fixes_of_the_rules_and_the_table() {
    let cluster = twins();
    // With a backup, the VIP would move away from some of these faults.
    cluster.sh("d2", "stop vrrpd");
    let server = "-t 10.0.0.100:80 -r 10.0.0.12:80 -g";

    for (cause, code, editor) in [
        (format!("echo '--oops' >>{RULES}"), "config-changed", RESTORE_RULES),
        (format!("echo '--oops' >>{RULES}"), "config-invalid", RESTORE_RULES),
        (format!("sed -i 's/-w 1/-w 2/' {RULES}"), "config-changed", "false"),
        (format!("echo '# web' >>{RULES}; ipvsctl -e {server} -w 3"), "unsaved-changes", KEEP_UNSAVED),
        (format!("grep -q '# web' {RULES} && tcpcheck drain 10.0.0.12"), "drained", "false"),
    ] {
        cluster.sh("d1", &cause);
        fix_ends_finding(&cluster, code, editor);
    }

    cluster.sh("d1", "ipvsctl -D -t 10.0.0.100:80");
    fix_ends_finding(&cluster, "empty-table", "false");
}

#[test]
fn fixes_of_the_options() {
    let cluster = twins();

    for (edit, code) in [
        ("s|--rules|--check 10.0.0.100:8080=ping:// &|", "check-without-service"),
        ("s|--rules|--interval 2s &|", "directors-differ"),
    ] {
        cluster.sh("d1", &format!("sed -i '{edit}' /etc/default/lvs-tools; vrrpd reload --all"));
        if code == "directors-differ" {
            // A difference counts only after a minute.
            lab::pause(50 * SECONDS);
        }
        fix_ends_finding(&cluster, code, RESTORE_OPTIONS);
    }
}

#[test]
fn fixes_of_a_comparison() {
    let cluster = twins();
    let master = cluster.host("d1");
    let compare = || -> Value {
        for name in ["d1", "d2"] {
            master.write(&format!("/run/{name}.json"), &cluster.host(name).run("lvs-doctor --json").stdout);
        }
        let output = master.run("lvs-doctor compare --json /run/d1.json /run/d2.json");
        serde_json::from_str(&output.stdout).expect("a report")
    };

    for name in ["d1", "d2"] {
        cluster.host(name).script("/run/restore", r#"for copy; do cp "/run/${copy##*/}" "$copy"; done"#);
    }

    for (cause, code) in [
        (format!("sed -i 's/-w 1/-w 2/' {RULES}"), "service-differs"),
        ("sed -i 's/--rules/--interval 2s &/' /etc/default/lvs-tools".to_owned(), "checks-differ"),
    ] {
        cluster.sh("d1", &format!("{cause}; vrrpd reload --all"));
        let report = compare();
        let fix = finding(&report, code).expect(code)["fix"].as_str().expect("a fix");

        let command = fix.strip_prefix("on each director: ").expect(fix);
        cluster.sh("d1 d2", &format!("export EDITOR=/run/restore; {command}"));

        assert_eq!(finding(&compare(), code), None);
    }
}

#[test]
fn debians_ipvsadm_service_is_named_and_its_services_are_moved_first() {
    let cluster = twins();
    let syslog = "-A -u 10.0.0.100:514 -s rr\n-a -u 10.0.0.100:514 -r 10.0.0.11:514 -g -w 1\n";
    let master = cluster.host("d1");
    cluster.sh(
        "d1",
        "touch /etc/init.d/ipvsadm; mkdir -p /etc/rc2.d; ln -sf ../init.d/ipvsadm /etc/rc2.d/S01ipvsadm",
    );
    master.write("/etc/ipvsadm.rules", syslog);
    master.write("/etc/default/ipvsadm", "AUTO=\"false\"\n");
    wait_for_report(master, "no finding", |report| finding(report, "ipvsadm-service").is_none());

    master.write("/etc/default/ipvsadm", "AUTO=\"true\"\n");
    master.script("/run/append", r#"cat /etc/ipvsadm.rules >>"$1""#);
    cluster.sh("d1", "ipvsadm -R </etc/ipvsadm.rules");
    assert_eq!(paste_fix(&cluster, "ipvsadm-service", "/run/append")["severity"], "warning");
    assert!(master.read(RULES).ends_with(syslog));

    fix_ends_finding(&cluster, "ipvsadm-service", "false");
}

/// Its file is empty, but only until the next stop.
#[test]
fn rhels_ipvsadm_service_is_named_while_it_is_enabled() {
    let cluster = twins();
    let master = cluster.host("d1");
    cluster.sh("d1", "rm -f /etc/init.d/ipvsadm /etc/rc?.d/*ipvsadm; mkdir -p /etc/sysconfig; touch /etc/sysconfig/ipvsadm");
    wait_for_report(master, "no finding", |report| finding(report, "ipvsadm-service").is_none());

    let wants = "/etc/systemd/system/multi-user.target.wants";
    cluster.sh("d1", &format!("mkdir -p {wants}; ln -s /usr/lib/systemd/system/ipvsadm.service {wants}"));

    assert_eq!(fix_ends_finding(&cluster, "ipvsadm-service", "false")["severity"], "warning");
}

#[test]
fn sync_daemon_that_keeps_returning_stays_and_is_reported() {
    let cluster = twins();
    let master = cluster.host("d1");
    let is_foreign = || master.ok("ipvsctl -L --daemon").contains("syncid=7");
    let state = || master.run("vrrpd status").stdout;
    assert!(state().contains("in sync"), "{}", state());

    wait(60 * SECONDS, "the end of the replacements", || {
        if !is_foreign() {
            master.sh("ipvsctl --stop-daemon master; ipvsctl --start-daemon master --mcast-interface ens192 --syncid 7");
        }
        state().contains("another program")
    });
    lab::pause(25 * SECONDS);
    assert!(is_foreign() && !state().contains("in sync"), "{}", state());

    master.ok("ipvsctl --stop-daemon master");
    wait(30 * SECONDS, "vrrpd's sync daemon", || state().contains("in sync"));
}

#[test]
fn sync_daemon_with_another_id_is_replaced() {
    // Without the option, vrrpd leaves another program's sync daemon alone.
    let cluster = twins_with("--sync-connections");

    for (name, role) in [("d2", "backup"), ("d1", "master")] {
        let daemons = || cluster.host(name).ok("ipvsctl -L --daemon");
        let own = daemons();
        cluster.sh(name, &format!("ipvsctl --stop-daemon {role}; ipvsctl --start-daemon {role} --mcast-interface ens192 --syncid 7"));

        wait(15 * SECONDS, "vrrpd's sync daemon", || daemons() == own);
    }
    wait_for_report(cluster.host("d2"), "the promise", |report| {
        report["crash"]["connections_survive"] == true
    });
}

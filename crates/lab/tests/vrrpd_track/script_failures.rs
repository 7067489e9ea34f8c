//! A failing script appears in the log, the status and the metrics of both daemons.

use lab::fixtures::vrrp_routers::{FILE, VRRPD, file, router};
use lab::{SECONDS, wait};

const SCRIPTS: &str =
    "global_defs {\n script_user nobody\n}\nvrrp_script chk {\n script \"/etc/fail check\"\n weight 5\n}\n";
const SERVICE: &str = "virtual_server 192.168.15.111 80 {\n protocol TCP\n delay_loop 1\n real_server 192.168.15.102 80 {\n\
                       notify_down \"/etc/fail down\"\n MISC_CHECK {\n misc_path \"/etc/fail misc\"\n warmup 0\n }\n }\n}\n";

#[test]
fn failures_are_reported_with_exit_status_and_stderr() {
    let lines = "notify_master \"/etc/fail master\"\n notify /etc/missing\n track_script {\n chk\n }";
    let host = router(&format!("{SCRIPTS}{}{SERVICE}", file(100, lines)));
    host.script("/etc/fail", "echo first >&2; echo \"$1 denied\" >/dev/stderr; exit 3\nkillall keepalived");
    let shows = |command: &str, text: &str| {
        wait(20 * SECONDS, &format!("'{text}' from {command}"), || host.run(command).stdout.contains(text));
    };

    let hides_stderr_from_other_users = |daemon: &str| {
        host.ok(&format!("install -m 755 {} /run/client", lab::bin(daemon).display()));
        let status =
            host.run("setpriv --reuid 65534 --regid 65534 --clear-groups /run/client status --json").stdout;
        assert!(status.contains("exit status 3") && !status.contains("denied"), "{status}");
    };

    let vrrpd = host.spawn(VRRPD);
    let failure = "VI_1: notify_master script /etc/fail failed: exit status 3: master denied";
    let warning = "line 3 of /etc/fail stops, kills or looks for keepalived";
    for line in [warning, "vrrp_script chk fails: exit status 3 (/etc/fail: check denied)", failure] {
        vrrpd.wait_for_line(line, 20 * SECONDS);
    }
    shows(&format!("vrrpd check {FILE}"), warning);
    shows("vrrpd status", failure);
    shows("vrrpd status", "VI_1: notify script /etc/missing failed: not started");
    shows("vrrpd status", "last run: exit status 3: check denied");
    shows("vrrpd status --json", "\"master denied\"");
    shows("vrrpd metrics", "vrrpd_notify_script_failed{subject=\"VI_1\",keyword=\"notify_master\"} 1");
    hides_stderr_from_other_users("vrrpd");
    host.ok("vrrpd release --force");
    wait(20 * SECONDS, "the next transition to clear the failure", || {
        !host.ok("vrrpd metrics").contains("notify_master")
    });

    let tcpcheck = host.spawn(&format!("tcpcheck watch --ipvs --config {FILE}"));
    let failure =
        "real server 192.168.15.102:80: notify_down script /etc/fail failed: exit status 3: down denied";
    for line in [warning, "exit status 3 (/etc/fail: misc denied)", failure] {
        tcpcheck.wait_for_line(line, 20 * SECONDS);
    }
    shows("tcpcheck status", failure);
    shows("tcpcheck status --json", "\"down denied\"");
    shows("tcpcheck metrics", "tcpcheck_notify_script_failures_total 1");
    hides_stderr_from_other_users("tcpcheck");
}

//! keepalived as a systemd service, driven as by Ansible, Puppet, Salt, TrueNAS and CloudStack.

use std::fs;

use lab::fixtures::systemd::{self, BIN_DIR, installed};
use lab::fixtures::vrrp_routers::{file, holds, router};
use lab::{Host, SECONDS, bin, wait};

use super::CONF;

/// Returns Debian's unit, which stops the children together with the parent.
pub(super) fn debian() -> String {
    fs::read_to_string("/lib/systemd/system/keepalived.service")
        .expect("Debian's keepalived package is installed")
}

/// Octavia's unit: keepalived daemonizes, and systemd signals only the parent.
const OCTAVIA: &str = "[Service]\nType=forking\nKillMode=process\nPIDFile=/run/octavia.pid\n\
    ExecStart=/usr/sbin/keepalived --log-facility=1 -f /etc/keepalived/keepalived.conf -p /run/octavia.pid\n\
    ExecReload=/bin/kill -HUP $MAINPID\n[Install]\nWantedBy=multi-user.target\n";

/// Returns this project's keepalived unit with installed paths.
fn ours() -> String {
    installed(include_str!("../../../../systemd/on-demand/keepalived.service"))
}

/// Returns a configuration in CloudStack's style, with the notify FIFO that TrueNAS creates and reads.
fn cloudstack(more: &str) -> String {
    format!(
        "global_defs {{\n    router_id r-42-VM\n    vrrp_notify_fifo /var/run/vrrpd.fifo\n}}\nvrrp_script heartbeat {{\n    script \"/etc/heartbeat.sh\"\n    interval 5\n}}\n\
         vrrp_instance inside_network {{\n    state BACKUP\n    interface ens192\n    virtual_router_id 51\n    nopreempt\n    advert_int 1\n    \
         authentication {{\n        auth_type AH \n        auth_pass 1a2b3c4d\n    }}\n    virtual_ipaddress {{\n        \
         192.168.15.111/32 brd 192.168.15.255 dev ens192\n{more}    }}\n    track_script {{\n        heartbeat\n    }}\n    \
         notify_backup \"/etc/notify backup\"\n    notify_master \"/etc/notify primary\"\n}}\n"
    )
}

#[test]
fn systemd_starts_reloads_and_stops_with_each_unit() {
    let host = router("");
    systemd::prepare(&host);
    host.ok(&format!("mkdir -p {BIN_DIR} /etc/keepalived"));
    host.script("/etc/heartbeat.sh", "exit 0");
    host.script("/etc/notify", "echo $1 >>/run/calls");
    host.write("/etc/default/keepalived", "DAEMON_ARGS=\"-D\"\n");
    host.write(CONF, &file(100, ""));
    let _systemd = systemd::boot(&host, "basic.target");
    systemd::wait_until_up(&host);
    for name in ["keepalived", "vrrpd"] {
        host.ok(&format!("ln -s {} {BIN_DIR}/{name}", bin("vrrpd").display()));
    }
    let linked = |unit: &str| unit.replace("/usr/sbin/", &format!("{BIN_DIR}/"));
    for unit in [debian(), linked(&debian()), ours(), linked(OCTAVIA)] {
        host.write("/etc/systemd/system/keepalived.service", &unit);
        exercise_unit(&host, &unit);
    }
    follow_the_doctor(&host);
    restart_after_signals(&host);
    super::script_privileges::check_units(&host, BIN_DIR);
}

/// The fixes that lvs-doctor prints for a stopped and for a hung daemon must leave keepalived.service running.
fn follow_the_doctor(host: &Host) {
    let ok = |line: &str| {
        let answer = systemd::run(host, line);
        assert_eq!(answer.status, 0, "{answer}");
    };
    let fix = |code: &str| {
        let answer = systemd::run(host, &format!("{} --json", bin("lvs-doctor").display()));
        let report: serde_json::Value = serde_json::from_str(&answer.stdout).expect(&answer.stderr);
        assert_eq!(report["problems"][0]["code"], code, "{answer}");
        report["problems"][0]["fix"].as_str().expect("a problem has a fix").to_owned()
    };
    let follow = |fix: &str| {
        ok(fix);
        ok("systemctl is-active keepalived");
        wait(40 * SECONDS, &format!("the VIP after '{fix}'"), || holds(host));
    };
    host.write("/etc/systemd/system/keepalived.service", &ours());
    host.write(CONF, &file(100, ""));
    ok("systemctl daemon-reload && systemctl enable keepalived");
    follow(&fix("daemon-stopped"));
    ok("kill -STOP $(cat /run/vrrp.pid)");
    let restart = fix("daemon-unresponsive");
    ok("kill -CONT $(cat /run/vrrp.pid)");
    follow(&restart);
    let is_noted = || {
        systemd::run(host, &format!("{} --json", bin("lvs-doctor").display())).stdout.contains("not-enabled")
    };
    assert!(!is_noted());
    ok("systemctl disable keepalived");
    assert!(is_noted(), "the unit would not start at boot");
    ok("systemctl stop keepalived");
}

/// The service returns after a crash. After SIGKILL, it returns only if the site's override says so.
fn restart_after_signals(host: &Host) {
    let run = |line: &str| systemd::run(host, line).stdout;
    let main_pid = || run("systemctl show -p MainPID --value keepalived");
    let directory = "/etc/systemd/system/keepalived.service.d";
    host.ok(&format!("mkdir {directory}"));
    for (setting, signal, state) in [
        ("", "ABRT", "active"),
        ("", "KILL", "failed"),
        ("Restart=always", "KILL", "active"),
        ("Restart=on-failure", "KILL", "active"),
    ] {
        host.write(&format!("{directory}/site.conf"), &format!("[Service]\n{setting}\n"));
        run("systemctl daemon-reload && systemctl start keepalived");
        wait(40 * SECONDS, "the VIP", || holds(host));
        let before = main_pid();
        run(&format!("systemctl kill --kill-who=main -s {signal} keepalived"));
        wait(40 * SECONDS, &format!("{state} after {signal} with '{setting}'"), || {
            main_pid() != before
                && run("systemctl is-active keepalived").trim() == state
                && holds(host) == (state == "active")
        });
    }
    run(&format!("systemctl stop keepalived; rm -r {directory}; systemctl daemon-reload"));
}

fn exercise_unit(host: &Host, which: &str) {
    let run = |line: &str| systemd::run(host, line);
    let log = || run("journalctl --no-pager -n 60 -u keepalived").stdout;
    let ok = |line: &str| {
        let answer = run(line);
        assert_eq!(answer.status, 0, "{which}{answer}{}", log());
    };
    let wait =
        |what: &str, condition: &dyn Fn() -> bool| wait(40 * SECONDS, &format!("{what}: {which}"), condition);
    let has_second_vip = || host.ok("ip -o -4 address show dev ens192").contains("192.168.15.112/32");
    host.write(CONF, &cloudstack(""));
    ok("mkfifo /run/vrrpd.fifo && systemd-run --unit=reader sh -c 'exec cat /run/vrrpd.fifo >/run/lines'");
    // The Ansible role runs these commands.
    ok("systemctl daemon-reload && systemctl enable --now keepalived");
    wait("the VIP", &|| holds(host));
    ok("systemctl is-active keepalived && systemctl is-enabled keepalived");
    let line = "INSTANCE \"inside_network\" MASTER 100";
    wait("the notify script and the FIFO to report MASTER", &|| {
        run(&format!("grep primary /run/calls && grep '{line}' /run/lines")).status == 0
    });
    host.write(CONF, &cloudstack("        192.168.15.112/32 brd 192.168.15.255 dev ens192\n"));
    ok("systemctl reload keepalived");
    wait("the new VIP", &has_second_vip);
    if which == ours() {
        host.write(CONF, &cloudstack("").replace("51", "999"));
        assert_ne!(run("systemctl reload keepalived").status, 0, "{}", log());
        // No tcpcheck runs, and the advice for that must not stop VRRP.
        host.write(CONF, &cloudstack(""));
        let error = run(&format!("{} status", bin("tcpcheck").display())).stderr;
        ok(&error[error.rfind("systemctl").expect(&error)..]);
        assert!(holds(host) && !has_second_vip(), "{error}{}", log());
    }
    // CloudStack runs this check on a router whose heartbeat has stopped.
    ok("tr '\\0' ' ' </proc/$(pgrep -o -x keepalived)/cmdline | grep -q '/keepalived --'");
    ok("systemctl stop keepalived");
    assert!(!holds(host) && !has_second_vip(), "{which}{}", log());
    assert_eq!(run("systemctl is-active keepalived").stdout, "inactive\n", "{which}{}", log());
    assert_eq!(run("pgrep -x 'vrrpd|keepalived'; pkill -9 keepalived").status, 1, "{which}");
    assert!(!log().contains("not waiting for a successor"), "{}", log());
    ok("systemctl disable keepalived; systemctl stop reader; rm /run/calls /run/lines /run/vrrpd.fifo");
}

//! keepalived's options, as the programs that start or query it use them.

use std::thread;

use lab::fixtures::vrrp_routers::{file, holds};
use lab::{Host, SECONDS, Signal, wait};

use crate::{BINARIES, CONF, PID, VRRP_PID, host, pid, read_proc};

/// Command lines with their parent and child PID files, as used by Neutron, Octavia, kolla, kolla-ansible, cephadm,
/// OpenShift and its ipfailover, keepalived-operator, kube-keepalived-vip, osixia, Metal3, VyOS, OpenWrt, Debian and
/// Red Hat. Lines with `&` run in the foreground under a supervisor. The others daemonize.
const COMMAND_LINES: [(&str, &str, &str); 15] = [
    (
        "env PROCESS_TAG=keepalived-u1 K -P -f /etc/keepalived/keepalived.conf -p /run/u1.pid.keepalived -r /run/u1.pid.keepalived-vrrp -D",
        "/run/u1.pid.keepalived",
        "/run/u1.pid.keepalived-vrrp",
    ),
    (
        "K --log-facility=1 -f /etc/keepalived/keepalived.conf -p /run/octavia.pid",
        "/run/octavia.pid",
        VRRP_PID,
    ),
    ("K -nld -p /run/keepalived.pid &", PID, VRRP_PID),
    (
        "K -n -l -D -P -f /etc/keepalived/keepalived.conf -p /run/n.pid -r /run/n-vrrp.pid &",
        "/run/n.pid",
        "/run/n-vrrp.pid",
    ),
    ("K -n -l -f /etc/keepalived/keepalived.conf &", PID, VRRP_PID),
    ("K -f /etc/keepalived/keepalived.conf --dont-fork --vrrp --log-detail --log-console &", PID, VRRP_PID),
    ("K -n --log-console &", PID, VRRP_PID),
    (
        "K --log-console --log-detail --dont-fork --config-id=pod --use-file=/etc/keepalived/keepalived.conf --pid=/run/pod.pid &",
        "/run/pod.pid",
        VRRP_PID,
    ),
    ("K --dont-fork --log-console --log-detail --release-vips &", PID, VRRP_PID),
    ("K -f /etc/keepalived/keepalived.conf --dont-fork --log-console &", PID, VRRP_PID),
    ("K -n -l -p /run/metal.pid -r /run/metal-vrrp.pid &", "/run/metal.pid", "/run/metal-vrrp.pid"),
    (
        "K --use-file /etc/keepalived/keepalived.conf --pid /run/keepalived/keepalived.pid --dont-fork --snmp &",
        "/run/keepalived/keepalived.pid",
        VRRP_PID,
    ),
    ("K -n -f /etc/keepalived/keepalived.conf &", PID, VRRP_PID),
    ("K --dont-fork &", PID, VRRP_PID),
    ("K -D", PID, VRRP_PID),
];

#[test]
fn known_command_lines_start_and_stop_cleanly() {
    for keepalived in BINARIES {
        thread::scope(|scope| {
            for lines in COMMAND_LINES.chunks(4) {
                scope.spawn(move || {
                    let host = host();
                    lines.iter().for_each(|line| start_and_stop(&host, keepalived, *line));
                });
            }
        });
    }
}

fn start_and_stop(host: &Host, keepalived: &str, (line, parent, child): (&str, &str, &str)) {
    let line = line.replace("K ", &format!("{keepalived} "));
    // `sh` reads the output until EOF, like a supervisor, so a daemonized process must close its streams.
    let line = line.replace(" &", " >/run/log 2>&1 &");
    let started = host.sh(&line);
    assert_eq!((started.status, started.stdout.as_str()), (0, ""), "{started}");
    wait(20 * SECONDS, &line, || holds(host) && pid(host, parent).is_some() && pid(host, child).is_some());
    let [main, vrrp] = [parent, child].map(|path| pid(host, path).unwrap_or_default());
    assert_eq!(read_proc(host, main, "comm"), "keepalived\n", "{line}");
    assert!(read_proc(host, main, "cmdline").starts_with(keepalived), "{line}");
    assert!(!line.contains(CONF) || read_proc(host, vrrp, "cmdline").contains(CONF), "{line}");
    host.ok(&format!("kill {main}"));
    let gone = || {
        !holds(host)
            && [parent, child].iter().all(|file| host.try_read(file).is_none())
            && read_proc(host, vrrp, "comm").is_empty()
            && read_proc(host, main, "comm").is_empty()
    };
    wait(20 * SECONDS, &format!("a clean exit of {line}"), gone);
}

#[test]
fn version_signum_and_config_test_match_keepalived() {
    let host = host();
    let good = file(100, "");
    let tracked =
        "vrrp_script c {\n script /opt/later\n}\n".to_owned() + &file(100, "track_script {\n c\n }");
    let service = |kind: &str| {
        format!(
            "virtual_server 10.0.0.1 80 {{\n lb_algo rr\n lb_kind {kind}\n protocol TCP\n \
             real_server 10.0.0.2 80 {{\n MISC_CHECK {{\n misc_path /opt/later\n }}\n }}\n}}\n"
        )
    };
    let files = [
        (good.clone(), true),
        ("include /opt/later/*.conf\n".to_owned(), true),
        (file(100, "notify_master /opt/later"), true),
        (format!("global_defs {{\n dynamic_interfaces\n}}\n{}", good.replace("ens192", "eth9")), true),
        (format!("net_namespace later\n{}", good.replace("ens192", "eth9")), true),
        (tracked, false),
        (service("DR"), true),
        (service("TUN type geu port 6080"), false),
        (good.replace("priority", "priorty"), false),
        (good.replace("ens192", "eth9"), false),
        (
            good.replace("version 3\n", "").replace("0.1", "1").replace(
                "virtual_ipaddress",
                "authentication {\n auth_type PASS\n auth_pass longer-than-8\n }\n virtual_ipaddress",
            ),
            false,
        ),
        (good.replace("virtual_router_id 51", ""), false),
        (good.replace("51", "999"), false),
        (good.clone() + &good.replace("VI_1", "VI_2"), false),
        (
            good.replace(
                "priority 100\n",
                "priority 100\n authentication {\n auth_type AH\n auth_pass secret\n }\n",
            )
            .replace("version 3\n", "")
            .replace("0.1", "1"),
            true,
        ),
        (format!("global_defs {{\n enable_snmp_vrrp\n enable_dbus\n }}\n{good}"), true),
    ];
    for keepalived in BINARIES {
        let lines = [
            "-t -f /run/tested.conf",
            "--config-test -f /run/tested.conf",
            "-l -t --use-file=/run/tested.conf",
        ];
        for ((text, is_good), line) in files.iter().zip(lines.iter().cycle()) {
            host.write("/run/tested.conf", text);
            let output = host.run(&format!("{keepalived} {line}"));
            assert_eq!((output.status == 0, output.stdout.as_str()), (*is_good, ""), "{output}\n{text}");
            assert!(*is_good || !output.stderr.is_empty(), "{output}");
        }
        assert_eq!(host.run(&format!("{keepalived} -n -l -f /none")).status, 6);
        // Neutron, the Ansible role, the Puppet module and an exporter parse these parts of the version.
        let version = host.run(&format!("{keepalived} --version"));
        let first = version.stderr.lines().next().unwrap_or_default();
        assert_eq!((version.status, version.stdout.as_str()), (0, ""));
        assert_eq!(first.split_whitespace().nth(1), Some("v2.2.7"), "{first}");
        assert_eq!(first.rsplit_once(' ').map(|(begin, _)| begin), Some("Keepalived v2.2.7"), "{first}");
        assert!(version.stderr.contains("--enable-json"), "{version}");
    }
    let signum = |word: &str| {
        BINARIES
            .map(|keepalived| host.run(&format!("{keepalived} --signum={word}")))
            .map(|a| (a.status, a.stdout))
    };
    for word in ["STOP", "RELOAD", "DATA", "STATS", "STATS_CLEAR", "JSON", "NONSENSE"] {
        let [theirs, ours] = signum(word);
        assert_eq!(theirs, ours, "{word}");
    }
}

#[test]
fn an_unclosed_block_and_static_addresses_alone_are_served() {
    let host = host();
    let text =
        |last: u8| format!("static_ipaddress {{\n 10.9.0.{last}/32 dev ens192\n 10.9.0.9/32 dev ens192\n");
    let has = |last: u8| host.ok("ip -o address").contains(&format!("10.9.0.{last}/32"));
    for keepalived in BINARIES {
        host.write(CONF, &text(1));
        let parent = host.spawn(&format!("{keepalived} -n -l -P"));
        wait(20 * SECONDS, keepalived, || has(1));
        host.write(CONF, &text(2));
        parent.signal(Signal::SIGHUP);
        wait(20 * SECONDS, &format!("{keepalived} to reload"), || has(2) && !has(1));
        assert_eq!(parent.stop(20 * SECONDS), 0, "{}", parent.log());
    }
}

#[test]
fn options_are_read_as_by_getopt() {
    let host = host();
    host.write("/tmp/bad.conf", &file(100, "no_such_keyword 1"));
    for keepalived in BINARIES {
        for (options, log) in [
            ("-t -Dlf", "stderr"),
            ("-Dt/tmp/out.txt -f", "out.txt"),
            ("-tcheck.txt -f", "check.txt"),
            ("-tresult -i -x -f", "result"),
            ("--config-t --log-det --use", "stderr"),
        ] {
            let test =
                |conf| host.sh(&format!("cd /tmp; rm -f {log}; {keepalived} {options} {conf} 2>stderr"));
            assert_eq!([CONF, "bad.conf"].map(|conf| test(conf).status), [0, 5], "{keepalived} {options}");
            host.ok(&format!("grep no_such_keyword /tmp/{log}"));
        }
    }
}

#[test]
fn tolerate_braces_does_not_select_the_keepalived_mode() {
    let host = host();
    host.script("/run/bin/first", "touch /run/started");
    let global = "global_defs {\n startup_script /run/bin/first root\n}\n";
    let unclosed = "virtual_server 10.0.0.100 80 {\n sh-port\n lb_algo sh\n protocol TCP\n real_server 10.0.0.1 80 {\n}\n";
    host.write(CONF, &format!("{global}{}{unclosed}", file(100, "")));
    let _daemons = ["vrrpd", "tcpcheck watch --ipvs"]
        .map(|daemon| host.spawn(&format!("{daemon} -f {CONF} --tolerate-braces")));
    wait(20 * SECONDS, "the startup script", || host.try_read("/run/started").is_some());
    wait(20 * SECONDS, "the scheduler flag", || host.ok("ipvsadm -Sn").contains("sh-port"));
}

//! The pid files belong to the running daemon, whatever was started, killed or deleted just before.

use lab::fixtures::vrrp_routers::{file, holds};
use lab::{Daemon, Host, SECONDS, Signal, pause, wait};

use crate::{BINARIES, CONF, PID, VRRP_PID, host, pid, read_proc};

const OURS: &str = BINARIES[1];

fn start(host: &Host, command: &str) -> Daemon {
    let daemon = host.spawn(&format!("{command} -n -l"));
    daemon.wait_for_line("Entering MASTER STATE", 30 * SECONDS);
    daemon
}

fn pids(host: &Host) -> [u32; 2] {
    [PID, VRRP_PID].map(|path| pid(host, path).expect(path))
}

#[test]
fn a_second_start_changes_nothing() {
    for keepalived in BINARIES {
        let host = host();
        host.write("/run/new.conf", &file(120, ""));
        let _first = start(&host, keepalived);
        let before = pids(&host);
        for line in [
            format!("{keepalived} -n -l -f /run/new.conf"),
            format!("{keepalived} -n -l -f /run/new.conf -p /run/other.pid"),
            format!("{OURS} -f /run/new.conf"),
        ] {
            let again = host.run(&line);
            assert!(again.status == 0 && again.stderr.contains("already running"), "{again}");
            assert_eq!(pids(&host), before, "{line}");
        }
        assert!(holds(&host));
    }
}

#[test]
fn one_of_simultaneous_starts_wins_and_keeps_deleted_files() {
    let host = host();
    host.write(PID, "1\n");
    let starts = host.sh(&format!("for n in 1 2 3 4; do {OURS} & done; wait"));
    assert_eq!(starts.stderr.matches("already running").count(), 3, "{starts}");
    wait(20 * SECONDS, "the VIP", || holds(&host));
    let before = pids(&host);
    let again = host.sh(&format!("rm /run/*.pid; {OURS}"));
    assert!(again.stderr.contains("already running"), "{again}");
    assert_eq!(pids(&host), before);
}

#[test]
fn a_stopping_daemon_leaves_the_files_of_the_next_one() {
    let host = host();
    host.script("/run/bin/last", "touch /run/stopping; while [ -e /run/stopping ]; do sleep 1; done");
    let global = "global_defs {\n shutdown_script /run/bin/last root\n shutdown_script_timeout 100\n}\n";
    host.write(CONF, &(global.to_owned() + &file(100, "")));
    let first = start(&host, OURS);
    first.signal(Signal::SIGTERM);
    wait(20 * SECONDS, "the shutdown script", || host.try_read("/run/stopping").is_some());
    host.ok(&format!("rm {PID}"));
    let _next = start(&host, OURS);
    let before = pids(&host);
    // While it is paused, it cannot restore a file.
    host.ok(&format!("kill -STOP {}", before[0]));
    host.ok("rm /run/stopping");
    assert_eq!(first.wait_for_exit(20 * SECONDS), 0);
    assert_eq!(pids(&host), before);
}

#[test]
fn a_start_with_another_file_replaces_the_child_of_a_killed_parent() {
    let host = host();
    host.write("/run/new.conf", &file(120, ""));
    let first = start(&host, OURS);
    host.ok(&format!("kill -STOP {}", pids(&host)[1]));
    first.kill();
    let _next = start(&host, &format!("{OURS} -f /run/new.conf"));
    assert!(pids(&host).iter().all(|pid| read_proc(&host, *pid, "cmdline").contains("new.conf")));
}

#[test]
fn a_start_waits_for_a_stopping_child_whose_pid_file_was_deleted() {
    let host = host();
    let first = start(&host, OURS);
    let child = pids(&host)[1];
    host.ok(&format!("kill -STOP {child}"));
    first.kill();
    host.ok(&format!("rm {PID} {VRRP_PID}"));
    let next = host.spawn(&format!("{OURS} -n -l"));
    pause(3 * SECONDS);
    host.ok(&format!("kill -CONT {child}"));
    next.wait_for_line("Entering MASTER STATE", 30 * SECONDS);
    wait(20 * SECONDS, "the VIP", || holds(&host));
}

/// Octavia's health report reads the checker's pid file, also while all members of a pool are disabled.
#[test]
fn an_empty_pool_has_a_checker() {
    let pool =
        |members| format!("virtual_server 10.0.0.100 53 {{\n lb_kind NAT\n protocol UDP\n {members}\n}}\n");
    for keepalived in BINARIES {
        let host = host();
        host.write(CONF, &pool(""));
        let parent = host.spawn(&format!("{keepalived} -n -l"));
        parent.wait_for_line("no real servers", 20 * SECONDS);
        wait(20 * SECONDS, keepalived, || pid(&host, "/run/checkers.pid").is_some());
        let checker = pid(&host, "/run/checkers.pid");
        for members in ["real_server 10.0.0.1 53 {\n}", "", "real_server 10.0.0.1 53 {\n}"] {
            host.write(CONF, &pool(members));
            parent.signal(Signal::SIGHUP);
            wait(20 * SECONDS, keepalived, || {
                host.ok("ipvsadm -Sn").contains("10.0.0.1:53") != members.is_empty()
            });
            assert_eq!(pid(&host, "/run/checkers.pid"), checker, "{}", parent.log());
        }
    }
}

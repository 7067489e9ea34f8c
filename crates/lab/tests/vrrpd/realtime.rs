//! Timer accuracy: a blocked log, real-time scheduling and the latency metric.

use std::time::Duration;

use lab::fixtures::vrrp_routers::{VRRPD, file, holds, router};
use lab::{Host, SECONDS, Signal, pause, wait};

#[test]
fn blocked_log_delays_nothing() {
    let host = router(&file(100, ""));
    // The pipe is full before the first log line and stays full.
    let script = "mkfifo /run/log; exec 3<>/run/log; dd if=/dev/zero of=/run/log bs=65536 count=1 status=none; \
                  exec vrrpd -v --config /etc/vrrp.conf 2>&3";
    let daemon = host.spawn(&["sh", "-c", script]);
    // The control is a daemon on a separate network whose log is read. Machine load affects both equally.
    let control = router(&file(100, ""));
    let other = control.spawn(&format!("{VRRPD} -v"));
    wait(10 * SECONDS, "the VIP", || holds(&host) && holds(&control));
    let sent = |host: &Host| host.vrrpd_status().instances[0].counters.sent;
    let before = [sent(&host), sent(&control)];
    // Each reload writes to the log.
    for _ in 0..20 {
        daemon.signal(Signal::SIGHUP);
        other.signal(Signal::SIGHUP);
        pause(Duration::from_millis(50));
    }
    // In this order, a slow query cannot give the control more time than the blocked daemon.
    let [control, blocked] = [sent(&control) - before[1], sent(&host) - before[0]];
    assert!(
        blocked + 3 >= control,
        "{blocked} advertisements with a blocked log, {control} from the control"
    );
    assert_eq!(daemon.stop(10 * SECONDS), 0);
    assert!(!holds(&host));
}

#[test]
fn realtime_settings_apply_and_are_not_inherited() {
    let host = router(&file(100, "notify_master \"/etc/who\""));
    let globals = "global_defs {\n vrrp_rt_priority 10\n vrrp_no_swap\n script_user root\n}\n";
    host.write("/etc/vrrp.conf", &format!("{globals}{}", host.read("/etc/vrrp.conf")));
    host.script("/etc/who", "chrt -p $$ > /run/who");
    let daemon = host.spawn(VRRPD);
    wait(10 * SECONDS, "the notify script to run", || host.sh("cat /run/who").stdout.contains("priority"));
    assert!(host.read("/run/who").contains("SCHED_OTHER"), "{}", host.read("/run/who"));
    let own = host.ok(&format!("chrt -p {}", pid(&host)));
    assert!(own.contains("SCHED_RR") && own.contains("priority: 10"), "{own}");
    let memory = host.read(&format!("/proc/{}/status", pid(&host)));
    let locked = memory.lines().find_map(|l| l.strip_prefix("VmLck:")).unwrap_or_default();
    assert!(!locked.trim().starts_with("0 "), "{memory}");
    drop(daemon);
}

fn pid(host: &Host) -> String {
    host.ok("pidof vrrpd").trim().to_owned()
}

/// If startup time counted as timer latency, `max_auto_priority` would raise the real-time priority on every start.
#[test]
fn startup_is_not_counted_as_timer_latency() {
    let host = router(&format!("global_defs {{\n max_auto_priority 20\n}}\n{}", file(100, "")));
    let daemon = host.spawn(VRRPD);
    wait(10 * SECONDS, "the VIP", || holds(&host));
    let late = |line: &str| -> Option<f64> {
        line.split_once("a timer fired ")?.1.split_once(" s late")?.0.parse().ok()
    };
    let log = daemon.log();
    assert!(log.lines().filter_map(late).all(|seconds| seconds < 60.0), "{log}");
}

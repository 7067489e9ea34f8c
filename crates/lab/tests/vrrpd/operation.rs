//! Operating vrrpd: handovers, hot-plugged interfaces, a blocked log, scheduling and systemd notifications.

use std::io::ErrorKind;
use std::os::unix::net::UnixDatagram;
use std::time::Duration;

use lab::fixtures::vrrp_routers::{Program, VIP, VRRPD, file, holds, router, routers};
use lab::tools::traffic::{Request, Traffic};
use lab::{Daemon, Deadline, Host, Lab, SECONDS, Signal, pause, wait};
use lvs_core::sys::clock;
use lvs_core::time::Time;

use crate::capture;

/// Requests that are in flight together start within this window, even on a busy machine.
const IN_FLIGHT_WINDOW: Duration = Duration::from_millis(100);

/// Returns the failed requests between `from` and `to`. Requests that were in flight when the VIP moved and were
/// reset by the new master are excluded, because that is unavoidable without shared connection state.
pub(crate) fn failed(client: &Daemon, from: Time, to: Time) -> Vec<Request> {
    let traffic = Traffic::read(&client.lines()).between(from, to);
    assert!(traffic.ok() > 20, "{traffic}");
    let reset = |r: &Request| r.answer.as_ref().is_err_and(|why| why.contains("reset"));
    let bad: Vec<_> = traffic.0.into_iter().filter(|r| r.answer.is_err()).collect();
    let at: Vec<Time> = bad.iter().filter(|r| reset(r)).map(|r| r.at).collect();
    let moved =
        at.iter().max().zip(at.iter().min()).is_none_or(|(last, first)| *last - *first < IN_FLIGHT_WINDOW);
    bad.into_iter().filter(|r| !moved || !reset(r)).collect()
}

#[test]
fn release_and_stop_to_keepalived_lose_no_request() {
    let [a, b] = routers([&file(150, ""), &file(100, "")]);
    let _servers = [&a, &b].map(|host| host.serve(&format!("lab server {} 80", host.name())));
    let client = a.lab().host("client", &["192.168.8.50/21"]);
    let (high, low) = (a.spawn(VRRPD), Program::Keepalived.start(&b));
    wait(20 * SECONDS, "the first master", || holds(&a) && !holds(&b));
    let asking = client.spawn("lab client 192.168.15.111:80 --rate 100 --timeout 500");
    let some = |n: usize| {
        let before = asking.lines().len();
        wait(20 * SECONDS, "requests", || asking.lines().len() >= before + n);
    };
    some(30);

    let begin = clock::now();
    a.ok("vrrpd release");
    wait(10 * SECONDS, "keepalived alone", || holds(&b) && !holds(&a));
    some(60);
    let bad = failed(&asking, begin, clock::now());
    assert!(bad.is_empty(), "release: {bad:?}\n{}\n{}", high.log(), low.log());

    a.ok("vrrpd resume");
    wait(10 * SECONDS, "vrrpd alone", || holds(&a) && !holds(&b));
    some(30);
    let begin = clock::now();
    assert_eq!(high.stop(10 * SECONDS), 0);
    assert!(holds(&b) && !holds(&a), "the successor took over before the exit");
    some(60);
    let bad = failed(&asking, begin, clock::now());
    assert!(bad.is_empty(), "stop: {bad:?}\n{}\n{}", high.log(), low.log());
}

/// The old master drops its VIPs soon after the successor's advertisement, so ARP caches must be updated first.
#[test]
fn takeover_sends_garp_before_advertisement() {
    let [a, b] = routers([&file(150, ""), &file(100, "")]);
    let fields = ["eth.src", "arp.src.proto_ipv4", "vrrp.prio"];
    let tshark = capture::listen(a.lab(), &["br0"], "proto 112 or arp", &fields);
    let _daemons = [&a, &b].map(|host| host.spawn(VRRPD));
    wait(20 * SECONDS, "the first master", || holds(&a) && !holds(&b));
    for (command, old, new) in [("release", &a, &b), ("resume", &b, &a)] {
        a.ok(&format!("vrrpd {command}"));
        wait(20 * SECONDS, command, || holds(new) && !holds(old));
    }
    let [a, b] = [&a, &b].map(|host| host.ok("cat /sys/class/net/ens192/address").trim().to_owned());
    // tshark's output lags and may still show the startup, so begin at the priority-0 advertisement.
    let mut begin = 0;
    let mut after = |what: &str| {
        let captured = || tshark.lines().into_iter().skip(begin).map(|line| line.text).collect::<Vec<_>>();
        wait(10 * SECONDS, what, || captured().iter().any(|text| text == what));
        let mut before = captured();
        before.truncate(before.iter().position(|text| text == what).unwrap_or_default());
        begin += before.len() + 1;
        before
    };
    after(&format!("{a}\t\t0"));
    for (mac, priority) in [(b, 100), (a, 150)] {
        let before = after(&format!("{mac}\t\t{priority}"));
        assert!(before.contains(&format!("{mac}\t192.168.15.111\t")), "{priority}: {before:#?}");
    }
}

#[test]
fn commands_target_configured_instance_not_leaving_one() {
    let host = router(&file(100, ""));
    let daemon = host.spawn(VRRPD);
    wait(20 * SECONDS, "the VIP", || holds(&host));
    // Without a successor, the old instance stays in LEAVING for two intervals.
    host.write("/etc/vrrp.conf", &file(100, "").replace("advert_int 0.1", "advert_int 40"));
    host.ok("vrrpd reload");
    host.write("/etc/vrrp.conf", &file(100, "").replace("router_id 51", "router_id 52"));
    host.ok("vrrpd reload");
    let states = || {
        let status: serde_json::Value = serde_json::from_str(&host.ok("vrrpd status --json")).expect("JSON");
        let instances = status["instances"].as_array().map_or(&[][..], Vec::as_slice);
        let states: Vec<String> = instances.iter().map(|i| format!("{} {}", i["vrid"], i["state"])).collect();
        states.join(", ").replace('"', "")
    };
    wait(20 * SECONDS, "the new one", || states() == "51 LEAVING, 52 MASTER");
    for (command, after) in [("release VI_1", "RELEASED"), ("resume VI_1", "MASTER"), ("release", "RELEASED")]
    {
        host.ok(&format!("vrrpd {command}"));
        let wanted = format!("51 LEAVING, 52 {after}");
        wait(20 * SECONDS, &format!("{wanted} after {command}"), || states() == wanted);
    }
    // A second SIGTERM stops the leaving instance at once. That would fail if the release had applied to it.
    daemon.signal(Signal::SIGTERM);
    wait(20 * SECONDS, "the end of the new one", || states() == "51 LEAVING, 52 STOP");
    daemon.signal(Signal::SIGTERM);
    assert_eq!(daemon.wait_for_exit(20 * SECONDS), 0);
}

#[test]
fn interface_can_appear_disappear_and_return() {
    let lab = Lab::new();
    let host = lab.bare_host("d100");
    // A missing interface is temporary (status 1), while an invalid configuration is permanent (status 2).
    host.write("/etc/vrrp.conf", &file(100, ""));
    let missing = host.run(VRRPD);
    assert!(missing.status == 1 && missing.stderr.contains("there is no interface 'ens192'"), "{missing}");
    host.write("/etc/vrrp.conf", &file(100, "").replace("router_id 51", "router_id x"));
    assert_eq!(host.run(VRRPD).status, 2);
    host.write("/etc/vrrp.conf", &format!("global_defs {{\n dynamic_interfaces\n}}\n{}", file(100, "")));
    let daemon = host.spawn(VRRPD);
    daemon.wait_for_line("there is no interface ens192", 10 * SECONDS);
    for round in 1..=2 {
        host.nic("ens192", &["192.168.15.100/21"]);
        wait(10 * SECONDS, "the VIP", || holds(&host));
        wait(5 * SECONDS, "the transition to be logged", || {
            daemon.log().matches("becoming master").count() == round
        });
        let gone = clock::now();
        host.ok("ip link delete ens192");
        daemon.wait_for_line_after(gone, "taking no part in the election", 5 * SECONDS);
        wait(5 * SECONDS, "the reason", || {
            let status = host.ok("vrrpd status");
            status.contains("FAULT") && status.contains("link")
        });
    }
    assert_eq!(daemon.stop(10 * SECONDS), 0);
}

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
    let sent = |host: &Host| -> u64 {
        let status: serde_json::Value = serde_json::from_str(&host.ok("vrrpd status --json")).expect("JSON");
        status["instances"][0]["counters"]["sent"].as_u64().expect("a number")
    };
    let before = [sent(&host), sent(&control)];
    // Each reload writes to the log.
    for _ in 0..20 {
        daemon.signal(Signal::SIGHUP);
        other.signal(Signal::SIGHUP);
        pause(Duration::from_millis(50));
    }
    // The control is queried last, so it has had at least as much time.
    let [blocked, control] = [sent(&host) - before[0], sent(&control) - before[1]];
    assert!(blocked + 3 >= control, "{blocked} advertisements, {control} of the one with a reader");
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
    wait(10 * SECONDS, "the script", || host.sh("cat /run/who").stdout.contains("priority"));
    assert!(host.read("/run/who").contains("SCHED_OTHER"), "{}", host.read("/run/who"));
    let own = host.ok(&format!("chrt -p {}", pid(&host)));
    assert!(own.contains("SCHED_RR") && own.contains("priority: 10"), "{own}");
    let memory = host.read(&format!("/proc/{}/status", pid(&host)));
    let locked = memory.lines().find_map(|l| l.strip_prefix("VmLck:")).unwrap_or_default();
    assert!(!locked.trim().starts_with("0 "), "{memory}");
    drop(daemon);
}

/// An ignored SIGCHLD is inherited from the supervisor.
#[test]
fn script_status_is_seen_with_sigchld_ignored() {
    let host = router(&file(100, "track_script {\n works\n }"));
    let script = "vrrp_script works {\n script /bin/true\n interval 1\n}\n";
    host.write("/etc/vrrp.conf", &format!("{script}{}", host.read("/etc/vrrp.conf")));
    let daemon = host.spawn(&format!("env --ignore-signal=CHLD {VRRPD}"));
    wait(10 * SECONDS, "the VIP", || holds(&host));
    assert_eq!(daemon.stop(10 * SECONDS), 0);
}

fn pid(host: &Host) -> String {
    host.ok("pidof vrrpd").trim().to_owned()
}

#[test]
fn systemd_gets_all_notifications() {
    let path = std::env::temp_dir().join(format!("lvs-notify-{}", std::process::id()));
    let _ = std::fs::remove_file(&path);
    let manager = UnixDatagram::bind(&path).expect("a socket for systemd's part");
    manager.set_read_timeout(Some(10 * SECONDS)).expect("a deadline");
    let receive = || {
        let mut bytes = [0; 512];
        let n = loop {
            match manager.recv(&mut bytes) {
                // A receive with a timeout is not restarted after a signal, such as another test's SIGCHLD.
                Err(e) if e.kind() == ErrorKind::Interrupted => {}
                other => break other.expect("a message within 10 s"),
            }
        };
        String::from_utf8_lossy(&bytes[..n]).into_owned()
    };
    let until = |part: &str| {
        let mut end = Deadline::new(10 * SECONDS);
        while !receive().contains(part) {
            // Watchdog messages keep arriving, so the read timeout alone would never fire.
            assert!(!end.is_over(), "no {part} within 10 s");
        }
    };
    let host = router(&file(100, ""));
    let daemon = host.spawn(&format!("env NOTIFY_SOCKET={} WATCHDOG_USEC=200000 {VRRPD}", path.display()));
    until("READY=1");
    until("1 MASTER");
    until("WATCHDOG=1");
    daemon.signal(Signal::SIGHUP);
    until("RELOADING=1");
    until("READY=1");
    daemon.signal(Signal::SIGTERM);
    until("STOPPING=1");
    assert_eq!(daemon.wait_for_exit(10 * SECONDS), 0);
    std::fs::remove_file(path).expect("our own socket");
    assert!(!host.ok("ip -o address").contains(VIP));
}

/// By then the daemon has dropped the capability to open other users' files.
#[test]
fn fifo_of_other_user_is_reopened_after_kill() {
    let globals = "global_defs {\n vrrp_notify_fifo /run/states nobody\n}\n";
    let host = router(&(globals.to_owned() + &file(100, "")));
    let daemon = host.spawn(VRRPD);
    wait(10 * SECONDS, "the pipe", || host.run("stat -c %U%F /run/states").stdout == "nobodyfifo\n");
    let read = || host.spawn("setpriv --reuid nobody cat /run/states");
    read().wait_for_line("\"VI_1\" MASTER", 10 * SECONDS);
    daemon.kill();
    let daemon = host.spawn(VRRPD);
    wait(10 * SECONDS, "the second daemon", || host.run("vrrpd status").status == 0);
    let reader = read();
    reader.wait_for_line("\"VI_1\" MASTER", 10 * SECONDS);
    // A reload that changes the FIFO script keeps the FIFO.
    let again = globals.replace("nobody\n", "nobody\n vrrp_notify_fifo_script /bin/true\n");
    host.write("/etc/vrrp.conf", &(again + &file(100, "")));
    host.ok("vrrpd reload");
    assert_eq!(daemon.stop(10 * SECONDS), 0);
    reader.wait_for_line("STOP", 10 * SECONDS);
}

/// Otherwise `max_auto_priority` would raise the priority on every start.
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

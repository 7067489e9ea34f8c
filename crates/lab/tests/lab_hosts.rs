//! Tests of the lab itself, which all other tests rely on.

use lab::tools::traffic::Traffic;
use lab::{Lab, SECONDS, Signal, wait};

#[test]
fn hosts_are_connected_and_isolated() {
    let lab = Lab::new();
    let a = lab.host("a", &["10.0.0.1/24", "fd00::1/64"]);
    let b = lab.host("b", &["10.0.0.2/24", "fd00::2/64"]);
    let _server = b.serve("lab server b 80");
    assert_eq!(a.ok("lab get 10.0.0.2:80"), "b\n");
    assert_eq!(a.ok("lab get [fd00::2]:80"), "b\n");
    assert_eq!(a.ok("hostname"), "a\n");
    assert!(a.ok("ip link show ens192").contains("02:00:0a:00:00:01"), "the MAC encodes the IP address");
    a.write("/etc/sysctl.d/lab-test.conf", "x\n");
    a.write("/run/lab-test", "x\n");
    assert_eq!(b.run("cat /run/lab-test").status, 1);
    assert_eq!(b.run("cat /etc/sysctl.d/lab-test.conf").status, 1);
    assert_eq!(b.sh("ls /sys/class/net").stdout, "ens192\nlo\n");
}

#[test]
fn command_input_output_and_status() {
    let lab = Lab::new();
    let host = lab.bare_host("h");
    let output = host.sh("echo out; echo err >&2; exit 3");
    assert_eq!((output.status, output.stdout.as_str(), output.stderr.as_str()), (3, "out\n", "err\n"));
    assert_eq!(host.input("wc -c", "four").stdout, "4\n");
    assert_eq!(host.sh("kill -9 $$").status, 137);
}

#[test]
#[should_panic(expected = "not done after 200ms")]
fn hanging_command_times_out() {
    Lab::new().bare_host("h").run_for("sleep 1000", SECONDS / 5);
}

#[test]
fn unplug_and_power_off() {
    let lab = Lab::new();
    let a = lab.host("a", &["10.0.0.1/24"]);
    let b = lab.host("b", &["10.0.0.2/24"]);
    let carrier = |up: &str| b.ok("cat /sys/class/net/ens192/carrier").trim() == up;
    a.plug();
    b.unplug();
    wait(5 * SECONDS, "the carrier is lost", || carrier("0"));
    b.plug();
    wait(5 * SECONDS, "the carrier returns", || carrier("1"));

    let daemon = b.spawn("sh -c");
    daemon.wait_for_exit(5 * SECONDS);
    let daemon = b.spawn(&["sh", "-c", "echo here; sleep 1000"]);
    daemon.wait_for_line("here", 5 * SECONDS);
    b.power_off();
    wait(5 * SECONDS, "all processes to exit", || !daemon.running());
    let b = lab.host("b", &["10.0.0.2/24"]);
    let _server = b.spawn("lab server new 80");
    wait(5 * SECONDS, "the recreated host responds", || a.run("lab get 10.0.0.2:80").stdout == "new\n");
    assert_eq!(b.sh("ps ax | grep -c [s]leep").stdout, "0\n");
}

#[test]
fn daemon_output_and_signals() {
    let host = Lab::new().bare_host("h");
    let daemon =
        host.spawn(&["sh", "-c", "trap 'echo bye; exit 4' TERM; echo one; while :; do sleep 0.02; done"]);
    daemon.wait_for_line("one", 5 * SECONDS);
    assert_eq!(daemon.stop(5 * SECONDS), 4);
    wait(5 * SECONDS, "the trap's output is captured", || daemon.log() == "one\nbye\n");
    let daemon = host.spawn("sleep 1000");
    daemon.signal(Signal::SIGKILL);
    assert_eq!(daemon.wait_for_exit(5 * SECONDS), 137);
}

#[test]
fn client_counts_responses_and_failures() {
    let lab = Lab::new();
    let server = lab.host("s", &["10.0.0.1/24"]);
    let client = lab.host("c", &["10.0.0.2/24", "10.0.0.3/24"]);
    let serving = server.serve("lab server s1 80 81");
    let requests = client.spawn("lab client 10.0.0.1:81 --from 10.0.0.2,10.0.0.3");
    let traffic = || Traffic::read(&requests.lines());
    wait(10 * SECONDS, "twenty responses are counted", || {
        traffic().by_server().get("s1").is_some_and(|n| *n >= 20)
    });
    serving.kill();
    wait(10 * SECONDS, "failed requests are counted", || traffic().failed() > 3);
    let serving = server.spawn("lab server s2 81");
    wait(10 * SECONDS, "the new server responds", || traffic().by_server().contains_key("s2"));
    assert!(!traffic().longest_outage().is_zero(), "{}", requests.log());
    drop(serving);
}

#[test]
fn the_kernel_has_ipvs_with_every_scheduler() {
    let host = Lab::new().host("h", &["10.0.0.1/24"]);
    for scheduler in ["rr", "wrr", "lc", "wlc", "lblc", "lblcr", "dh", "sh", "sed", "nq", "fo", "ovf", "mh"] {
        host.ok(&format!("ipvsadm -A -t 10.0.0.9:80 -s {scheduler}"));
        host.ok("ipvsadm -D -t 10.0.0.9:80");
    }
}

#[test]
fn packages_installed_for_the_tests_do_not_enable_their_services() {
    let lab = Lab::new();
    let host = lab.bare_host("h");
    let shims = &lab::source("scripts/lab/no-services");
    let is_enabled_by_postinst = |unit: &str, path: &str| {
        host.write(
            &format!("/etc/systemd/system/{unit}"),
            "[Service]\nExecStart=/bin/true\n[Install]\nWantedBy=multi-user.target\n",
        );
        let postinst = host.sh(&format!(
            "DPKG_MAINTSCRIPT_PACKAGE=test PATH='{path}':$PATH deb-systemd-helper enable {unit}"
        ));
        assert_eq!(postinst.status, 0, "{postinst}");
        host.run(&format!("test -L /etc/systemd/system/multi-user.target.wants/{unit}")).status == 0
    };
    assert!(is_enabled_by_postinst("usual.service", "/usr/bin"));
    assert!(!is_enabled_by_postinst("for-tests.service", shims));
}

/// Debian's packages leave files in both directories, so this machine need not be a director for the test to fail.
#[test]
fn guest_inherits_no_units_and_no_configuration() {
    let host = Lab::new().bare_host("h");
    if !host.read("/proc/cpuinfo").contains("User Mode Linux") {
        return lab::skip("this is no guest");
    }

    let inherited = host.sh("ls -d /etc/systemd/system/* /etc/keepalived/* /etc/lvs /etc/default/lvs-tools");
    assert_eq!(inherited.stdout, "");
}
